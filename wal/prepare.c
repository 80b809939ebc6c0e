/* Segments ahead and behind: released ones become spare ones by a rename, oldest first and each on
 * disk before the next, so that a log never has a hole; missing spare ones are made of zeros. */
#include "wal/wal_internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

/* A segment that leaves the log, and the spare one it becomes; number 0: it is removed. */
struct leaving {
    uint64_t segment;
    uint64_t spare;
};

struct wal_prepare_job {
    struct disk *disk;
    const char *folder;
    uint64_t segment_size;
    struct leaving *leaving;
    size_t leaving_count, left_count;   /* left_count: done */
    struct spare zero;                  /* the spare one to make; number 0 for none */
    bool zero_done;
    uint64_t used;                      /* the used spare one to overwrite with zeros; 0 for none */
    bool used_done;
    atomic_bool stop, hurry;
    struct zeroing zeroing;
    enum err_code code;
    struct err err;
};

void wal_release(struct wal *wal, raft_index index)
{
    CHECK(index <= wal->durable_mark);
    if (MUTANT(RELEASE_BEYOND_MARK))
        index = wal->last_index;
    while (wal->released_count < wal->segment_count) {
        const struct segment *segment = &wal->segments[wal->released_count];
        if (segment->number >= wal->durable_segment || segment->last_index > index)
            break;
        wal->released_count++;
    }
}

/* Returns true if a full segment will become a spare once it is released. */
static bool has_segment_to_reuse(const struct wal *wal)
{
    return wal->segment_count > wal->released_count + 1 && !wal->erasure.is_active;
}

/* A full segment is usually released early in the next one, and saves writing zeros. */
static bool expects_release(const struct wal *wal)
{
    return has_segment_to_reuse(wal) && wal->place.offset < wal->limit / 2;
}

static size_t missing_spares(const struct wal *wal)
{
    size_t wanted = WAL_SPARE_COUNT - expects_release(wal);
    return wal->spare_count < wanted ? wanted - wal->spare_count : 0;
}

bool wal_is_in_burst(const struct wal *wal) { return has_segment_to_reuse(wal) && wal->spare_count > 0; }

struct spare wal_plan_spare(struct wal *wal)
{
    return (struct spare){.number = wal->spare_next++, .fresh = true, .is_only_reserved = wal_is_in_burst(wal)};
}

/* Takes the released segments out of the log's list and gives each its future. */
static void plan_leaving(struct wal *wal, struct wal_prepare_job *job)
{
    size_t missing = missing_spares(wal);
    size_t wanted = wal->spare_count < WAL_SPARE_KEPT ? WAL_SPARE_KEPT - wal->spare_count : 0;
    job->leaving_count = wal->released_count;
    job->leaving = mem_xzalloc((job->leaving_count + 1) * sizeof *job->leaving);
    for (size_t i = 0; i < job->leaving_count; i++) {
        bool reuse = wanted > 0 && !wal->erasure.is_active && wal->segments[i].size == wal->segment_size;
        job->leaving[i] = (struct leaving){wal->segments[i].number,
                                           reuse ? wal->spare_next++ : 0};
        wanted -= reuse;
        missing -= reuse && missing > 0;
    }
    if (missing > 0)
        job->zero = wal_plan_spare(wal);
    wal->segment_count -= job->leaving_count;
    wal->released_count = 0;
    memmove(wal->segments, wal->segments + job->leaving_count,
            wal->segment_count * sizeof *wal->segments);
}

size_t wal_find_spare_to_erase(const struct wal *wal)
{
    size_t place = wal->erasure.is_active && !MUTANT(SCRUB_KEEPS_SPARES) ? 0 : wal->spare_count;
    while (place < wal->spare_count && wal->spares[place].fresh)
        place++;
    return place;
}

/* One at a time: the others stay ready. */
static void plan_erasing(struct wal *wal, struct wal_prepare_job *job)
{
    size_t place = wal_find_spare_to_erase(wal);
    if (place == wal->spare_count)
        return;
    job->used = wal->spares[place].number;
    wal->spares[place] = wal->spares[--wal->spare_count];
}

bool wal_prepare_is_due(const struct wal *wal)
{
    return !wal->dead && !wal->prepare &&
           (wal->released_count || missing_spares(wal) || wal_find_spare_to_erase(wal) < wal->spare_count);
}

struct wal_prepare_job *wal_prepare_begin(struct wal *wal)
{
    if (!wal_prepare_is_due(wal))
        return NULL;
    struct wal_prepare_job *job = mem_xzalloc(sizeof *job);
    job->disk = wal->disk;
    job->folder = wal->folder;
    job->segment_size = wal->segment_size;
    job->zeroing = (struct zeroing){&job->stop, wal->now_ns, &job->hurry};
    plan_leaving(wal, job);
    plan_erasing(wal, job);
    wal->prepare = job;
    return job;
}

static enum err_code leave(struct wal_prepare_job *job, const struct leaving *leaving)
{
    char from[FOLDER_NAME_SIZE], to[FOLDER_NAME_SIZE];
    folder_name(from, job->folder, FOLDER_SEGMENT, leaving->segment);
    if (leaving->spare == 0)
        return folder_drop(job->disk, job->folder, from, &job->err);
    folder_name(to, job->folder, FOLDER_USED, leaving->spare);
    return folder_move(job->disk, job->folder, from, to, &job->err);
}

void wal_prepare_run(struct wal_prepare_job *job)
{
    while (job->left_count < job->leaving_count && !job->code) {
        if (leave(job, &job->leaving[job->left_count]))
            job->code = ERR_IO;         /* a full disk, too: which names stand is not known */
        else
            job->left_count++;
    }
    if (!job->code && job->used) {
        job->code = folder_zero_spare(job->disk, job->folder, job->used, job->segment_size, job->zeroing, &job->err);
        job->used_done = job->code == ERR_OK;
    }
    if (job->code || job->zero.number == 0)
        return;
    job->code = folder_make_spare(job->disk, job->folder, job->zero, job->segment_size,
                                  job->zeroing, &job->err);
    job->zero_done = job->code == ERR_OK;
}

void wal_prepare_stop(struct wal_prepare_job *job) { atomic_store(&job->stop, true); }

void wal_prepare_hurry(struct wal_prepare_job *job)
{
    atomic_store(&job->hurry, true);
}

void prepare_job_free(struct wal *wal)
{
    free(wal->prepare->leaving);
    free(wal->prepare);
    wal->prepare = NULL;
}

enum err_code wal_prepare_end(struct wal *wal, struct wal_prepare_job *job, struct err *err)
{
    CHECK(job == wal->prepare);
    for (size_t i = 0; i < job->left_count; i++)
        if (job->leaving[i].spare > 0)
            wal_push_spare(wal, (struct spare){.number = job->leaving[i].spare});
    if (job->used)
        wal_push_spare(wal, (struct spare){.number = job->used, .fresh = job->used_done});
    if (job->zero_done)
        wal_push_spare(wal, job->zero);
    enum err_code code = job->code == ERR_CANCELED ? ERR_OK : job->code;
    if (code == ERR_NO_SPACE)
        err_set(err, code, "%s", job->err.text);
    else if (code) {
        err_set(err, ERR_IO, "%s", job->err.text);
        code = wal_die(wal, err);
    }
    TRACE(wal->trace, "wal prepare left=%zu zero=%d spares=%zu", job->left_count, job->zero_done,
          wal->spare_count);
    prepare_job_free(wal);
    return code;
}
