/* The wire form is protobuf's (schema/member.proto), through proto/base/wire.h. */
#include "cluster/membership/membership.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/base/wire.h"
#include "proto/level.h"

void membership_release(struct membership *membership)
{
    free(membership->removed);
    *membership = (struct membership){0};
}

/* ---- looking ---- */

static size_t place_of(const struct membership *membership, raft_id id)
{
    size_t place = 0;
    while (place < membership->count && membership->members[place].id < id)
        place++;
    return place;
}

const struct membership_member *membership_find(const struct membership *membership, raft_id id)
{
    size_t place = place_of(membership, id);
    bool is_there = place < membership->count && membership->members[place].id == id;
    return is_there ? &membership->members[place] : NULL;
}

/* All sixteen digits, so that no name of a member is taken for an id by chance. */
static bool is_id(const char *word, raft_id *ret)
{
    if (strlen(word) != 16 || strspn(word, "0123456789abcdefABCDEF") != 16)
        return false;
    *ret = strtoull(word, NULL, 16);
    return true;
}

const struct membership_member *membership_find_word(const struct membership *membership,
                                                     const char *word)
{
    raft_id id;
    for (size_t i = 0; i < membership->count && word[0]; i++)
        if (strcmp(membership->members[i].name, word) == 0)
            return &membership->members[i];
    return is_id(word, &id) ? membership_find(membership, id) : NULL;
}

static size_t removed_place(const struct membership *membership, raft_id id)
{
    size_t place = 0;
    while (place < membership->removed_count && membership->removed[place] < id)
        place++;
    return place;
}

bool membership_was_removed(const struct membership *membership, raft_id id)
{
    size_t place = removed_place(membership, id);
    return place < membership->removed_count && membership->removed[place] == id;
}

bool membership_is_voter(const struct membership *membership, raft_id id)
{
    return raft_id_set_contains(&membership->configuration.voters, id) ||
           raft_id_set_contains(&membership->configuration.voters_outgoing, id);
}

static bool names(const struct raft_conf_state *configuration, raft_id id)
{
    return raft_id_set_contains(&configuration->voters, id) ||
           raft_id_set_contains(&configuration->voters_outgoing, id) ||
           raft_id_set_contains(&configuration->learners, id);
}

/* ---- changing ---- */

static const struct membership_member *record_in(const struct membership_context *context,
                                                 raft_id id)
{
    for (size_t i = 0; i < context->count; i++)
        if (context->members[i].id == id)
            return &context->members[i];
    return NULL;
}

/* Returns the member that changes addresses with the one that is updated (M10); NULL: none does. */
static const struct membership_member *swapped_in(const struct membership *membership, const struct raft_conf_change *change,
                                                  const struct membership_context *context)
{
    if (membership->level < LEVEL_FILES || change->count != 1 || change->changes[0].type != RAFT_CHANGE_UPDATE ||
        context->count != 2 || context->members[0].id != change->changes[0].id)
        return NULL;
    const struct membership_member *other = membership_find(membership, context->members[1].id);
    return other && other->id != change->changes[0].id && strcmp(other->address, context->members[0].address) == 0 ? other : NULL;
}

/* M4. The address of swapped, which may be NULL, is free. */
static enum err_code check_taken(const struct membership *membership, const struct membership_member *record,
                                 const struct membership_member *swapped, struct err *err)
{
    for (size_t i = 0; i < membership->count; i++) {
        const struct membership_member *other = &membership->members[i];
        if (other->id == record->id)
            continue;
        if (record->name[0] && strcmp(other->name, record->name) == 0)
            return err_set(err, ERR_EXISTS,
                           "the name \"%s\" is in use by member %016" PRIx64
                           ": to remove that one, join with the invitation of \"concordfs member "
                           "invite --replace %s\"; or choose another name%s",
                           record->name, other->id, record->name,
                           record->generation > MEMBER_RESERVED ? " with --name" : "");
        if (record->address[0] && other != swapped && strcmp(other->address, record->address) == 0)
            return err_set(err, ERR_EXISTS,
                           "the address \"%s\" is in use by member \"%s\" (%016" PRIx64
                           "): remove that one first, or choose another address",
                           record->address, other->name, other->id);
    }
    return ERR_OK;
}

/* M5 and M8, and M4 of what is updated. */
static enum err_code check_update(const struct membership *membership,
                                  const struct membership_member *member,
                                  const struct membership_member *record, bool replaces_key,
                                  const struct membership_member *swapped, struct err *err)
{
    if (record->generation != member->generation && member->generation != MEMBER_RESERVED)
        return err_set(err, ERR_EXISTS,
                       "member \"%s\" already has another data folder: remove it first",
                       member->name);
    if (member_key_is_set(&member->key) && !member_key_equal(&member->key, &record->key) && !replaces_key)
        return err_set(err, ERR_EXISTS, "member \"%s\" already has another key", member->name);
    return check_taken(membership, record, swapped, err);
}

