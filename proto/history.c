#include "proto/history.h"

#include "proto/base/limits.h"
#include "proto/erasure.h"
#include "proto/level.h"
#include "proto/revision_set.h"

struct history_scope history_scope_of_directory(struct bytes directory)
{
    if (directory.size == 0)
        return (struct history_scope){.kind = HISTORY_EVERYTHING};
    return (struct history_scope){HISTORY_TREE, bytes_of(directory.data, directory.size - 1)};
}

static bool is_system_key(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(KV_SYSTEM_PREFIX));
}

struct history_scope history_parent_of(struct bytes key)
{
    return history_scope_of_directory(kv_lookup_of(key).directory);
}

bool history_is_within(struct bytes key, struct bytes folder)
{
    return history_scope_contains(&(struct history_scope){HISTORY_TREE, folder}, key);
}

bool history_scope_contains(const struct history_scope *scope, struct bytes key)
{
    if (scope->kind == HISTORY_EVERYTHING)
        return !is_system_key(key);
    if (!bytes_starts_with(key, scope->key))
        return false;
    return key.size == scope->key.size ||
           (scope->kind == HISTORY_TREE && key.data[scope->key.size] == '/');
}

bool history_scope_equal(const struct history_scope *left, const struct history_scope *right)
{
    return left->kind == right->kind && bytes_equal(left->key, right->key);
}

static bool xattrs_equal(const struct meta *left, const struct meta *right)
{
    if (left->xattr_count != right->xattr_count)
        return false;
    for (size_t i = 0; i < left->xattr_count; i++)
        if (!bytes_equal(left->xattrs[i].name, right->xattrs[i].name) ||
            !bytes_equal(left->xattrs[i].value, right->xattrs[i].value))
            return false;
    return true;
}

unsigned history_attribute_aspects(const struct history_state *before,
                                   const struct history_state *after)
{
    const struct meta *left = &before->meta, *right = &after->meta;
    unsigned aspects = 0;
    if (!before->exists || !after->exists)
        return before->exists != after->exists ? HISTORY_EXISTENCE : 0;
    if (left->type != right->type || left->rdev != right->rdev)
        aspects |= HISTORY_TYPE;
    if (left->has_mode != right->has_mode || left->mode != right->mode)
        aspects |= HISTORY_MODE;
    if (left->has_owner != right->has_owner || left->uid != right->uid || left->gid != right->gid)
        aspects |= HISTORY_OWNER;
    if (!xattrs_equal(left, right))
        aspects |= HISTORY_XATTRS;
    if (left->type != META_DIRECTORY &&
        (left->mtime != right->mtime || left->is_unfinished != right->is_unfinished))
        aspects |= HISTORY_MTIME;
    /* A count of 0 and one of 1 both mean a file without other names. */
    if (left->links != right->links && (left->links > 1 || right->links > 1))
        aspects |= HISTORY_LINKS;
    return aspects;
}

static enum err_code scope_validate(const struct history_scope *scope, struct err *err)
{
    /* the prefix without its final '/' */
    struct bytes system_folder = bytes_of(KV_SYSTEM_PREFIX, sizeof KV_SYSTEM_PREFIX - 2);
    if (scope->key.size > KEY_SIZE_MAX)
        return err_set(err, ERR_TOO_BIG, "the key has more than %d bytes", KEY_SIZE_MAX);
    if (scope->kind > HISTORY_EVERYTHING || (scope->kind == HISTORY_EVERYTHING && scope->key.size))
        return err_set(err, ERR_INVALID, "the request has an invalid scope");
    if (is_system_key(scope->key) || bytes_equal(scope->key, system_folder))
        return err_set(err, ERR_INVALID, "\"%s\" contains no files", KV_SYSTEM_PREFIX);
    return ERR_OK;
}

struct history_pin *history_pins_copy(const struct history_pin *pins, size_t count,
                                      struct arena *arena)
{
    struct history_pin *copies = ARENA_NEW_ARRAY(arena, struct history_pin, count);
    for (size_t i = 0; i < count; i++) {
        copies[i] = pins[i];
        copies[i].name = arena_copy(arena, pins[i].name);
        copies[i].scope.key = arena_copy(arena, pins[i].scope.key);
    }
    return copies;
}

size_t history_run_size(const kv_rev *revisions, size_t count)
{
    CHECK(count > 0);
    size_t size = 1;
    while (size < count && revisions[size] > revisions[size - 1])
        size++;
    return size;
}

static bool has_valid_revisions(const struct history_query *query)
{
    bool must_ascend = query->kind == HISTORY_EFFECT;
    for (size_t i = 0; i < query->revision_count; i++)
        if (query->revisions[i] <= (i && must_ascend ? query->revisions[i - 1] : 0))
            return false;
    return query->revision_count > 0;
}

/* Revision 1 is the empty store, which no change has made. */
static enum err_code undo_validate(struct bytes revisions, struct bytes edits, struct err *err)
{
    if (revisions.size + edits.size > HISTORY_EDITS_SIZE_MAX)
        return err_set(err, ERR_TOO_BIG,
                       "the undo has too many revisions and paths: undo fewer at a time");
    if (revision_set_bounds(revisions).first <= 1)
        return err_set(err, ERR_INVALID, "the undo has no valid revisions");
    return ERR_OK;
}

