/* The stream from the feeder: queues its messages, decides whether they may continue or replace the
 * copy, and applies them.
 *
 * mirror_receive only queues a message. intake_turn passes its items to take(), which applies
 * changes to the current copy, and builds a seed beside it. It stops while a job runs, before a
 * revision that lies in a gap (cluster/fleet/gaps.h), and before the end of a revision while the mirror is
 * held. The end of a stream drops the queue and raises intake.number, by which callers notice it.
 *
 * The label of a copy stores these fields of its feed_source (proto/feed.h), among others:
 *
 *   - returned_to: the copy is a return. It has the confirmed files of that earlier revision, under
 *     a higher revision that was reserved for this.
 *   - is_pinned: the copy was read from a pin, or is a return. In both cases its keys have other
 *     revisions than in the cluster, so changes cannot continue it. Only a seed can follow.
 *   - returned_from: a jump can follow too, which replaces all keys that have other revisions.
 *   - is_guarded: the keys that etcd's clients have put are private, which changes the modes that
 *     their files show. It is unrelated to the guard of a publish.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/mirror/mirror_internal.h"
#include "mvcc/mirror/differences.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "cluster/fleet/gaps.h"
#include "proto/level.h"
#include "proto/meta.h"

#define QUEUE_BYTES_MAX ((size_t)MIB)
#define GAP_BYTES_MAX ((size_t)32 * MIB) /* of the queue, while it waits for the end of a gap */
#define SCRUB_RETRY_NS (120 * NS_PER_S)
#define SPACE_MARGIN ((uint64_t)3 * MIB) /* for the buffers that LevelDB writes twice */

struct message {
    struct list link;
    size_t size;
    uint8_t bytes[];
};

static void note_unsaved_change(struct mirror *mirror)
{
    if (!mirror->has_unsaved_change)
        mirror->unsaved_ns = mirror_now(mirror);
    mirror->has_unsaved_change = true;
}

static struct message *first_message(const struct intake *intake)
{
    return container_of(intake->messages.next, struct message, link);
}

static void drop_message(struct intake *intake)
{
    struct message *message = container_of(list_pop_front(&intake->messages), struct message, link);
    intake->bytes -= message->size;
    intake->offset = 0;
    free(message);
}

void intake_release(struct intake *intake)
{
    while (!list_is_empty(&intake->messages))
        drop_message(intake);
    buf_release(&intake->prefix);
    gaps_free(intake->gaps);
    intake->gaps = NULL;
}

static void end_stream(struct mirror *mirror)
{
    struct intake *intake = &mirror->intake;
    if (intake->is_confirmed)
        intake->ended_ns = mirror_now(mirror);
    intake_release(intake);
    intake->feeder = NULL;
    intake->number++;
    intake->has_source = intake->is_confirmed = intake->awaits_barrier = intake->was_full = false;
    mirror_abandon(mirror);
    mirror_wake(mirror);
}

void intake_fail(struct mirror *mirror, const struct err *why)
{
    struct mirror_feeder *feeder = mirror->intake.feeder;
    end_stream(mirror);
    /* If the seed after a scrub has failed, the old copy is continued for a while. So a host
     * without space for two copies still gets changes. */
    if (mirror->is_scrubbed)
        mirror->scrub_retry_ns = mirror_now(mirror) + SCRUB_RETRY_NS;
    mirror->is_scrubbed = false;
    mirror_set_problem(mirror, why);
    /* A fault is a problem that no reconnect resolves. A new stream may well succeed after a
     * malformed one (INVALID), or after one that the mirror has ended itself (CANCELED). */
    if (why->code != ERR_INVALID && why->code != ERR_CANCELED)
        mirror->fault = *why;
    if (feeder)
        feeder->failed(feeder, why);
}

/* ---- the source ---- */

