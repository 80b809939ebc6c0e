#include "cluster/member/rollback/lineage.h"

#include "proto/base/mutant.h"

#define NOTE_VERSION 1
enum {
    FLAG_CONFIRMED = 1,
    FLAG_AT_HOME = 2,
    FLAG_RECOVERY = 4,
    FLAG_RESPONSE = 8,
    FLAG_LEADER = 16,
    FLAG_NEWER_SAVES = 32
};

void lineage_advance(struct lineage *lineage, uint64_t start, uint64_t position)
{
    struct point *starts = lineage->starts;
    bool is_new = !lineage->start_count || starts[lineage->start_count - 1].start != start;
    if (is_new && lineage->start_count == LINEAGE_STARTS) {
        lineage->base = starts[0].position;
        memmove(starts, starts + 1, --lineage->start_count * sizeof *starts);
    }
    lineage->start_count += is_new;
    starts[lineage->start_count - 1] = (struct point){.start = start, .position = position};
}

/* seen is of the running process, of a start that is remembered, or of an unknown start. An
 * unknown one is accepted only if it is old enough to have been forgotten. */
bool lineage_contains(const struct lineage *lineage, const struct point *own,
                      const struct point *seen)
{
    if (seen->start == own->start)
        return seen->position <= own->position && seen->beat <= own->beat;
    for (size_t i = 0; i < lineage->start_count; i++)
        if (lineage->starts[i].start == seen->start)
            return seen->position <= lineage->starts[i].position || MUTANT(POSITION_NOT_COMPARED);
    return seen->position <= lineage->base || MUTANT(START_NOT_COMPARED);
}

/* ---- bytes ---- */

#define POINT_SIZE 24

static void point_put(uint8_t *to, const struct point *point)
{
    put_le64(to, point->start);
    put_le64(to + 8, point->position);
    put_le64(to + 16, point->beat);
}

static struct point point_take(struct cursor *cursor)
{
    struct point point;
    point.start = cursor_le64(cursor);
    point.position = cursor_le64(cursor);
    point.beat = cursor_le64(cursor);
    return point;
}

static void sighting_append(struct buf *to, const struct sighting *sighting)
{
    buf_append_le64(to, sighting->id);
    point_put(buf_extend(to, POINT_SIZE), &sighting->point);
    buf_append_le64(to, (uint64_t)sighting->time);
}

void lineage_encode(const struct lineage *lineage, struct buf *ret)
{
    buf_append_u8(ret, NOTE_VERSION);
    buf_append_u8(ret, (uint8_t)lineage->retirement);
    buf_append_u8(ret, (uint8_t)lineage->start_count);
    if (lineage->retirement) {
        buf_append_le64(ret, lineage->retired_by);
        buf_append_le64(ret, (uint64_t)lineage->retired_time);
    }
    buf_append_le64(ret, lineage->base);
    for (size_t i = 0; i < lineage->start_count; i++) {
        buf_append_le64(ret, lineage->starts[i].start);
        buf_append_le64(ret, lineage->starts[i].position);
    }
    /* Version 0.2 can read this form, so the folder stays retired after a downgrade. */
    if (lineage->has_newer_saves)
        sighting_append(ret, &(struct sighting){.id = RAFT_NOBODY});
    for (size_t i = 0; i < lineage->sighting_count && !lineage->has_newer_saves; i++)
        sighting_append(ret, &lineage->sightings[i]);
}

bool lineage_decode(struct bytes note, struct lineage *ret)
{
    if (note.size < 3 || note.data[0] != NOTE_VERSION || note.data[1] >= RETIRED_COUNT ||
        note.data[2] > LINEAGE_STARTS)
        return false;
    struct cursor cursor = cursor_of(bytes_skip(note, 3));
    *ret = (struct lineage){.retirement = note.data[1], .start_count = note.data[2]};
    if (ret->retirement) {
        ret->retired_by = cursor_le64(&cursor);
        ret->retired_time = (int64_t)cursor_le64(&cursor);
    }
    ret->base = cursor_le64(&cursor);
    for (size_t i = 0; i < ret->start_count; i++) {
        ret->starts[i].start = cursor_le64(&cursor);
        ret->starts[i].position = cursor_le64(&cursor);
    }
    while (cursor.rest.size && !cursor.failed && ret->sighting_count < RAFT_MEMBERS_MAX) {
        struct sighting *sighting = &ret->sightings[ret->sighting_count++];
        sighting->id = cursor_le64(&cursor);
        sighting->point = point_take(&cursor);
        sighting->time = (int64_t)cursor_le64(&cursor);
    }
    ret->has_newer_saves = ret->retirement == RETIRED_RECOVERED && ret->sighting_count == 1 &&
                           ret->sightings[0].id == RAFT_NOBODY;
    ret->sighting_count -= ret->has_newer_saves;
    return !cursor.failed && !cursor.rest.size;
}

struct bytes lineage_report_encode(const struct lineage_report *report,
                                   uint8_t room[LINEAGE_REPORT_SIZE_MAX])
{
    room[0] = (uint8_t)((report->is_confirmed ? FLAG_CONFIRMED : 0) |
                        (report->is_at_home ? FLAG_AT_HOME : 0) |
                        (report->recovery.is_known ? FLAG_RECOVERY : 0) |
                        (report->is_response ? FLAG_RESPONSE : 0) |
                        (report->has_leader ? FLAG_LEADER : 0) |
                        (report->has_newer_saves ? FLAG_NEWER_SAVES : 0));
    room[1] = (uint8_t)report->retirement;
    put_le64(room + 2, report->voters);
    point_put(room + 10, &report->own);
    point_put(room + 34, &report->seen);
    put_le64(room + 58, (uint64_t)report->seen_time);
    put_le64(room + 66, (uint64_t)report->recovery.revision);
    put_le64(room + 74, (uint64_t)report->recovery.time);
    return bytes_of(room,
                    report->recovery.is_known ? LINEAGE_REPORT_SIZE_MAX : LINEAGE_REPORT_SIZE);
}

struct lineage_report lineage_report_decode(struct bytes from)
{
    if (from.size < LINEAGE_REPORT_SIZE || from.data[1] >= RETIRED_COUNT)
        return (struct lineage_report){0};
    struct cursor cursor = cursor_of(bytes_skip(from, 2));
    struct lineage_report report = {.is_confirmed = from.data[0] & FLAG_CONFIRMED,
                                    .is_at_home = from.data[0] & FLAG_AT_HOME,
                                    .is_response = from.data[0] & FLAG_RESPONSE,
                                    .has_leader = from.data[0] & FLAG_LEADER,
                                    .has_newer_saves = from.data[0] & FLAG_NEWER_SAVES,
                                    .retirement = from.data[1]};
    report.voters = cursor_le64(&cursor);
    report.own = point_take(&cursor);
    report.seen = point_take(&cursor);
    report.seen_time = (int64_t)cursor_le64(&cursor);
    if (from.data[0] & FLAG_RECOVERY) {
        report.recovery.revision = (int64_t)cursor_le64(&cursor);
        report.recovery.time = (int64_t)cursor_le64(&cursor);
        report.recovery.is_known = !cursor.failed && report.recovery.revision >= 0;
    }
    return report;
}
