/* Checks what the manual promises of locks and conflicts, apart from the order of all else.
 *
 *   - With one host, a lock is certainly held from its response until its unlock is requested. Two
 *     such periods must not overlap if one lock is exclusive. A refusal (EAGAIN) needs another lock
 *     that may have been held then: between its request and the response to its unlock.
 *   - With several hosts, these are killed and cut off, and their locks may end unnoticed. Then
 *     only the locks of one host are compared, and any request may be refused.
 *     tests/mount/88-lock-faults.sh checks locks across hosts.
 *   - A line that was refused with ESTALE is in a conflict of its host.
 */
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "tests/linearizability/check.h"

struct holding {
    const struct operation *lock, *unlock; /* unlock: NULL: it is held for ever */
};

static bool is_exclusive(const struct operation *lock)
{
    return !strcmp(lock->id, "exclusive");
}

static bool is_same_host(const struct operation *one, const struct operation *other)
{
    size_t size = strcspn(one->client, ".");
    return size == strcspn(other->client, ".") && !strncmp(one->client, other->client, size);
}

static const struct operation *find_unlock(const struct history *history, size_t lock)
{
    for (size_t i = lock + 1; i < history->count; i++) {
        const struct operation *operation = &history->operations[i];
        if (operation->kind == OPERATION_UNLOCK &&
            operation->path == history->operations[lock].path &&
            !strcmp(operation->client, history->operations[lock].client))
            return operation;
    }
    return NULL;
}

/* In the order of asking. */
static size_t list_holdings(const struct history *history, struct holding *ret)
{
    size_t count = 0;
    for (size_t i = 0; i < history->count; i++)
        if (history->operations[i].kind == OPERATION_LOCK &&
            history->operations[i].outcome == OUTCOME_OK)
            ret[count++] = (struct holding){&history->operations[i], find_unlock(history, i)};
    return count;
}

static bool excludes(const struct operation *one, const struct operation *other)
{
    return one != other && one->path == other->path && (is_exclusive(one) || is_exclusive(other));
}

static bool are_held_at_once(const struct holding *one, const struct holding *other)
{
    return excludes(one->lock, other->lock) &&
           (!one->unlock || other->lock->answered < one->unlock->asked) &&
           (!other->unlock || one->lock->answered < other->unlock->asked);
}

static bool may_refuse(const struct holding *holding, const struct operation *refused)
{
    return excludes(holding->lock, refused) && holding->lock->asked <= refused->answered &&
           (!holding->unlock || holding->unlock->answered >= refused->asked);
}

/* Returns true if its mount has lived until the unlock. */
static bool has_lasted(const struct holding *holding)
{
    return holding->unlock && holding->unlock->outcome == OUTCOME_OK;
}

static void check_exclusion(const struct history *history, const struct holding *holdings,
                            size_t count, bool is_alone, struct verdict *verdict)
{
    for (const struct holding *one = holdings; one < holdings + count; one++)
        for (const struct holding *other = holdings; other < one; other++)
            if (are_held_at_once(one, other) &&
                (is_alone ||
                 (is_same_host(one->lock, other->lock) && has_lasted(one) && has_lasted(other))))
                verdict_wrong(verdict, history, one->lock,
                              "another lock was held that excludes this one");
}

static void check_refusals(const struct history *history, const struct holding *holdings,
                           size_t count, struct verdict *verdict)
{
    for (size_t i = 0; i < history->count; i++) {
        const struct operation *refused = &history->operations[i];
        bool is_explained = refused->kind != OPERATION_LOCK || refused->outcome != OUTCOME_TOLD;
        for (size_t j = 0; j < count && !is_explained; j++)
            is_explained = !strcmp(refused->error, "EAGAIN") && may_refuse(&holdings[j], refused);
        if (!is_explained)
            verdict_wrong(verdict, history, refused,
                          "the lock was refused, and none was held that excludes it");
    }
}

void check_locks(const struct history *history, struct verdict *verdict)
{
    bool is_alone = true;
    for (size_t i = 1; i < history->count && is_alone; i++)
        is_alone = is_same_host(&history->operations[0], &history->operations[i]);
    struct holding *holdings = mem_xalloc((history->count + 1) * sizeof *holdings);
    size_t count = list_holdings(history, holdings);
    check_exclusion(history, holdings, count, is_alone, verdict);
    if (is_alone)
        check_refusals(history, holdings, count, verdict);
    free(holdings);
}

/* ---- conflicts ---- */

static bool is_kept(const struct history *history, const struct operation *refused)
{
    for (size_t i = history->count; i-- > 0;) {
        const struct operation *kept = &history->operations[i];
        if (kept->kind == OPERATION_KEPT && is_same_host(kept, refused) &&
            has_listed(kept, refused->id))
            return true;
    }
    return false;
}

void check_conflicts(const struct history *history, struct verdict *verdict)
{
    bool was_read = false;
    for (size_t i = 0; i < history->count && !was_read; i++)
        was_read = history->operations[i].kind == OPERATION_KEPT;
    for (size_t i = 0; i < history->count && was_read; i++) {
        const struct operation *refused = &history->operations[i];
        if (refused->id && refused->error && !strcmp(refused->error, "none:ESTALE") &&
            !is_kept(history, refused))
            verdict_wrong(verdict, history, refused, "the line was refused, and is in no conflict");
    }
}
