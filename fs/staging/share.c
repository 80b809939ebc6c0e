#include "fs/staging/share.h"

#include <inttypes.h>
#include <stdlib.h>

#include "fs/tree/fs.h"
#include "fs/tree/process.h"
#include "proto/base/anchor.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define MEASURE_BYTES (16 * MIB) /* written between two looks at the disk */

/* ---- life ---- */

void shares_init(struct shares *shares, struct fs *fs)
{
    *shares = (struct shares){.fs = fs, .lacks_spill = !fs->options.data_path};
}

void shares_release(struct shares *shares)
{
    CHECK(shares->memory == 0 && shares->disk == 0 && shares->all.count == 0);
    spill_close(shares->spill);
    hash_table_release(&shares->all);
}

struct share *share_of(struct shares *shares, pid_t process)
{
    uint64_t hash = hash_u64((uint64_t)process);
    HASH_TABLE_FOR_HASH(link, &shares->all, hash) {
        struct share *share = container_of(link, struct share, by_process);
        if (share->process == process)
            return share_ref(share);
    }
    struct share *share = mem_xzalloc(sizeof(*share));
    share->of = shares;
    share->process = process;
    share->references = 1;
    hash_table_insert(&shares->all, &share->by_process, hash);
    return share;
}

struct share *share_ref(struct share *share)
{
    if (share)
        share->references++;
    return share;
}

void share_unref(struct share *share)
{
    if (!share || --share->references > 0)
        return;
    CHECK(share->memory == 0 && share->disk == 0);
    hash_table_remove(&share->of->all, &share->by_process);
    free(share);
}

/* ---- use ---- */

/* Returns true if a share that holds own may take size more: at least as much as it then holds must
 * remain free. all is held by all shares, of max. */
static bool is_fair(uint64_t own, uint64_t all, uint64_t max, uint64_t size)
{
    uint64_t free = max > all ? max - all : 0;
    return size <= free && own + size <= free - size;
}

bool share_take_memory(struct share *share, uint64_t size)
{
    if (!share)
        return true;
    const struct shares *shares = share->of;
    uint64_t max = shares->lacks_spill ? STAGED_BYTES_WITHOUT_DISK_MAX : STAGED_MEMORY_MAX;
    /* The first STAGED_KEPT_BYTES of each program may come from a reserve beyond max. */
    bool is_small =
        share->memory + share->disk + size <= STAGED_KEPT_BYTES &&
        shares->memory + size <= max + STAGED_KEPT_PROCESSES * (uint64_t)STAGED_KEPT_BYTES;
    if (!is_small && !is_fair(share->memory, shares->memory, max, size))
        return false;
    share->memory += size;
    share->of->memory += size;
    return true;
}

/* Grows with max_file_size, so that a file can wait here until it is known to fit the quota. */
static uint64_t disk_limit(const struct shares *shares)
{
    uint64_t wanted = fs_file_size_max(shares->fs) * (STAGED_BYTES_MAX / FILE_SIZE_MAX_DEFAULT);
    if (wanted < STAGED_BYTES_MAX)
        return STAGED_BYTES_MAX;
    return wanted < SPILL_BYTES_MAX ? wanted : SPILL_BYTES_MAX;
}

static_assert(SPILL_BYTES_MAX / 2 >= FILE_SIZE_LIMIT, "one program can hold the largest file");

static void measure_disk(struct shares *shares)
{
    uint64_t max = shares->disk + spill_room(shares->spill, STAGED_DISK_KEPT);
    uint64_t limit = disk_limit(shares);
    shares->disk_max = max < limit ? max : limit;
    shares->disk_measured = shares->disk;
}

bool share_take_disk(struct share *share, uint64_t size)
{
    if (!share)
        return true;
    struct shares *shares = share->of;
    bool is_due = shares->disk + size > shares->disk_measured + MEASURE_BYTES;
    if (is_due || !is_fair(share->disk, shares->disk, shares->disk_max, size))
        measure_disk(shares);
    if (!is_fair(share->disk, shares->disk, shares->disk_max, size))
        return false;
    share->disk += size;
    shares->disk += size;
    return true;
}

void share_give(struct share *share, uint64_t memory, uint64_t disk)
{
    if (!share)
        return;
    CHECK(share->memory >= memory && share->disk >= disk);
    share->memory -= memory;
    share->disk -= disk;
    share->of->memory -= memory;
    share->of->disk -= disk;
    if (share->of->disk < share->of->disk_measured)
        share->of->disk_measured = share->of->disk;
}

bool share_has_room(struct share *share, uint64_t size)
{
    bool is_in_memory = share_take_memory(share, size);
    bool is_on_disk = !is_in_memory && share_spill(share) && share_take_disk(share, size);
    share_give(share, is_in_memory ? size : 0, is_on_disk ? size : 0);
    return is_in_memory || is_on_disk;
}

static void say(const struct shares *shares, char *given)
{
    const struct fs *fs = shares->fs;
    if (fs->loop->say)
        fs->loop->say(fs->loop, LOG_LEVEL_WARNING, given);
    free(given);
}

struct spill *share_spill(struct share *share)
{
    struct shares *shares = share ? share->of : NULL;
    if (!shares || shares->spill || shares->lacks_spill)
        return shares ? shares->spill : NULL;
    shares->spill = spill_open(shares->fs->options.data_path);
    shares->lacks_spill = !shares->spill;
    if (shares->lacks_spill)
        say(shares, mem_xformat("unsaved content stays in memory: no file can be mapped in \"%s\"",
                                anchor_show(shares->fs->options.data_path).text));
    return shares->spill;
}

void share_refused(struct share *share)
{
    if (!share || share->was_refused)
        return;
    char command[PROCESS_COMMAND_SIZE];
    share->was_refused = true;
    process_command(share->process, command);
    say(share->of, mem_xformat("process %d (%s) has %" PRIu64
                               " MiB in open files that are not saved, and cannot write more until "
                               "it closes or syncs them",
                               (int)share->process, command, (share->memory + share->disk) / MIB));
}