static enum err_code take_source(struct intake *intake, const struct feed_source *source,
                                 struct err *err)
{
    bool is_same = source->cluster_id == intake->source.cluster_id &&
                   bytes_equal(source->prefix, buf_bytes(&intake->prefix));
    if (!source->cluster_id || !feed_prefix_is_valid(source->prefix) ||
        (intake->has_source && !is_same))
        return err_set(err, ERR_INVALID, "the source sent an invalid identification");
    buf_assign(&intake->prefix, source->prefix);
    intake->source = *source;
    intake->source.prefix = buf_bytes(&intake->prefix);
    /* intake->source goes into the label of a new copy. These three describe the cluster at present
     * and must not be stored, so they are kept beside it. */
    intake->source.rollout = intake->source.scrubbed = intake->source.erasure = 0;
    intake->rollout = source->rollout;
    intake->scrubbed = source->scrubbed;
    /* Below this level, a member may erase without saying where. */
    bool may_be_anywhere =
        source->level < LEVEL_HISTORY_SPACE && source->scrubbed > source->erasure;
    intake->erasure = may_be_anywhere ? source->scrubbed : source->erasure;
    intake->has_source = true;
    return ERR_OK;
}

static enum err_code refuse_older(struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "the source is another cluster, or is older than the copy; the copy stays until "
                   "\"concordfs host adopt\"");
}

static enum err_code refuse_prefix(struct bytes stored, struct bytes offered, struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "the copy is of \"%.*s\", but the source offers \"%.*s\": to change the prefix, "
                   "stop the client, and start it with a new data folder",
                   (int)stored.size, (const char *)stored.data, (int)offered.size,
                   (const char *)offered.data);
}

/* Returns the label of copy with what the stream says now. */
static struct copy_label updated_label(const struct intake *intake, const struct copy *copy)
{
    struct copy_label label = *copy_label(copy);
    label.source.is_guarded = intake->source.is_guarded;
    label.source.level = intake->source.level;
    if (label.source.adopted < intake->source.adopted)
        label.source.adopted = intake->source.adopted;
    return label;
}

/* Checks that the stream may continue the current copy, and stores what has changed in its source
 * before any key that depends on it. */
static enum err_code continue_copy(struct mirror *mirror, enum feed_kind kind, struct err *err)
{
    const struct intake *intake = &mirror->intake;
    if (intake->needs_seed)
        return err_set(err, ERR_INVALID, "the source sent changes before a full copy");
    struct feed_source stored = copy_label(mirror->current)->source;
    struct copy_label label = updated_label(intake, mirror->current);
    /* Only a gate announces a return in its SOURCE. If this copy has those files already, no seed
     * or jump follows, and the new label alone makes the copy a return. */
    if (intake->source.returned_to && kind == FEED_PROGRESS) {
        label.source.is_pinned = true;
        label.source.returned_to = intake->source.returned_to;
        label.source.returned_from = intake->source.returned_from;
    }
    if (!bytes_equal(stored.prefix, intake->source.prefix))
        return refuse_prefix(stored.prefix, intake->source.prefix, err);
    if (stored.cluster_id != intake->source.cluster_id)
        return refuse_older(err);
    if (stored.is_guarded == label.source.is_guarded && stored.adopted == label.source.adopted &&
        stored.level == label.source.level && stored.returned_to == label.source.returned_to)
        return ERR_OK;
    note_unsaved_change(mirror);
    enum err_code code = copy_relabel(mirror->current, &label, err);
    /* Modes change with is_guarded although no key does, so the mount must drop its caches. */
    if (!code && stored.is_guarded != label.source.is_guarded)
        serving_tell_reset(mirror);
    return code;
}

/* ---- gaps ---- */

/* Returns true if the record of key marks the value of that revision as unfinished. */
static bool is_marked(struct store *store, struct bytes key, kv_rev revision)
{
    struct buf record_key = {0};
    meta_key(&record_key, key);
    struct kv_request request = {.kind = KV_RANGE, .range = {.key = buf_bytes(&record_key)}};
    const struct kv_range_result *found = &request.result.range;
    bool has_mark =
        store_read(store, &request, 0) == ERR_OK && found->count &&
        meta_unfinished_value(found->items[0].value, found->items[0].mod_revision) == revision;
    kv_request_release(&request);
    buf_release(&record_key);
    return has_mark;
}