static enum err_code check_one(const struct membership *membership,
                               const struct raft_change *change, const struct membership_context *context,
                               const struct membership_member *swapped, struct err *err)
{
    const struct membership_member *member = membership_find(membership, change->id);
    const struct membership_member *record = record_in(context, change->id);
    bool is_member = member != NULL;
    bool adds = change->type == RAFT_CHANGE_ADD_VOTER || change->type == RAFT_CHANGE_ADD_LEARNER;
    if (change->id == 0)
        return ERR_OK;
    if (adds && membership_was_removed(membership, change->id))
        return err_set(err, ERR_INVALID,
                       "member %016" PRIx64
                       " was removed permanently: its host can join only as a new member",
                       change->id);
    if (adds && !is_member && !record)
        return err_set(err, ERR_INVALID, "member %016" PRIx64 " has no name and address",
                       change->id);
    if (!adds && !is_member)
        return err_set(err, ERR_NOT_FOUND, "there is no member %016" PRIx64, change->id);
    if (adds && !is_member)
        return check_taken(membership, record, NULL, err);
    if (change->type == RAFT_CHANGE_UPDATE && record)
        return check_update(membership, member, record, context->replaces_key, swapped, err);
    return ERR_OK;
}

/* M6. */
static enum err_code check_decided_on(const struct membership *membership,
                                      const struct membership_context *context, struct err *err)
{
    bool is_asked_for = context->token[0] || context->token[1];
    if (!is_asked_for || context->decided_on == membership->index || MUTANT(CHANGE_COMES_LATE))
        return ERR_OK;
    return err_set(err, ERR_CONFLICT,
                   "the membership changed at entry %" PRIu64
                   ", but this request was based on entry %" PRIu64 ": try again",
                   membership->index, context->decided_on);
}

enum err_code membership_check(const struct membership *membership,
                               const struct raft_conf_change *change,
                               const struct membership_context *context, struct err *err)
{
    enum err_code code = check_decided_on(membership, context, err);
    if (code == ERR_OK)
        code = invitations_check(&membership->invitations, &context->invitation, err);
    for (size_t i = 0; code == ERR_OK && i < change->count; i++)
        code = check_one(membership, &change->changes[i], context, swapped_in(membership, change, context), err);
    return code;
}

static void add(struct membership *membership, raft_id id, const struct membership_context *context)
{
    size_t place = place_of(membership, id);
    const struct membership_member *record = record_in(context, id);
    CHECK(membership->count < RAFT_MEMBERS_MAX);
    memmove(&membership->members[place + 1], &membership->members[place],
            (membership->count - place) * sizeof membership->members[0]);
    membership->members[place] = record ? *record : (struct membership_member){.id = id};
    membership->count++;
}

static void add_all(struct membership *membership, const struct raft_id_set *ids,
                    const struct membership_context *context)
{
    for (size_t i = 0; i < ids->count; i++)
        if (!membership_find(membership, ids->ids[i]))
            add(membership, ids->ids[i], context);
}

static void note_removed(struct membership *membership, raft_id id)
{
    size_t place = removed_place(membership, id);
    membership->removed = mem_xrealloc(membership->removed, (membership->removed_count + 1) *
                                                                sizeof *membership->removed);
    memmove(&membership->removed[place + 1], &membership->removed[place],
            (membership->removed_count - place) * sizeof *membership->removed);
    membership->removed[place] = id;
    membership->removed_count++;
}

static void drop_those_gone(struct membership *membership)
{
    size_t kept = 0;
    for (size_t i = 0; i < membership->count; i++) {
        if (names(&membership->configuration, membership->members[i].id))
            membership->members[kept++] = membership->members[i];
        else
            note_removed(membership, membership->members[i].id);
    }
    membership->count = kept;
}

void membership_update(struct membership *membership, const struct raft_conf_change *change,
                       const struct membership_context *context)
{
    const struct membership_member *swapped = swapped_in(membership, change, context);
    if (swapped)
        memcpy(membership->members[place_of(membership, swapped->id)].address,
               membership->members[place_of(membership, change->changes[0].id)].address, MEMBER_ADDRESS_SIZE);
    for (size_t i = 0; i < change->count; i++) {
        raft_id id = change->changes[i].id;
        const struct membership_member *record = record_in(context, id);
        size_t place = place_of(membership, id);
        if (change->changes[i].type == RAFT_CHANGE_UPDATE && record &&
            membership_find(membership, id))
            membership->members[place] = *record;
    }
}

