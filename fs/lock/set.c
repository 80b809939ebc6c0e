#include "fs/lock/set.h"

#include <stdlib.h>

#include "proto/base/mem.h"

/* The longest chain of waits that is searched for a cycle. Linux has 10. */
#define DEADLOCK_STEPS_MAX 16

static bool overlaps(const struct lock *a, const struct lock *b)
{
    return a->start <= b->end && b->start <= a->end;
}

static bool same_owner(const struct lock *a, const struct lock *b)
{
    return a->host == b->host && a->kind == b->kind && a->owner == b->owner;
}

static bool is_cut_by(const struct lock *lock, const struct lock *range)
{
    return range->owner ? same_owner(lock, range) && overlaps(lock, range)
                        : lock->handle == range->handle;
}

/* ---- changing ---- */

void lock_set_release(struct lock_set *set)
{
    free(set->items);
    *set = (struct lock_set){0};
}

void lock_set_add(struct lock_set *set, const struct lock *lock)
{
    if (set->count == set->capacity) {
        set->capacity = set->capacity ? 2 * set->capacity : 4;
        set->items = mem_xrealloc(set->items, set->capacity * sizeof(*lock));
    }
    set->items[set->count++] = *lock;
}

void lock_set_add_all(struct lock_set *set, const struct lock_set *from)
{
    for (size_t i = 0; i < from->count; i++)
        lock_set_add(set, &from->items[i]);
}

void lock_set_cut(struct lock_set *set, const struct lock *range)
{
    for (size_t i = set->count; i-- > 0;) {
        if (!is_cut_by(&set->items[i], range))
            continue;
        struct lock rest = set->items[i];
        if (rest.start < range->start)
            set->items[i].end = range->start - 1;
        else
            set->items[i] = set->items[--set->count];
        rest.start = range->end + 1;
        if (rest.end > range->end)
            lock_set_add(set, &rest);
    }
}

/* Extends range by lock, if that is an equal neighbour. Returns true if range has grown. */
static bool join(struct lock *range, const struct lock *lock)
{
    bool touches = lock->start <= range->end + 1 && range->start <= lock->end + 1;
    bool adds = lock->start < range->start || lock->end > range->end;
    if (!touches || !adds || !same_owner(lock, range) || lock->is_write != range->is_write)
        return false;
    range->start = lock->start < range->start ? lock->start : range->start;
    range->end = lock->end > range->end ? lock->end : range->end;
    return true;
}

void lock_set_grant(struct lock_set *set, const struct lock *wanted)
{
    struct lock joined = *wanted;
    for (size_t i = 0; i < set->count; i++) {
        const struct lock *held = &set->items[i];
        if (held->handle != wanted->handle)
            continue;
        join(&joined, held);
        /* A write lock that is renewed or extended still guards the files opened since its first
         * grant (release.c). */
        if (held->is_write && is_cut_by(held, &joined) && held->opened < joined.opened)
            joined.opened = held->opened;
    }
    lock_set_cut(set, &joined);
    lock_set_add(set, &joined);
}

/* ---- asking ---- */

bool lock_set_meets(const struct lock_set *set, const struct lock *range)
{
    for (size_t i = 0; i < set->count; i++)
        if (is_cut_by(&set->items[i], range))
            return true;
    return false;
}

bool lock_set_is_within(const struct lock_set *set, const struct lock *range)
{
    for (size_t i = 0; i < set->count; i++)
        if (!is_cut_by(&set->items[i], range) || set->items[i].start < range->start ||
            set->items[i].end > range->end)
            return false;
    return true;
}

const struct lock *lock_set_blocker(const struct lock_set *set, const struct lock *wanted)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct lock *lock = &set->items[i];
        if (overlaps(lock, wanted) && lock->ino == wanted->ino && lock->kind == wanted->kind &&
            !lock->is_awaited && !same_owner(lock, wanted) && (lock->is_write || wanted->is_write))
            return lock;
    }
    return NULL;
}

struct lock lock_set_extent(const struct lock_set *set, const struct lock *lock)
{
    struct lock extent = *lock;
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (size_t i = 0; i < set->count; i++)
            has_grown |= !set->items[i].is_awaited && join(&extent, &set->items[i]);
    }
    return extent;
}

/* Returns the lock that keeps the owner of held waiting; NULL: it does not wait. */
static const struct lock *next_blocker(const struct lock_set *set, const struct lock *held)
{
    for (size_t i = 0; i < set->count; i++)
        if (set->items[i].is_awaited && same_owner(&set->items[i], held))
            return lock_set_blocker(set, &set->items[i]);
    return NULL;
}

bool lock_set_would_deadlock(const struct lock_set *set, const struct lock *wanted)
{
    const struct lock *blocker = lock_set_blocker(set, wanted);
    for (int i = 0; i < DEADLOCK_STEPS_MAX && blocker; i++) {
        if (same_owner(blocker, wanted))
            return true;
        blocker = next_blocker(set, blocker);
    }
    return false;
}

/* ---- as a value ---- */

void lock_encode(const struct lock *lock, struct buf *ret)
{
    buf_append_varint(ret,
                      (uint64_t)lock->kind << 2 | (uint64_t)lock->is_awaited << 1 | lock->is_write);
    buf_append_varint(ret, lock->owner);
    buf_append_varint(ret, lock->start);
    buf_append_varint(ret, (lock->end + 1) & LOCK_OFFSET_LAST);
}

void lock_set_decode(struct lock_set *set, struct bytes from, uint64_t ino, int64_t host)
{
    for (struct cursor cursor = cursor_of(from); cursor.rest.size && !cursor.failed;) {
        uint64_t flags = cursor_varint(&cursor);
        struct lock lock = {.ino = ino,
                            .host = host,
                            .kind = (enum lock_kind)(flags >> 2 & 3),
                            .is_awaited = flags & 2,
                            .is_write = flags & 1};
        lock.owner = cursor_varint(&cursor);
        lock.start = cursor_varint(&cursor) & LOCK_OFFSET_LAST;
        lock.end = (cursor_varint(&cursor) - 1) & LOCK_OFFSET_LAST;
        if (!cursor.failed)
            lock_set_add(set, &lock);
    }
}

bool lock_is_replaced(const struct lock *held, const struct lock *wanted, struct lock *ret)
{
    *ret = *held;
    ret->start = held->start > wanted->start ? held->start : wanted->start;
    ret->end = held->end < wanted->end ? held->end : wanted->end;
    ret->is_write &= wanted->is_write;
    ret->handle = wanted->handle;
    return held->kind == wanted->kind && held->owner == wanted->owner && ret->start <= ret->end;
}