static struct gaps_name look_at_copy(void *context, struct bytes key)
{
    const struct mirror *mirror = context;
    struct kv_request request = {.kind = KV_RANGE, .range = {.key = key, .sizes_only = true}};
    const struct kv_range_result *found = &request.result.range;
    struct gaps_name name = {.file = GAPS_NONEMPTY}; /* if it is unknown */
    if (mirror->current && store_read(copy_store(mirror->current), &request, 0) == ERR_OK) {
        name.file = !found->count ? GAPS_ABSENT : found->items[0].size ? GAPS_NONEMPTY : GAPS_EMPTY;
        name.is_unfinished = found->count && is_marked(copy_store(mirror->current), key,
                                                       found->items[0].mod_revision);
    }
    kv_request_release(&request);
    return name;
}

/* A source without marks of unfinished files does not show where a gap ends. */
static void find_gaps(struct mirror *mirror, struct bytes message)
{
    struct intake *intake = &mirror->intake;
    int64_t now_ms = mirror_now(mirror) / NS_PER_MS;
    struct feed_item item;
    for (struct cursor items = cursor_of(message); feed_item_next(&items, &item);) {
        if (intake->gaps)
            gaps_take(intake->gaps, &item, now_ms);
        else if (item.kind == FEED_SOURCE && item.source.level >= LEVEL_SAFEGUARDS)
            intake->gaps = gaps_new(look_at_copy, mirror);
    }
}

static struct gaps_bounds get_bounds(const struct mirror *mirror)
{
    if (!mirror->intake.gaps)
        return (struct gaps_bounds){.limit = GAPS_NO_LIMIT, .due_ms = INT64_MAX};
    return gaps_get_bounds(mirror->intake.gaps, mirror_now(mirror) / NS_PER_MS);
}

/* ---- items ---- */

/* Refuses a large file before it fills the disk: its pieces would stay in a broken copy, and leave
 * no space for the next one. */
static enum err_code check_space(struct mirror *mirror, const struct feed_item *item,
                                 struct err *err)
{
    struct mirror_slots *slots = mirror->options.slots;
    if (item->kind != FEED_PIECE || item->remaining <= PIECE_SIZE ||
        slots->free_bytes(slots) >= item->remaining + SPACE_MARGIN)
        return ERR_OK;
    return err_set(err, ERR_NO_SPACE, "the disk has no space for a file that needs %" PRIu64 " MiB",
                   (item->remaining + SPACE_MARGIN) / MIB + 1);
}

/* Returns true if old is a return, and seed has other files under the same revision. That happens
 * if a change is confirmed although this host has returned from it. seed is then either no return,
 * or a return to newer files: confirmed, the cluster's last confirmed revision, is above the one
 * whose files old has. */
static bool contradicts_return(const struct copy_label *old, const struct copy_label *seed,
                               kv_rev confirmed)
{
    return old->source.returned_to && old->point.revision == seed->point.revision &&
           (!seed->source.returned_to || old->source.returned_to < confirmed);
}

/* Begins a new copy. It may replace the current one if it continues its history: it is of the same
 * cluster, and not older. Anything else needs an adoption, in the source or by mirror_adopt. */
static enum err_code take_seed(struct mirror *mirror, const struct feed_item *item, struct err *err)
{
    struct intake *intake = &mirror->intake;
    struct feed_point point = item->point;
    struct copy_label label = {.generation = 1,
                               .source = intake->source,
                               .point = point,
                               .seeded = point.revision,
                               .undone.unknown_through = point.revision,
                               .reserved = item->trial.reserved,
                               .confirmed = clock_wall_ns(mirror->options.clock)};
    bool continues_history = false;
    /* A member sends these two in the SEED item, and not in its SOURCE. */
    label.source.is_pinned |= item->source.is_pinned;
    if (item->source.returned_to)
        label.source.returned_to = item->source.returned_to;
    if (point.revision < 1)
        return err_set(err, ERR_INVALID, "the source sent a full copy without a revision");
    const struct copy_label *old = mirror->current ? copy_label(mirror->current) : NULL;
    if (old && !bytes_equal(old->source.prefix, intake->source.prefix))
        return refuse_prefix(old->source.prefix, intake->source.prefix, err);
    label.generation += old ? old->generation : 0;
    if (old && !mirror->adopts_next) {
        bool is_adopted = intake->source.adopted > old->source.adopted;
        label.source.adopted = updated_label(intake, mirror->current).source.adopted;
        continues_history = !is_adopted && old->source.cluster_id == intake->source.cluster_id &&
                            point.revision >= old->point.revision;
        if (!is_adopted && !continues_history && !MUTANT(MIRROR_TAKES_ANY_CLUSTER))
            return refuse_older(err);
        continues_history &= !contradicts_return(old, &label, item->trial.confirmed);
    }
    intake->needs_seed = true;
    intake->seed_bytes = 0;
    mirror_begin_seed(mirror, &label, continues_history);
    if (continues_history)
        trial_note_item(mirror, item);
    return ERR_OK;
}

