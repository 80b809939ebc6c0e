#include "wal/replay.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

#define COVERED_ENTRIES_MAX 256
#define COVERED_BYTES_ENOUGH (256 * 1024)

static void drop_from(struct replay *replay, size_t keep)
{
    for (size_t i = keep; i < replay->count; i++)
        blob_unref(replay->entries[i].payload);
    replay->count = keep;
}

static void drop_covered(struct replay *replay, size_t count)
{
    for (size_t i = 0; i < count; i++)
        blob_unref(replay->covered[i].payload);
    replay->covered_count -= count;
    if (replay->covered_count)
        memmove(replay->covered, replay->covered + count, replay->covered_count * sizeof *replay->covered);
}

static void require_covered_end(struct replay *replay, raft_index index)
{
    if (replay->covered_count && replay->covered[replay->covered_count - 1].index != index)
        drop_covered(replay, replay->covered_count);
}

/* Moves the first count entries to the covered ones. */
static void cover_front(struct replay *replay, size_t count)
{
    CHECK(count > 0 && count <= replay->count);
    require_covered_end(replay, replay->entries[0].index - 1);
    replay->covered = mem_xrealloc(replay->covered, (replay->covered_count + count) * sizeof *replay->covered);
    memcpy(replay->covered + replay->covered_count, replay->entries, count * sizeof *replay->entries);
    replay->covered_count += count;
    replay->count -= count;
    memmove(replay->entries, replay->entries + count, replay->count * sizeof *replay->entries);

    size_t first = replay->covered_count - 1, bytes = 0;
    while (first > 0 && replay->covered_count - first < COVERED_ENTRIES_MAX && bytes < COVERED_BYTES_ENOUGH)
        bytes += blob_bytes(replay->covered[first--].payload).size;
    drop_covered(replay, first);
}

void replay_release(struct replay *replay)
{
    drop_from(replay, 0);
    free(replay->entries);
    drop_covered(replay, replay->covered_count);
    free(replay->covered);
    buf_release(&replay->note);
    blob_unref(replay->mark.configuration);
    *replay = (struct replay){0};
}

static void push(struct replay *replay, const struct entry *entry, struct bytes payload)
{
    if (replay->count == replay->capacity) {
        replay->capacity = replay->capacity ? replay->capacity * 2 : 64;
        replay->entries = mem_xrealloc(replay->entries,
                                       replay->capacity * sizeof *replay->entries);
    }
    struct entry *to = &replay->entries[replay->count++];
    *to = *entry;
    to->payload = payload.size ? blob_copy(payload) : NULL;
    replay->last = entry->index;
    replay->seen_entry = true;
}

/* A record after a gap shows that the log has reached this index. If the one record in the gap is
 * needed for that, it was no state and no note. */
static void note_reached(struct replay *replay, raft_index index)
{
    if (!replay->hidden_last || index < replay->hidden_last)
        return;
    replay->doubts.state = replay->doubts_if_entry.state;
    replay->doubts.note = replay->doubts_if_entry.note;
    replay->hidden_last = 0;
}

static const char *on_entry(struct replay *replay, const struct record *record)
{
    struct entry entry;
    struct bytes payload;
    if (!record_get_entry(record, &entry, &payload))
        return "the entry is malformed";
    if (entry.index == 0 || entry.term == 0)
        return "the entry has no index or no term";
    if (entry.index <= replay->mark.index)
        return "the entry is older than the last checkpoint";
    if (entry.index > replay->last + 1 && replay->seen_entry)
        return "entries are missing before this one";
    if (MUTANT(TAIL_NOT_CUT) && replay->count > 0 && entry.index <= replay->last)
        return NULL;
    note_reached(replay, entry.index - 1);
    replay->hidden_last = 0;
    if (replay->count > 0) {
        raft_index first = replay->entries[0].index;
        drop_from(replay, entry.index <= first ? 0 : (size_t)(entry.index - first));
    }
    push(replay, &entry, payload);
    return NULL;
}

static const char *on_mark(struct replay *replay, const struct record *record)
{
    struct snapshot_mark mark;
    struct bytes configuration;
    if (!record_get_mark(record, &mark, &configuration))
        return "the checkpoint record is malformed";
    if (mark.index < replay->mark.index)
        return "the checkpoint is older than the previous one";
    replay->doubts.mark = (struct gap){0};
    if (!(record->kind & RECORD_MARK_REPLACE))
        note_reached(replay, mark.index);
    if (record->kind & RECORD_MARK_REPLACE) {
        drop_from(replay, 0);
        replay->hidden_last = 0;
        replay->last = mark.index;
        replay->seen_entry = true;
    } else if (replay->count > 0 && replay->entries[0].index <= mark.index) {
        if (replay->last < mark.index)
            return "the checkpoint is beyond the end of the log";
        cover_front(replay, (size_t)(mark.index - replay->entries[0].index + 1));
    } else if (replay->count == 0) {
        if (replay->seen_entry && mark.index > replay->last)
            return "the checkpoint is beyond the end of the log";
        replay->last = mark.index > replay->last ? mark.index : replay->last;
    }
    blob_unref(replay->mark.configuration);
    replay->mark = mark;
    require_covered_end(replay, mark.index);
    if (record->kind & RECORD_MARK_CONFIGURATION)
        replay->mark.configuration = blob_copy(configuration);
    return NULL;
}

const char *replay_record(struct replay *replay, const struct record *record)
{
    switch (record->type) {
    case RECORD_STATE:
        replay->doubts.state = replay->doubts_if_entry.state = (struct gap){0};
        return record_get_state(record, &replay->state)
                   ? NULL
                   : "the record of the term and vote is malformed";
    case RECORD_ENTRY:
        return on_entry(replay, record);
    case RECORD_MARK:
        return on_mark(replay, record);
    default:
        if (record->type == RECORD_OPEN && record->kind == RECORD_OPEN_COVERED)
            replay->hidden_last = 0;
        if (record_is_note(record)) {
            buf_assign(&replay->note, record->payload);
            replay->doubts.note = replay->doubts_if_entry.note = (struct gap){0};
        }
        return NULL;
    }
}

void replay_gap(struct replay *replay, const struct gap *gap)
{
    if (gap->content == GAP_FRAMING)
        return;
    bool is_one = gap->content == GAP_ONE_RECORD;
    replay->doubts_if_entry = replay->doubts;
    replay->doubts.mark = *gap;
    replay->doubts.state = *gap;
    if (!is_one || gap->size != RECORD_STATE_SIZE)
        replay->doubts.note = *gap;
    replay->entry_gap = *gap;
    replay->hidden_last = is_one && replay->seen_entry ? replay->last + 1 : UINT64_MAX;
    drop_from(replay, 0);
    replay->last = replay->mark.index;
    replay->seen_entry = false;         /* as at the beginning of the oldest segment */
}

const char *replay_end(const struct replay *replay, struct gap *ret_cause)
{
    bool lacks_first = replay->count > 0 && replay->entries[0].index != replay->mark.index + 1;
    *ret_cause = replay->entry_gap;
    if (lacks_first && !ret_cause->segment)
        return "entries are missing between the checkpoint and the oldest segment";
    if (!lacks_first && MUTANT(NEEDED_RECORD_SKIPPED))
        return NULL;
    if (lacks_first || replay->hidden_last || replay->doubts.mark.segment)
        return "no later checkpoint covers it";
    *ret_cause = replay->doubts.state;
    if (ret_cause->segment)
        return "it may have held the last vote";
    *ret_cause = replay->doubts.note;
    return ret_cause->segment ? "it may have held the last start history" : NULL;
}