enum err_code history_query_validate(const struct history_query *query, struct err *err)
{
    bool needs_revision = query->kind == HISTORY_PLAN;
    bool is_effect = query->kind == HISTORY_EFFECT || query->kind == HISTORY_EFFECTS;
    bool is_known = (query->kind >= HISTORY_TIMES && query->kind <= HISTORY_PINS) ||
                    query->kind == HISTORY_LIST || is_effect || query->kind == HISTORY_UNDO_PLAN ||
                    query->kind == HISTORY_PIN_PLAN ||
                    (query->kind >= HISTORY_ERASE_PLAN && query->kind <= HISTORY_LOCKS) ||
                    (query->kind == HISTORY_FEED && query->feed) ||
                    (query->kind == HISTORY_EVENTS && query->is_internal);
    if (!is_known)
        return err_set(err, ERR_INVALID, "unknown kind of query %u", (unsigned)query->kind);
    if (query->time_count > HISTORY_TIMES_MAX || query->limit > HISTORY_PAGE_MAX ||
        query->name.size > NAME_SIZE_MAX || query->after.size > KEY_SIZE_MAX ||
        query->revision_count > HISTORY_PAGE_MAX || query->text.size > HISTORY_TEXT_SIZE_MAX)
        return err_set(err, ERR_TOO_BIG, "the query is too large");
    if (query->kind == HISTORY_ERASE_SEARCH && !query->text.size)
        return err_set(err, ERR_INVALID, "the text of the search is empty");
    if (query->revision < (needs_revision ? 1 : 0) || query->other < 0 ||
        ((is_effect || query->kind == HISTORY_CONTENTS) && !has_valid_revisions(query)))
        return err_set(err, ERR_INVALID, "the query has no valid revision");
    if (query->must_be_final && (query->kind != HISTORY_TIMES || query->time_count != 1))
        return err_set(err, ERR_INVALID, "only a query for one time can be final");
    enum err_code code =
        query->kind == HISTORY_UNDO_PLAN ? undo_validate(query->undone, query->edits, err) : ERR_OK;
    return code ? code : scope_validate(&query->scope, err);
}

static bool is_file_name(struct bytes name)
{
    return name.size > 0 && name.size <= NAME_SIZE_MAX && !memchr(name.data, '/', name.size) &&
           !memchr(name.data, 0, name.size);
}

enum err_code history_change_validate(const struct history_change *change, struct err *err)
{
    bool is_restore = change->action == HISTORY_RESTORE;
    bool is_publish = change->action == HISTORY_PUBLISH;
    bool is_undo = change->action == HISTORY_UNDO;
    bool is_erasure = change->action == HISTORY_ERASE;
    bool is_pin_change = change->action == HISTORY_PIN || change->action == HISTORY_UNPIN;
    bool needs_since = is_publish || change->action == HISTORY_UNGUARD || change->ends_guard;
    if (change->action < HISTORY_RESTORE || change->action > HISTORY_ERASE)
        return err_set(err, ERR_INVALID, "unknown action %u", (unsigned)change->action);
    if (change->revision < (is_restore || is_erasure ? 1 : 0) ||
        change->unchanged_since < (needs_since ? 1 : 0))
        return err_set(err, ERR_INVALID, "the request has no valid revision");
    if (change->message.size > HISTORY_MESSAGE_SIZE_MAX ||
        change->edits.size > HISTORY_EDITS_SIZE_MAX || change->guard.size > HISTORY_GUARD_SIZE_MAX)
        return err_set(err, ERR_TOO_BIG, "the request is too large");
    if ((!is_restore && (change->has_new_times || change->ends_guard)) ||
        (!is_publish && (change->guard.size || change->continues_guard)) ||
        (!is_undo && change->undone.size))
        return err_set(err, ERR_INVALID,
                       "the request has an option that does not apply to its action");
    /* Only a restore or an undo can be limited to one file, and a guard always belongs to a
     * folder. */
    if ((!(is_restore || is_undo) || change->ends_guard) && change->scope.kind == HISTORY_FILE)
        return err_set(err, ERR_INVALID, "only folders can be %s",
                       is_pin_change ? "pinned" : "published");
    if (is_pin_change && !is_file_name(change->name))
        return err_set(err, ERR_INVALID, "the name of a pin must be a valid file name");
    if (is_erasure && !erasure_list_fits_entry(change->edits))
        return err_set(err, ERR_INVALID, "the list of versions is malformed or too long");
    enum err_code code = is_undo ? undo_validate(change->undone, change->edits, err) : ERR_OK;
    return code ? code : scope_validate(&change->scope, err);
}

unsigned history_change_level(const struct history_change *change)
{
    bool is_of_guard = change->action == HISTORY_UNGUARD || change->ends_guard ||
                       change->guard.size || change->continues_guard;
    if (change->action == HISTORY_ERASE)
        return LEVEL_ERASURES;
    if (change->action == HISTORY_UNDO || change->skips_leases)
        return LEVEL_UNDO;
    return is_of_guard || change->has_new_times ? LEVEL_ROLLOUTS : LEVEL_MOUNTS;
}