static enum err_code take_seed_item(struct mirror *mirror, const struct feed_item *item,
                                    struct err *err)
{
    struct copy_label label = updated_label(&mirror->intake, mirror->seed);
    bool is_end = item->kind == FEED_END;
    mirror->intake.seed_bytes += item->value.size;
    /* A key whose revision differs between the seed and the copy reveals another history. That test
     * is skipped if either is pinned, because its revisions differ in the same history too. A gate
     * may only have a guess for a folder: a member has no revision of one that is deleted later. */
    bool is_guess = mirror->trial.is_gated && item->kind == FEED_FOLDER;
    if (mirror->seed_continues_history && !is_guess && !label.source.is_pinned &&
        !copy_label(mirror->current)->source.is_pinned &&
        differences_contradict(mirror->current, item, label.point.revision))
        return refuse_older(err);
    enum err_code code =
        is_end ? copy_relabel(mirror->seed, &label, err) : check_space(mirror, item, err);
    if (!code)
        code = copy_apply(mirror->seed, item, err);
    if (code)
        return err_wrap(err, code, "cannot store a new copy");
    if (is_end)
        mirror_end_seed(mirror);
    return ERR_OK;
}

/* A copy that was seeded before the last scrub may still have erased data. Once it has reached the
 * revision of the scrub, this ends the stream, and the next one requests a seed. */
static void follow_scrub(struct mirror *mirror)
{
    const struct copy_label *label = copy_label(mirror->current);
    struct mirror_feeder *feeder = mirror->intake.feeder;
    kv_rev scrubbed = mirror->intake.scrubbed;
    struct err why;
    if (label->seeded >= scrubbed || label->point.revision < scrubbed ||
        mirror_now(mirror) < mirror->scrub_retry_ns)
        return;
    mirror->is_scrubbed = true;
    end_stream(mirror);
    err_set(&why, scrubbed > mirror->followed_scrub ? ERR_COMPACTED : ERR_CANCELED,
            "the cluster was scrubbed, so the copy is fetched again");
    mirror->followed_scrub = scrubbed;
    feeder->failed(feeder, &why);
}

static enum err_code take_progress(struct mirror *mirror, const struct feed_item *item,
                                   struct err *err)
{
    struct intake *intake = &mirror->intake;
    struct copy_label label = *copy_label(mirror->current);
    if (copy_is_in_revision(mirror->current) || item->point.revision < label.point.revision ||
        item->barrier > intake->barrier_sent)
        return err_set(err, ERR_INVALID, "the source sent an unexpected progress message");
    mirror->has_unsaved_label |= item->trial.reserved != label.reserved;
    if (item->point.revision > label.point.revision || item->trial.reserved != label.reserved) {
        if (item->point.revision > label.point.revision)
            label.point = item->point;
        label.reserved = item->trial.reserved;
        enum err_code code = copy_relabel(mirror->current, &label, err);
        if (code)
            return code;
        serving_tell_changes(mirror);
    }
    if (!mirror->has_unsaved_change)
        mirror->durable_through = label.point.revision;
    if (item->barrier > intake->barrier_passed)
        intake->barrier_passed = item->barrier;
    intake->test = item->test;
    intake->awaits_barrier &= item->barrier != intake->barrier_sent;
    intake->is_confirmed = mirror->has_unsaved_progress = true;
    mirror->confirmed = clock_wall_ns(mirror->options.clock);
    mirror->problem = mirror->fault = (struct err){0};
    trial_note_item(mirror, item);
    follow_scrub(mirror);
    return ERR_OK;
}

