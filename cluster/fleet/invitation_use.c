#include "cluster/fleet/invitation_use.h"

#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "mvcc/history/publisher.h"

/* The longest validity of an invitation for a single occasion: a day, and an hour more because its
 * start and end come from different clocks. */
#define OCCASION_MAX_S (INT64_C(25) * 3600)
#define NEVER_S INT64_MAX

/* An invitation that has uses left, or a credential. */
struct candidate {
    struct expiry_item item;
    struct bytes prefix;
    const struct kv_item *last; /* the record that its last use, or else its creation, wrote */
    bool is_ephemeral, is_unused;
};

static int compare_key(const void *key, const void *item)
{
    return bytes_compare(*(const struct bytes *)key, ((const struct kv_item *)item)->key);
}

static const struct kv_item *find_record(const struct kv_range_result *records, struct bytes key)
{
    return bsearch(&key, records->items, records->count, sizeof *records->items, compare_key);
}

/* Returns true if record is an invitation that can still enrol a host. */
static bool read_invitation(const struct kv_range_result *records, const struct kv_item *record,
                            struct candidate *ret)
{
    struct fleet_invitation invitation;
    char key[FLEET_RECORD_KEY_SIZE];
    if (!bytes_starts_with(record->key, BYTES_LITERAL(FLEET_INVITATION_PREFIX)) ||
        !fleet_invitation_decode(record, &invitation))
        return false;
    uint64_t id = fleet_invitation_id(invitation.hash);
    const struct kv_item *refunds = find_record(records, fleet_refunds_key(id, key));
    struct validity validity = {record->create_time / NS_PER_S, invitation.expires / NS_PER_S};
    *ret = (struct candidate){.item = {.kind = EXPIRY_INVITATION, .id = id, .validity = validity},
                              .prefix = invitation.prefix,
                              .last = record,
                              .is_ephemeral = invitation.is_ephemeral,
                              .is_unused = invitation.used == 0};
    memcpy(ret->item.name, invitation.group, sizeof ret->item.name);
    /* Each refund writes that key once, so its version counts them. The uses of an ephemeral
     * invitation return when its hosts are removed, so it is never used up. */
    int64_t spent = invitation.used - (refunds ? refunds->version : 0);
    return invitation.is_ephemeral || spent < invitation.uses;
}

/* Returns true if record is a credential. It never counts as unused, even without the receipt that
 * each change leaves: a wait, or a publish without a change, leaves none. */
static bool read_credential(const struct kv_range_result *records, const struct kv_item *record,
                            struct candidate *ret)
{
    struct publisher publisher;
    char key[PUBLISHER_KEY_SIZE];
    if (!bytes_starts_with(record->key, BYTES_LITERAL(PUBLISHER_PREFIX)) ||
        !publisher_decode(record->value, &publisher))
        return false;
    uint64_t id = publisher_id(publisher.hash);
    const struct kv_item *receipts =
        find_record(records, publisher_key(PUBLISHER_RECEIPTS_PREFIX, id, key));
    struct validity validity = {record->create_time / NS_PER_S,
                                publisher.expires ? publisher.expires / NS_PER_S : NEVER_S};
    *ret = (struct candidate){.item = {.kind = EXPIRY_CREDENTIAL,
                                       .id = id,
                                       .is_read_only = publisher.is_read_only,
                                       .validity = validity},
                              .prefix = publisher.prefix,
                              .last = receipts ? receipts : record};
    return fleet_name_copy(bytes_of_text(publisher.name), ret->item.name);
}

/* Returns 0 if one can replace the other. */
static int compare_purposes(const struct candidate *left, const struct candidate *right)
{
    if (left->item.kind != right->item.kind)
        return left->item.kind < right->item.kind ? -1 : 1;
    if (left->item.is_read_only != right->item.is_read_only)
        return left->item.is_read_only ? 1 : -1;
    int order = strcmp(left->item.name, right->item.name);
    return order ? order : bytes_compare(left->prefix, right->prefix);
}

/* Sorts by purpose, and then the latest end first. */
static int compare_candidates(const void *left_pointer, const void *right_pointer)
{
    const struct candidate *left = left_pointer, *right = right_pointer;
    int64_t left_s = left->item.validity.end_s, right_s = right->item.validity.end_s;
    int order = compare_purposes(left, right);
    return order ? order : (left_s < right_s) - (left_s > right_s);
}

/* Returns true if the end of candidate would stop something, provided that it was not replaced. */
static bool needs_replacement(const struct candidate *candidate, int64_t now_s)
{
    struct validity validity = candidate->item.validity;
    if (candidate->is_unused || validity.end_s == NEVER_S)
        return false;
    int64_t period_s = validity.end_s - validity.start_s;
    bool was_used_late = candidate->last->mod_time / NS_PER_S >= validity.start_s + period_s / 2;
    bool is_for_occasion = period_s <= OCCASION_MAX_S && !candidate->is_ephemeral && !was_used_late;
    bool is_abandoned = now_s - validity.end_s > period_s;
    return !is_for_occasion && !is_abandoned;
}

void invitation_use_collect(const struct kv_range_result *records, struct expiry_list *list)
{
    if (records->count == 0)
        return;
    struct candidate *all = mem_xalloc(records->count * sizeof *all);
    size_t count = 0;
    for (size_t i = 0; i < records->count; i++)
        if (read_invitation(records, &records->items[i], &all[count]) ||
            read_credential(records, &records->items[i], &all[count]))
            count++;
    qsort(all, count, sizeof *all, compare_candidates);
    /* Within a purpose, candidates come with the latest end first. successor is the most recently
     * used of those so far, and replaces each later one whose last use is older. */
    const struct candidate *successor = NULL;
    for (size_t i = 0; i < count; i++) {
        bool is_replaced = successor && compare_purposes(successor, &all[i]) == 0 &&
                           successor->last->mod_revision > all[i].last->mod_revision;
        if (is_replaced)
            continue;
        successor = &all[i];
        if (needs_replacement(&all[i], list->now_s))
            expiry_list_add(list, &all[i].item);
    }
    free(all);
}
