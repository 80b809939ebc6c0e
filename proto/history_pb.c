/* The encodings of history.h. */
#include "proto/base/wire.h"
#include "proto/history.h"
#include "proto/message_pb.h"
#include "proto/schema/history.pb-c.h"

/* ---- changes ---- */

void history_change_encode(const struct history_change *change, struct buf *ret)
{
    History__Change message = HISTORY__CHANGE__INIT;
    message.action = change->action;
    message.scope_kind = change->scope.kind;
    message.key = message_field(change->scope.key);
    message.revision = change->revision;
    message.name = message_field(change->name);
    message.may_be_empty = change->may_be_empty;
    message.unchanged_since = change->unchanged_since;
    message.note_message = message_field(change->message);
    message.edits = message_field(change->edits);
    message.are_edits_staged = change->are_edits_staged;
    message.has_new_times = change->has_new_times;
    message.guard = message_field(change->guard);
    message.continues_guard = change->continues_guard;
    message.ends_guard = change->ends_guard;
    message.undone = message_field(change->undone);
    message.skips_leases = change->skips_leases;
    message_append(&message.base, ret);
}

/* Like the rest of a log entry, a change is decoded without copying. */
bool history_change_decode(struct bytes from, struct history_change *ret)
{
    enum { ACTION = 1, SCOPE_KIND, KEY, REVISION, NAME, MAY_BE_EMPTY };
    enum { UNCHANGED_SINCE = MAY_BE_EMPTY + 1, MESSAGE, EDITS, ARE_EDITS_STAGED, HAS_NEW_TIMES };
    enum { GUARD = HAS_NEW_TIMES + 1, CONTINUES_GUARD, ENDS_GUARD, UNDONE, SKIPS_LEASES };
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct history_change){0};
    while (wire_next(&cursor, &field)) {
        if (field.number == ACTION)
            ret->action = wire_below(&cursor, &field, HISTORY_ERASE);
        else if (field.number == SCOPE_KIND)
            ret->scope.kind = wire_below(&cursor, &field, HISTORY_EVERYTHING);
        else if (field.number == KEY)
            ret->scope.key = wire_bytes(&cursor, &field);
        else if (field.number == REVISION)
            ret->revision = wire_i64(&cursor, &field);
        else if (field.number == NAME)
            ret->name = wire_bytes(&cursor, &field);
        else if (field.number == MAY_BE_EMPTY)
            ret->may_be_empty = wire_bool(&cursor, &field);
        else if (field.number == UNCHANGED_SINCE)
            ret->unchanged_since = wire_i64(&cursor, &field);
        else if (field.number == MESSAGE)
            ret->message = wire_bytes(&cursor, &field);
        else if (field.number == EDITS)
            ret->edits = wire_bytes(&cursor, &field);
        else if (field.number == ARE_EDITS_STAGED)
            ret->are_edits_staged = wire_bool(&cursor, &field);
        else if (field.number == HAS_NEW_TIMES)
            ret->has_new_times = wire_bool(&cursor, &field);
        else if (field.number == GUARD)
            ret->guard = wire_bytes(&cursor, &field);
        else if (field.number == CONTINUES_GUARD)
            ret->continues_guard = wire_bool(&cursor, &field);
        else if (field.number == ENDS_GUARD)
            ret->ends_guard = wire_bool(&cursor, &field);
        else if (field.number == UNDONE)
            ret->undone = wire_bytes(&cursor, &field);
        else if (field.number == SKIPS_LEASES)
            ret->skips_leases = wire_bool(&cursor, &field);
        else
            cursor.failed = true;
    }
    return !cursor.failed;
}

/* ---- queries ---- */

static History__Scope *scope_build(const struct history_scope *scope, struct arena *arena)
{
    History__Scope *message = ARENA_NEW(arena, History__Scope);
    history__scope__init(message);
    message->kind = scope->kind;
    message->key = message_field(scope->key);
    return message;
}

static struct history_scope scope_of(const History__Scope *message)
{
    if (!message)
        return (struct history_scope){0};
    return (struct history_scope){message->kind, message_bytes(message->key)};
}