/* M11. */
static void update_demoted(struct membership *membership, raft_id added)
{
    const struct raft_id_set *learners = &membership->configuration.learners;
    struct raft_id_set demoted = {0};
    for (size_t i = 0; i < learners->count; i++)
        if (learners->ids[i] == added || membership_is_demoted(membership, learners->ids[i]))
            CHECK(raft_id_set_add(&demoted, learners->ids[i]));
    membership->demoted = demoted;
}

/* M12. */
static void update_lease_readers(struct membership *membership, const struct membership_context *context)
{
    struct raft_id_set readers = {0};
    for (size_t i = 0; i < membership->count; i++) {
        raft_id id = membership->members[i].id;
        if (id == context->lease_reader_added ||
            (id != context->lease_reader_removed && membership_is_lease_reader(membership, id)))
            CHECK(raft_id_set_add(&readers, id));
    }
    membership->lease_readers = readers;
}

void membership_apply(struct membership *membership, raft_index index,
                      const struct membership_context *context,
                      const struct raft_conf_state *configuration)
{
    membership->index = index;
    membership->configuration = *configuration;
    if (context->level > membership->level)
        membership->level = context->level;
    if (context->encryption != ENCRYPTION_UNDECIDED)
        membership->encryption = context->encryption;
    invitations_apply(&membership->invitations, &context->invitation);
    drop_those_gone(membership);
    add_all(membership, &configuration->voters, context);
    add_all(membership, &configuration->voters_outgoing, context);
    add_all(membership, &configuration->learners, context);
    update_demoted(membership, context->demoted);
    update_lease_readers(membership, context);
}

/* ---- the wire form ---- */

void membership_member_encode(const struct membership_member *member, uint32_t number,
                              struct buf *ret)
{
    struct buf inner = {0};
    wire_put_u64(&inner, 1, member->id);
    wire_put_bytes(&inner, 2, bytes_of_text(member->name));
    wire_put_bytes(&inner, 3, bytes_of_text(member->address));
    wire_put_some_fixed64(&inner, 4, member->generation);
    if (member_key_is_set(&member->key))
        wire_put_bytes(&inner, 5, bytes_of(member->key.bytes, sizeof member->key.bytes));
    wire_put_some_bytes(&inner, 6, bytes_of_text(member->client_url));
    wire_put_bytes(ret, number, buf_bytes(&inner));
    buf_release(&inner);
}

void membership_encode(const struct membership *membership, struct buf *ret)
{
    struct buf inner = {0};
    raft_conf_state_encode(&membership->configuration, &inner);
    wire_put_bytes(ret, 1, buf_bytes(&inner));
    buf_release(&inner);
    for (size_t i = 0; i < membership->count; i++)
        membership_member_encode(&membership->members[i], 2, ret);
    for (size_t i = 0; i < membership->removed_count; i++)
        wire_put_u64(ret, 3, membership->removed[i]);
    wire_put_u64(ret, 4, membership->index);
    wire_put_some_u64(ret, LEVEL_FIELD, membership->level);
    wire_put_some_u64(ret, 6, membership->encryption);
    invitations_encode(&membership->invitations, 7, ret);
    for (size_t i = 0; i < membership->demoted.count; i++)
        wire_put_u64(ret, 8, membership->demoted.ids[i]);
    for (size_t i = 0; i < membership->lease_readers.count; i++)
        wire_put_u64(ret, 9, membership->lease_readers.ids[i]);
}

void membership_context_encode(const struct membership_context *context, struct buf *ret)
{
    for (size_t i = 0; i < 2; i++)
        wire_put_u64(ret, (uint32_t)i + 1, context->token[i]);
    for (size_t i = 0; i < context->count; i++)
        membership_member_encode(&context->members[i], 3, ret);
    wire_put_u64(ret, 4, context->decided_on);
    wire_put_some_u64(ret, 5, context->level);
    wire_put_some_u64(ret, 6, context->encryption);
    wire_put_some_u64(ret, 7, context->replaces_key);
    invitation_change_encode(&context->invitation, 8, ret);
    wire_put_some_u64(ret, 9, context->demoted);
    wire_put_some_u64(ret, 10, context->lease_reader_added);
    wire_put_some_u64(ret, 11, context->lease_reader_removed);
}

static void text_take(struct cursor *cursor, const struct wire_field *field, char *to, size_t size)
{
    struct bytes from = wire_bytes(cursor, field);
    if (from.size >= size || (from.size && memchr(from.data, 0, from.size))) {
        cursor->failed = true;
        return;
    }
    if (from.size)
        memcpy(to, from.data, from.size);
    to[from.size] = 0;
}

static void key_take(struct cursor *cursor, const struct wire_field *field, struct member_key *ret)
{
    struct bytes from = wire_bytes(cursor, field);
    if (from.size == sizeof ret->bytes)
        memcpy(ret->bytes, from.data, from.size);
    else
        cursor->failed = true;
}