static enum err_code take_change(struct mirror *mirror, const struct feed_item *item,
                                 struct err *err)
{
    const struct copy_label *label = copy_label(mirror->current);
    kv_rev since = label->point.revision;
    bool is_jump = copy_is_in_jump(mirror->current);
    if (copy_needs_seed(mirror->current) || (label->source.is_pinned && !is_jump && !item->is_jump))
        return err_set(err, ERR_INVALID,
                       "the source sent changes for a copy that was read from a pin");
    if (item->kind == FEED_END)
        copy_set_time(mirror->current, clock_wall_ns(mirror->options.clock));
    enum err_code code = check_space(mirror, item, err);
    if (!code)
        code = copy_apply(mirror->current, item, err);
    if (!code && item->kind == FEED_BEGIN)
        trial_note_item(mirror, item);
    if (code || item->kind != FEED_END)
        return code;
    /* A jump counts twice, so that the gate does not take it for a single revision. */
    mirror->change_count += is_jump ? 2 : 1;
    note_unsaved_change(mirror);
    if (label->source.returned_to)
        mirror_log_return(mirror);
    if (is_jump)
        serving_tell_jump(mirror, since);
    else
        serving_tell_changes(mirror);
    return ERR_OK;
}

static enum err_code take(struct mirror *mirror, const struct feed_item *item, struct err *err)
{
    if (item->kind == FEED_SOURCE)
        return take_source(&mirror->intake, &item->source, err);
    if (!mirror->intake.has_source)
        return err_set(err, ERR_INVALID, "the source sent data before it identified itself");
    if (item->kind == FEED_SEED)
        return take_seed(mirror, item, err);
    if (mirror->seed)
        return take_seed_item(mirror, item, err);
    enum err_code code = continue_copy(mirror, item->kind, err);
    if (!code)
        code = item->kind == FEED_PROGRESS ? take_progress(mirror, item, err)
                                           : take_change(mirror, item, err);
    /* INVALID and CONFLICT reject what the source has sent, so a later stream can continue the
     * copy. Any other error means that the copy could not be written, and a seed must replace
     * it. */
    if (code && code != ERR_INVALID && code != ERR_CONFLICT)
        mirror_break(mirror, err);
    return code;
}

/* A revision that spans messages may have begun before its gap was known. */
static bool is_held_back(const struct mirror *mirror, const struct feed_item *item, kv_rev limit)
{
    bool is_end = item->kind == FEED_END && !mirror->seed;
    bool is_in_gap = (is_end || item->kind == FEED_BEGIN) && mirror->intake.begun > limit;
    return is_in_gap || (is_end && mirror->is_held);
}

/* Applies the first message, but no revision above limit. Returns true if the next may follow. */
static bool take_message(struct mirror *mirror, kv_rev limit)
{
    struct intake *intake = &mirror->intake;
    uint64_t number = intake->number;
    struct err err = {0};
    struct feed_item item;
    enum err_code code = ERR_OK;
    const struct message *message = first_message(intake);
    struct cursor items =
        cursor_of(bytes_skip(bytes_of(message->bytes, message->size), intake->offset));
    bool must_wait = false;
    while (!code && !must_wait && number == intake->number && mirror->job_kind == JOB_NONE) {
        struct cursor before = items;
        if (!feed_item_next(&items, &item))
            break;
        if (item.kind == FEED_BEGIN)
            intake->begun = item.point.revision;
        must_wait = is_held_back(mirror, &item, limit);
        if (must_wait)
            items = before;
        else
            code = take(mirror, &item, &err);
    }
    if (number != intake->number)
        return false;
    if (!code && items.failed)
        code = err_set(&err, ERR_INVALID, "the source sent a malformed message");
    if (code) {
        intake_fail(mirror, &err);
        return false;
    }
    intake->offset = message->size - items.rest.size;
    if (items.rest.size == 0)
        drop_message(intake);
    return !list_is_empty(&intake->messages) && !must_wait;
}