void history_query_encode(const struct history_query *query, struct buf *ret)
{
    struct arena arena = {0};
    History__Query message = HISTORY__QUERY__INIT;
    message.kind = query->kind;
    message.scope = scope_build(&query->scope, &arena);
    message.serializable = query->serializable;
    message.revision = query->revision;
    message.other = query->other;
    message.limit = query->limit;
    message.after = message_field(query->after);
    message.has_after = query->has_after;
    message.may_be_empty = query->may_be_empty;
    message.want_obstacles = query->want_obstacles;
    message.undone = message_field(query->undone);
    message.edits = message_field(query->edits);
    message.want_notes = query->want_notes;
    message.tested_traits = query->tested_traits;
    message.name = message_field(query->name);
    message.times = (int64_t *)query->times;
    message.n_times = query->time_count;
    message.revisions = (int64_t *)query->revisions;
    message.n_revisions = query->revision_count;
    message.must_be_final = query->must_be_final;
    message.want_published_moves = query->want_published_moves;
    message.text = message_field(query->text);
    message.bookmark = message_field(query->bookmark);
    message.versions = message_field(query->versions);
    message_append(&message.base, ret);
    arena_release(&arena);
}

bool history_query_decode(struct bytes from, struct arena *arena, struct history_query *ret)
{
    const History__Query *message =
        message_unpack_request(&history__query__descriptor, from, arena);
    if (!message)
        return false;
    *ret = (struct history_query){
        .kind = message->kind,
        .scope = scope_of(message->scope),
        .serializable = message->serializable,
        .revision = message->revision,
        .other = message->other,
        .limit = message->limit,
        .after = message_bytes(message->after),
        .has_after = message->has_after,
        .may_be_empty = message->may_be_empty,
        .want_obstacles = message->want_obstacles,
        .undone = message_bytes(message->undone),
        .edits = message_bytes(message->edits),
        .want_notes = message->want_notes,
        .tested_traits = message->tested_traits,
        .name = message_bytes(message->name),
        .times = message->times,
        .time_count = message->n_times,
        .revisions = message->revisions,
        .revision_count = message->n_revisions,
        .must_be_final = message->must_be_final,
        .want_published_moves = message->want_published_moves,
        .text = message_bytes(message->text),
        .bookmark = message_bytes(message->bookmark),
        .versions = message_bytes(message->versions),
    };
    return true;
}

/* ---- results ---- */

static History__Point *point_build(const struct history_point *point, struct arena *arena)
{
    History__Point *message = ARENA_NEW(arena, History__Point);
    history__point__init(message);
    message->revision = point->revision;
    message->time = point->time;
    message->is_final = point->is_final;
    message->note = message_field(point->note);
    message->absent_traits = point->absent_traits;
    return message;
}

static History__Prior *prior_build(const struct history_prior *prior, struct arena *arena)
{
    History__Prior *message = ARENA_NEW(arena, History__Prior);
    history__prior__init(message);
    message->revision = prior->revision;
    message->key = message_field(prior->key);
    message->change = prior->change.revision ? point_build(&prior->change, arena) : NULL;
    message->create_revision = prior->create_revision;
    message->create_time = prior->create_time;
    return message;
}

static History__State *state_build(const struct history_state *state, struct arena *arena)
{
    if (!state->exists)
        return NULL;
    struct buf meta = {0};
    History__State *message = ARENA_NEW(arena, History__State);
    history__state__init(message);
    meta_encode(&state->meta, &meta);
    message->meta = message_field(arena_copy(arena, buf_bytes(&meta)));
    message->size = state->size;
    message->has_lease = state->has_lease;
    message->is_erased = state->is_erased;
    message->erased_at = state->erased_at;
    buf_release(&meta);
    return message;
}

static History__Difference *difference_build(const struct history_difference *difference,
                                             struct arena *arena)
{
    History__Difference *message = ARENA_NEW(arena, History__Difference);
    history__difference__init(message);
    message->key = message_field(difference->key);
    message->is_directory = difference->is_directory;
    message->aspects = difference->aspects;
    message->first = difference->first;
    message->last = difference->last;
    message->obstacle = difference->obstacle;
    message->from = message_field(difference->from);
    message->is_exchange = difference->is_exchange;
    message->before = state_build(&difference->before, arena);
    message->after = state_build(&difference->after, arena);
    return message;
}

static History__Pin *pin_build(const struct history_pin *pin, struct arena *arena)
{
    History__Pin *message = ARENA_NEW(arena, History__Pin);
    history__pin__init(message);
    message->scope = scope_build(&pin->scope, arena);
    message->name = message_field(pin->name);
    message->revision = pin->revision;
    message->source = pin->source;
    message->time = pin->time;
    message->created = pin->created;
    return message;
}