bool membership_member_decode(struct bytes from, struct membership_member *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct membership_member){0};
    while (wire_next(&cursor, &field))
        switch (field.number) {
        case 1: ret->id = wire_u64(&cursor, &field); break;
        case 2: text_take(&cursor, &field, ret->name, sizeof ret->name); break;
        case 3: text_take(&cursor, &field, ret->address, sizeof ret->address); break;
        case 4: ret->generation = wire_fixed64(&cursor, &field); break;
        case 5: key_take(&cursor, &field, &ret->key); break;
        case 6: text_take(&cursor, &field, ret->client_url, sizeof ret->client_url); break;
        }
    return !cursor.failed && ret->id != 0;
}

static void take_member(struct cursor *cursor, const struct wire_field *field,
                        struct membership_member *members, size_t *count, size_t max)
{
    if (*count == max || !membership_member_decode(wire_bytes(cursor, field), &members[*count]))
        cursor->failed = true;
    else
        ++*count;
}

static void take_removed(struct cursor *cursor, const struct wire_field *field,
                         struct membership *ret)
{
    raft_id id = wire_u64(cursor, field);
    bool ascends =
        ret->removed_count == 0 || ret->removed[ret->removed_count - 1] < id;
    if (id == 0 || !ascends)
        cursor->failed = true;
    else
        note_removed(ret, id);
}

static void take_id(struct cursor *cursor, const struct wire_field *field, struct raft_id_set *ret)
{
    raft_id id = wire_u64(cursor, field);
    if (id == 0 || !raft_id_set_add(ret, id))
        cursor->failed = true;
}

/* M1 and M2. */
static bool is_sound(const struct membership *membership)
{
    const struct raft_conf_state *configuration = &membership->configuration;
    const struct raft_id_set *sets[] = {&configuration->voters, &configuration->voters_outgoing,
                                        &configuration->learners};
    for (size_t i = 0; i < 3; i++)
        for (size_t k = 0; k < sets[i]->count; k++)
            if (!membership_find(membership, sets[i]->ids[k]))
                return false;
    for (size_t i = 0; i < membership->count; i++) {
        raft_id id = membership->members[i].id;
        if ((i > 0 && membership->members[i - 1].id >= id) || !names(configuration, id) ||
            membership_was_removed(membership, id))
            return false;
    }
    return true;
}

enum err_code membership_decode(struct bytes from, struct membership *ret, struct err *err)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    membership_release(ret);
    while (wire_next(&cursor, &field))
        switch (field.number) {
        case 1:
            if (raft_conf_state_decode(wire_bytes(&cursor, &field), &ret->configuration) != ERR_OK)
                cursor.failed = true;
            break;
        case 2:
            take_member(&cursor, &field, ret->members, &ret->count, RAFT_MEMBERS_MAX);
            break;
        case 3: take_removed(&cursor, &field, ret); break;
        case 4: ret->index = wire_u64(&cursor, &field); break;
        case LEVEL_FIELD: ret->level = wire_below(&cursor, &field, UINT32_MAX); break;
        case 6: ret->encryption = (enum encryption)wire_below(&cursor, &field, ENCRYPTION_COUNT - 1); break;
        case 7: invitations_take(&cursor, &field, &ret->invitations); break;
        case 8: take_id(&cursor, &field, &ret->demoted); break;
        case 9: take_id(&cursor, &field, &ret->lease_readers); break;
        }
    if (!cursor.failed && is_sound(ret))
        return ERR_OK;
    membership_release(ret);
    return err_set(err, ERR_CORRUPT, "the stored membership cannot be read");
}

enum err_code membership_context_decode(struct bytes from, struct membership_context *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct membership_context){0};
    while (wire_next(&cursor, &field))
        switch (field.number) {
        case 1:
        case 2: ret->token[field.number - 1] = wire_u64(&cursor, &field); break;
        case 3:
            take_member(&cursor, &field, ret->members, &ret->count, RAFT_CHANGES_MAX);
            break;
        case 4: ret->decided_on = wire_u64(&cursor, &field); break;
        case 5: ret->level = wire_below(&cursor, &field, UINT32_MAX); break;
        case 6: ret->encryption = (enum encryption)wire_below(&cursor, &field, ENCRYPTION_COUNT - 1); break;
        case 7: ret->replaces_key = wire_bool(&cursor, &field); break;
        case 8: invitation_change_take(&cursor, &field, &ret->invitation); break;
        case 9: ret->demoted = wire_u64(&cursor, &field); break;
        case 10: ret->lease_reader_added = wire_u64(&cursor, &field); break;
        case 11: ret->lease_reader_removed = wire_u64(&cursor, &field); break;
        }
    return cursor.failed ? ERR_CORRUPT : ERR_OK;
}