/* Returns true if the copy may be in a gap whose end is in the queue. */
static bool is_crossing_gap(const struct mirror *mirror, const struct gaps_bounds *bounds)
{
    return mirror->job_kind == JOB_NONE && mirror->current && !mirror->seed &&
           copy_label(mirror->current)->point.revision < bounds->last_end;
}

int64_t intake_turn(struct mirror *mirror)
{
    struct intake *intake = &mirror->intake;
    if (list_is_empty(&intake->messages))
        return INT64_MAX;
    if (intake->bytes >= GAP_BYTES_MAX && intake->begun > get_bounds(mirror).limit)
        gaps_forget(intake->gaps);
    const struct gaps_bounds bounds = get_bounds(mirror);
    bool has_more = take_message(mirror, bounds.limit);
    while (has_more && is_crossing_gap(mirror, &bounds))
        has_more = take_message(mirror, bounds.limit);
    if (has_more)
        mirror_wake(mirror);
    if (intake->was_full && mirror_wants_input(mirror)) {
        intake->was_full = false;
        intake->feeder->drained(intake->feeder);
    }
    return bounds.due_ms == INT64_MAX ? INT64_MAX : bounds.due_ms * NS_PER_MS;
}

void intake_request_barrier(struct mirror *mirror)
{
    struct intake *intake = &mirror->intake;
    if (!intake->feeder || intake->awaits_barrier)
        return;
    intake->awaits_barrier = true;
    intake->feeder->request_barrier(intake->feeder, ++intake->barrier_sent);
}

/* ---- the feeder's calls ---- */

struct feed_position mirror_connect(struct mirror *mirror, struct mirror_feeder *feeder)
{
    struct feed_position position = {0};
    end_stream(mirror);
    mirror->intake.feeder = mirror->is_stopping ? NULL : feeder;
    if (mirror->current && !mirror->adopts_next) {
        const struct copy_label *label = copy_label(mirror->current);
        /* A return is pinned too, but requests no seed. The source sees from returned_to whether
         * its files are still the right ones. */
        bool is_from_pin = label->source.is_pinned && !label->source.returned_to;
        position = (struct feed_position){.cluster_id = label->source.cluster_id,
                                          .point = label->point,
                                          .adopted = label->source.adopted,
                                          .wants_seed = mirror->is_broken || mirror->is_scrubbed ||
                                                        is_from_pin,
                                          .returned_to = label->source.returned_to,
                                          .returned_from = label->source.returned_from};
    }
    mirror->intake.needs_seed = !position.cluster_id || position.wants_seed;
    return position;
}

void mirror_receive(struct mirror *mirror, struct bytes message)
{
    struct intake *intake = &mirror->intake;
    if (!intake->feeder || message.size == 0)
        return;
    struct message *copy = mem_xalloc(sizeof *copy + message.size);
    copy->size = message.size;
    memcpy(copy->bytes, message.data, message.size);
    list_push_back(&intake->messages, &copy->link);
    intake->bytes += message.size;
    trial_note_message(mirror);
    if (mirror->options.avoids_gaps)
        find_gaps(mirror, message);
    intake->awaits_gap = get_bounds(mirror).limit != GAPS_NO_LIMIT;
    intake->was_full |= !mirror_wants_input(mirror);
    mirror_wake(mirror);
}

bool mirror_wants_input(const struct mirror *mirror)
{
    return mirror->intake.bytes < (mirror->intake.awaits_gap ? GAP_BYTES_MAX : QUEUE_BYTES_MAX);
}

void mirror_disconnect(struct mirror *mirror, const char *why)
{
    struct err problem;
    end_stream(mirror);
    if (!why)
        return;
    err_set(&problem, ERR_IO, "%s", why);
    if (mirror->problem.code) /* an outage is logged once; its text changes with the address */
        mirror->problem = problem;
    else
        mirror_set_problem(mirror, &problem);
}
