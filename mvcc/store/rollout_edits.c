#include "mvcc/store/rollout_edits.h"

#include "proto/base/wire.h"
#include "proto/job.h"
#include "proto/rollout.h"

enum { FIELD_LAST = 1, FIELD_OTHERS, FIELD_COMMAND, FIELD_ROLLBACK, FIELD_TIME, FIELD_NOTE };

/* Returns only the fields by which job_continues compares two notes. */
static struct note job_fields_of(const struct note *note)
{
    const struct author *author = &note->author;
    return (struct note){.host = note->host,
                         .author = {.has_uid = author->has_uid,
                                    .has_login_uid = author->has_login_uid,
                                    .uid = author->uid,
                                    .login_uid = author->login_uid,
                                    .session = author->session},
                         .api_user = note->api_user,
                         .publisher_id = note->publisher_id,
                         .action = note->action};
}

void rollout_edits_add(struct rollout_edits *edits, kv_rev revision, kv_time time,
                       const struct note *note)
{
    /* A restore by the leader is a rollback, which is no edit. */
    if (note->action == HISTORY_RESTORE && rollout_is_author(&note->author)) {
        edits->last_rollback = revision;
        return;
    }
    if (!job_continues(&edits->note, note, time > edits->time ? time - edits->time : 0))
        edits->last_of_others = edits->last;
    if (note->action)
        edits->last_command = revision;
    edits->last = revision;
    edits->time = time;
    edits->note = job_fields_of(note);
}

void rollout_edits_encode(const struct rollout_edits *edits, struct buf *ret)
{
    struct buf note = {0};
    note_encode(&edits->note, &note);
    wire_put_some_u64(ret, FIELD_LAST, (uint64_t)edits->last);
    wire_put_some_u64(ret, FIELD_OTHERS, (uint64_t)edits->last_of_others);
    wire_put_some_u64(ret, FIELD_COMMAND, (uint64_t)edits->last_command);
    wire_put_some_u64(ret, FIELD_ROLLBACK, (uint64_t)edits->last_rollback);
    wire_put_some_u64(ret, FIELD_TIME, (uint64_t)edits->time);
    wire_put_some_bytes(ret, FIELD_NOTE, buf_bytes(&note));
    buf_release(&note);
}

static int64_t find_number(struct bytes from, uint32_t field)
{
    uint64_t number = wire_find_u64(from, field);
    return number <= INT64_MAX ? (int64_t)number : 0;
}

struct rollout_edits rollout_edits_decode(struct bytes from)
{
    struct arena renames = {0};
    struct note note;
    struct rollout_edits edits = {.last = find_number(from, FIELD_LAST),
                                  .last_of_others = find_number(from, FIELD_OTHERS),
                                  .last_command = find_number(from, FIELD_COMMAND),
                                  .last_rollback = find_number(from, FIELD_ROLLBACK),
                                  .time = find_number(from, FIELD_TIME)};
    if (note_decode(wire_find_bytes(from, FIELD_NOTE), &renames, &note))
        edits.note = job_fields_of(&note);
    arena_release(&renames);
    return edits;
}
