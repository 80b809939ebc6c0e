/* Erases old bytes from the log's files, so that a scrub leaves no trace of a secret. The steps
 * (wal.h) are: overwrite the used spare segments, end the active segment, wait for a mark that
 * covers its entries, and remove it with all segments before it.
 *
 * The END record of a segment covers all its remaining bytes, which may be 64 MiB: framing it would
 * stall the owner's thread, and writing it would delay the next flush. So the segment is first
 * filled with small padding records, at most one in each flush. */
#include <stdlib.h>

#include "proto/base/mem.h"
#include "wal/wal_internal.h"

#define PADDING_SIZE (256 * KIB)

void wal_erase_begin(struct wal *wal)
{
    wal->erasure = (struct erasure){.is_active = true};
}

static void append_padding(struct wal *wal)
{
    void *zeros = mem_xzalloc(PADDING_SIZE);
    wal_frame(wal, RECORD_OPEN, RECORD_OPEN_PADDING, bytes_of(zeros, PADDING_SIZE), BYTES_EMPTY);
    free(zeros);
}

/* Adds one padding record to the active segment, or ends the segment when little of it is left.
 * Does nothing until:
 *
 *   - no spare segment has old bytes, and no job is in flight that could add such a spare;
 *   - all spares exist, because the last one is reserved for votes and marks;
 *   - the previous padding is flushed.
 */
static void end_segment(struct wal *wal)
{
    if (wal->prepare || wal_find_spare_to_erase(wal) < wal->spare_count ||
        wal->spare_count < WAL_SPARE_COUNT || wal_pending_bytes(wal) >= PADDING_SIZE)
        return;
    if (!wal->erasure.last_segment)
        wal->erasure.last_segment = wal->place.segment;
    if (wal->place.segment == wal->erasure.last_segment) {
        if (wal->limit - wal->place.offset > 2 * PADDING_SIZE) {
            append_padding(wal);
            return;
        }
        wal_cut(wal);
    }
    wal->erasure.is_cut = true;
    wal->erasure.index = wal->last_index;
}

/* Releases the segments up to erasure.last_segment by their numbers, and not by their last_index. A
 * segment's last_index also counts entries that were replaced later, so it can be above the end of
 * the log, and an idle log would never reach it. */
static void release_segments(struct wal *wal)
{
    while (wal->segments[wal->released_count].number <= wal->erasure.last_segment)
        wal->released_count++;
}

enum wal_erase_state wal_erase_step(struct wal *wal, raft_index *ret_index)
{
    struct erasure *erasure = &wal->erasure;
    if (!erasure->is_active)
        return WAL_ERASE_DONE;
    if (!erasure->is_cut && !wal->dead)
        end_segment(wal);
    if (!erasure->is_cut)
        return WAL_ERASE_WORKING;
    /* Since the segment ended, its last entries may have been replaced by fewer new ones. The log
     * then ends before erasure->index, and no mark could cover that index. */
    if (erasure->index > wal->last_index)
        erasure->index = wal->last_index;
    if (wal->durable_mark < erasure->index) {
        *ret_index = erasure->index;
        return WAL_ERASE_NEEDS_MARK;
    }
    if (wal->durable_segment <= erasure->last_segment)
        return WAL_ERASE_WORKING;
    release_segments(wal);
    if (wal->prepare || wal->segments[0].number <= erasure->last_segment)
        return WAL_ERASE_WORKING;
    erasure->is_active = false;
    return WAL_ERASE_DONE;
}
