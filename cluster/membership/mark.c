#include "cluster/membership/mark.h"

/* The wire form is protobuf's (schema/member.proto), through proto/base/wire.h. */
#include "proto/base/wire.h"

#define MEMBER_FIELD 100

static void copy_name_and_address(struct membership_member *to,
                                  const struct membership_member *from)
{
    memcpy(to->name, from->name, sizeof to->name);
    memcpy(to->address, from->address, sizeof to->address);
}

void membership_mark_encode(const struct membership *membership, struct buf *ret)
{
    raft_conf_state_encode(&membership->configuration, ret);
    for (size_t i = 0; i < membership->count; i++) {
        struct membership_member record = {.id = membership->members[i].id};
        copy_name_and_address(&record, &membership->members[i]);
        membership_member_encode(&record, MEMBER_FIELD, ret);
    }
}

void membership_mark_complete(struct bytes configuration, struct membership_member *member)
{
    struct cursor cursor = cursor_of(configuration);
    struct wire_field field;
    struct membership_member record;
    while (wire_next(&cursor, &field))
        if (field.number == MEMBER_FIELD &&
            membership_member_decode(wire_bytes(&cursor, &field), &record) &&
            record.id == member->id)
            copy_name_and_address(member, &record);
}
