#include "mvcc/index/dead_runs.h"

#include <pthread.h>
#include <stdlib.h>

#include "mvcc/index/index.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define RUN_COUNT 32 /* each creation of a key looks at all of them */

struct dead_key_run {
    struct buf from, to;
    kv_rev revision; /* of the walk; 0: the slot is free */
    bool is_open;
    uint64_t used; /* dead_runs.uses when it was last added or skipped */
};

struct dead_runs {
    pthread_mutex_t lock;
    kv_rev last_put;
    uint64_t uses;
    struct buf created; /* scratch of note_created */
    struct dead_key_run all[RUN_COUNT];
};

struct dead_runs *dead_runs_new(kv_rev revision)
{
    struct dead_runs *runs = mem_xzalloc(sizeof(*runs));
    pthread_mutex_init(&runs->lock, NULL);
    runs->last_put = revision;
    return runs;
}

static void run_drop(struct dead_key_run *run)
{
    buf_release(&run->from);
    buf_release(&run->to);
    *run = (struct dead_key_run){0};
}

void dead_runs_free(struct dead_runs *runs)
{
    if (!runs)
        return;
    for (struct dead_key_run *run = runs->all; run < runs->all + RUN_COUNT; run++)
        run_drop(run);
    buf_release(&runs->created);
    pthread_mutex_destroy(&runs->lock);
    free(runs);
}

static bool run_holds(const struct dead_key_run *run, kv_rev at)
{
    return run->is_open ? at >= run->revision : at == run->revision;
}

static bool run_contains(const struct dead_key_run *run, struct bytes row)
{
    return bytes_compare(buf_bytes(&run->from), row) <= 0 &&
           bytes_compare(row, buf_bytes(&run->to)) < 0;
}

/* Puts a run into a free slot, or else in the place of the least recently used one. from and to may
 * belong to that one. */
static void insert(struct dead_runs *runs, struct bytes from, struct bytes to, kv_rev revision,
                   bool is_open)
{
    struct dead_key_run added = {.revision = revision, .is_open = is_open, .used = ++runs->uses};
    struct dead_key_run *oldest = runs->all;
    buf_append(&added.from, from);
    buf_append(&added.to, to);
    for (struct dead_key_run *run = runs->all; run < runs->all + RUN_COUNT; run++)
        oldest = run->used < oldest->used ? run : oldest;
    run_drop(oldest);
    *oldest = added;
}

/* Takes the rows that begin with runs->created out of run. They end below that prefix with the last
 * byte one higher, as in index.c. */
static void cut(struct dead_runs *runs, struct dead_key_run *run)
{
    struct buf *created = &runs->created, to = run->to;
    run->to = (struct buf){0};
    buf_append(&run->to, buf_bytes(created));
    created->data[created->size - 1]++;
    insert(runs, buf_bytes(created), buf_bytes(&to), run->revision, true);
    created->data[created->size - 1]--;
    buf_release(&to);
}

static void note_created(struct dead_runs *runs, struct bytes key)
{
    buf_clear(&runs->created);
    buf_append_u8(&runs->created, COLUMN_KEY);
    escape_append(&runs->created, key);
    for (struct dead_key_run *run = runs->all; run < runs->all + RUN_COUNT; run++)
        if (run->is_open && run_contains(run, buf_bytes(&runs->created)))
            cut(runs, run);
}

void dead_runs_note_put(struct dead_runs *runs, struct bytes key, kv_rev revision, bool is_new)
{
    if (!runs)
        return;
    pthread_mutex_lock(&runs->lock);
    CHECK(revision >= runs->last_put);
    runs->last_put = revision;
    if (is_new && runs->uses)
        note_created(runs, key);
    pthread_mutex_unlock(&runs->lock);
}

void dead_runs_add(struct dead_runs *runs, struct bytes from, struct bytes to, kv_rev at)
{
    CHECK(bytes_compare(from, to) < 0);
    pthread_mutex_lock(&runs->lock);
    bool is_open = at >= runs->last_put;
    /* Drops the pieces that the walk has joined. */
    for (struct dead_key_run *run = runs->all; run < runs->all + RUN_COUNT; run++)
        if (run->is_open == is_open && run_holds(run, at) &&
            bytes_compare(from, buf_bytes(&run->from)) <= 0 &&
            bytes_compare(buf_bytes(&run->to), to) <= 0)
            run_drop(run);
    insert(runs, from, to, at, is_open);
    pthread_mutex_unlock(&runs->lock);
}

bool dead_runs_overlap(struct dead_runs *runs, struct bytes from, struct bytes to, kv_rev at)
{
    bool is_found = false;
    pthread_mutex_lock(&runs->lock);
    for (struct dead_key_run *run = runs->all; run < runs->all + RUN_COUNT; run++)
        is_found |= run_holds(run, at) && bytes_compare(buf_bytes(&run->from), to) < 0 &&
                    bytes_compare(from, buf_bytes(&run->to)) < 0;
    pthread_mutex_unlock(&runs->lock);
    return is_found;
}

bool dead_runs_skip(struct dead_runs *runs, struct buf *position, kv_rev at)
{
    struct dead_key_run *longest = NULL;
    pthread_mutex_lock(&runs->lock);
    for (struct dead_key_run *run = runs->all; run < runs->all + RUN_COUNT; run++)
        if (run_holds(run, at) && run_contains(run, buf_bytes(position)) &&
            (!longest || bytes_compare(buf_bytes(&longest->to), buf_bytes(&run->to)) < 0))
            longest = run;
    if (longest) {
        longest->used = ++runs->uses;
        buf_assign(position, buf_bytes(&longest->to));
    }
    pthread_mutex_unlock(&runs->lock);
    return longest != NULL;
}