void history_result_encode(const struct history_result *result, struct buf *ret)
{
    struct arena arena = {0};
    History__Result message = HISTORY__RESULT__INIT;
    message.floor = result->floor;
    message.newest = result->newest;
    message.floor_time = result->floor_time;
    message.next = result->next;
    message.more = result->more;
    message.erasure = message_field(result->erasure);
    message.points = ARENA_NEW_ARRAY(&arena, History__Point *, result->count);
    message.differences = ARENA_NEW_ARRAY(&arena, History__Difference *, result->count);
    message.pins = ARENA_NEW_ARRAY(&arena, History__Pin *, result->count);
    for (size_t i = 0; i < result->count; i++) {
        if (result->points)
            message.points[message.n_points++] = point_build(&result->points[i], &arena);
        else if (result->pins)
            message.pins[message.n_pins++] = pin_build(&result->pins[i], &arena);
        else
            message.differences[message.n_differences++] =
                difference_build(&result->differences[i], &arena);
    }
    message.priors = ARENA_NEW_ARRAY(&arena, History__Prior *, result->prior_count);
    for (size_t i = 0; i < result->prior_count; i++)
        message.priors[message.n_priors++] = prior_build(&result->priors[i], &arena);
    message.answers = ARENA_NEW_ARRAY(&arena, ProtobufCBinaryData, result->answer_count);
    for (size_t i = 0; i < result->answer_count; i++)
        message.answers[message.n_answers++] = message_field(result->answers[i]);
    message_append(&message.base, ret);
    arena_release(&arena);
}

static struct history_point point_of(const History__Point *message)
{
    if (!message)
        return (struct history_point){0};
    return (struct history_point){message->revision, message->time, message->is_final,
                                  message_bytes(message->note), message->absent_traits};
}

static struct history_prior prior_of(const History__Prior *message)
{
    return (struct history_prior){.revision = message->revision,
                                  .key = message_bytes(message->key),
                                  .change = point_of(message->change),
                                  .create_revision = message->create_revision,
                                  .create_time = message->create_time};
}

static bool state_decode(const History__State *message, struct arena *arena,
                         struct history_state *ret)
{
    if (!message)
        return true;
    ret->exists = true;
    ret->size = message->size;
    ret->has_lease = message->has_lease;
    ret->is_erased = message->is_erased;
    ret->erased_at = message->erased_at;
    return meta_decode(message_bytes(message->meta), arena, &ret->meta) == ERR_OK;
}

static bool difference_decode(const History__Difference *message, struct arena *arena,
                              struct history_difference *ret)
{
    ret->key = message_bytes(message->key);
    ret->is_directory = message->is_directory;
    ret->aspects = message->aspects;
    ret->first = message->first;
    ret->last = message->last;
    ret->obstacle = message->obstacle;
    ret->from = message_bytes(message->from);
    ret->is_exchange = message->is_exchange;
    return state_decode(message->before, arena, &ret->before) &&
           state_decode(message->after, arena, &ret->after);
}

static struct history_pin pin_of(const History__Pin *message)
{
    return (struct history_pin){.scope = scope_of(message->scope),
                                .name = message_bytes(message->name),
                                .revision = message->revision,
                                .source = message->source,
                                .time = message->time,
                                .created = message->created};
}

bool history_result_decode(struct bytes from, struct arena *arena, struct history_result *ret)
{
    const History__Result *message = message_unpack(&history__result__descriptor, from, arena);
    /* A result has only one of the three arrays. */
    if (!message || !!message->n_points + !!message->n_differences + !!message->n_pins > 1)
        return false;
    size_t count = message->n_points + message->n_differences + message->n_pins;
    *ret = (struct history_result){.floor = message->floor,
                                   .newest = message->newest,
                                   .floor_time = message->floor_time,
                                   .count = count,
                                   .next = message->next,
                                   .erasure = message_bytes(message->erasure),
                                   .more = message->more};
    if (message->n_points)
        ret->points = ARENA_NEW_ARRAY(arena, struct history_point, count);
    if (message->n_pins)
        ret->pins = ARENA_NEW_ARRAY(arena, struct history_pin, count);
    if (message->n_differences)
        ret->differences = ARENA_NEW_ARRAY(arena, struct history_difference, count);
    if (message->n_priors)
        ret->priors = ARENA_NEW_ARRAY(arena, struct history_prior, message->n_priors);
    if (message->n_answers)
        ret->answers = ARENA_NEW_ARRAY(arena, struct bytes, message->n_answers);
    for (size_t i = 0; i < message->n_answers; i++)
        ret->answers[ret->answer_count++] = message_bytes(message->answers[i]);
    for (size_t i = 0; i < message->n_points; i++)
        ret->points[i] = point_of(message->points[i]);
    for (size_t i = 0; i < message->n_priors; i++)
        ret->priors[ret->prior_count++] = prior_of(message->priors[i]);
    for (size_t i = 0; i < message->n_pins; i++)
        ret->pins[i] = pin_of(message->pins[i]);
    for (size_t i = 0; i < message->n_differences; i++)
        if (!difference_decode(message->differences[i], arena, &ret->differences[i]))
            return false;
    return true;
}
