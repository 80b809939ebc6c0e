/* mvcc/watch against a history: whatever is put, deleted, renamed and compacted, and however watches come,
 * pause and go, each is told what the states of the store differ in, from where it stands: in order, each
 * event once, none left out, a revision never in two calls, and the same again for the same seed.
 *
 * The history is taken from ranges of the store at each revision, which know nothing of watches.
 * SEED=n runs one seed. */
#include "tests/unit/mvcc/watch_fixture.h"

#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "tests/helpers/chance.h"

#define STEPS 500
#define LISTENERS 20
#define BATCH_MAX 90

struct state_key {
    struct bytes key, value;
    kv_rev mod_revision, create_revision;
};

struct happened {
    struct state_key item;
    bool is_delete, has_previous;
    struct bytes previous;
};

struct world {
    struct rand rand;
    uint64_t seed;
    struct watched watched;
    raft_index index;
    struct arena arena;                 /* everything that is remembered */
    struct state_key *now;              /* live keys, in order */
    size_t now_count;
    struct happened *history;
    size_t history_count, history_capacity;
    kv_rev noted;                       /* the history goes up to here */
    kv_rev read_floor;                  /* when a reading last ran, or before that was told */
    bool is_reading;
    uint64_t digest;
    size_t events, ends, compacted;
    struct subject *subjects[LISTENERS];
};

struct subject {
    struct kv_watch watch;
    struct world *world;
    size_t number;
    kv_rev place;                       /* told below */
    bool is_created, is_paused, is_doomed, is_stopped, has_caught_up;
    bool asked;
};

/* ---- the history ---- */

static struct state_key *read_state(struct world *world, kv_rev revision, size_t *ret_count)
{
    static const char *const intervals[][2] = {{" ", NULL}, {".concordfs/", ".concordfs0"}};
    struct kv_range_result found[2];
    struct err err = {0};
    kv_rev newest;
    for (int i = 0; i < 2; i++) {
        struct kv_range range = {.key = bytes_of_text(intervals[i][0]), .revision = revision};
        range.range_end = intervals[i][1] ? bytes_of_text(intervals[i][1]) : B("\0");
        assert_ok(store_range(world->watched.store, &range, &world->arena, &found[i], &newest, &err));
    }
    *ret_count = found[0].count + found[1].count;
    struct state_key *state = ARENA_NEW_ARRAY(&world->arena, struct state_key, *ret_count + 1);
    size_t count = 0;
    for (int i = 1; i >= 0; i--)        /* '.' is before '/' */
        for (size_t k = 0; k < found[i].count; k++)
            state[count++] = (struct state_key){found[i].items[k].key, found[i].items[k].value,
                                                found[i].items[k].mod_revision,
                                                found[i].items[k].create_revision};
    return state;
}

static void history_add(struct world *world, const struct state_key *item,
                        const struct state_key *previous, kv_rev revision)
{
    if (world->history_count == world->history_capacity) {
        world->history_capacity = world->history_capacity ? 2 * world->history_capacity : 256;
        world->history =
            mem_xrealloc(world->history, world->history_capacity * sizeof *world->history);
    }
    struct happened *one = &world->history[world->history_count++];
    *one = (struct happened){.is_delete = !item, .has_previous = previous != NULL};
    one->item = item ? *item : (struct state_key){.key = previous->key, .mod_revision = revision};
    if (previous)
        one->previous = previous->value;
}

static void history_note(struct world *world, kv_rev revision)
{
    size_t count, i = 0, k = 0;
    struct state_key *state = read_state(world, revision, &count);
    while (i < world->now_count || k < count) {
        const struct state_key *old = i < world->now_count ? &world->now[i] : NULL;
        const struct state_key *new = k < count ? &state[k] : NULL;
        int order = !old ? 1 : !new ? -1 : bytes_compare(old->key, new->key);
        if (order < 0)
            history_add(world, NULL, old, revision);
        else if (order > 0)
            history_add(world, new, NULL, revision);
        else if (new->mod_revision == revision)
            history_add(world, new, old, revision);
        i += order <= 0;
        k += order >= 0;
    }
    world->now = state;
    world->now_count = count;
}

static void history_follow(struct world *world)
{
    while (world->noted < store_revision(world->watched.store))
        history_note(world, ++world->noted);
}

/* ---- what a watch must be told ---- */

static bool wants(const struct kv_watch *watch, const struct happened *one)
{
    struct bytes key = one->item.key, end = watch->range_end;
    struct bytes prefix = BYTES_LITERAL(KV_SYSTEM_PREFIX);
    bool is_open = end.size == 1 && end.data[0] == 0;
    if (one->is_delete ? watch->no_delete : watch->no_put)
        return false;
    if (bytes_starts_with(key, prefix) && !bytes_starts_with(watch->key, prefix))
        return false;
    if (end.size == 0)
        return bytes_equal(key, watch->key);
    return bytes_compare(key, watch->key) >= 0 && (is_open || bytes_compare(key, end) < 0);
}

static size_t first_at(const struct world *world, kv_rev revision)
{
    size_t low = 0, high = world->history_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (world->history[middle].item.mod_revision < revision)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void assert_nothing_missed(const struct subject *subject, kv_rev upto)
{
    const struct world *world = subject->world;
    for (size_t i = first_at(world, subject->place);
         i < world->history_count && world->history[i].item.mod_revision <= upto; i++)
        assert_false(wants(&subject->watch, &world->history[i]));
}

static void check_previous(const struct world *world, const struct kv_watch *watch,
                           const struct kv_event *event, const struct happened *one)
{
    kv_rev before = event->item.mod_revision - 1;
    kv_rev floor = store_compact_revision(world->watched.store);
    bool wanted = watch->want_previous && one->has_previous;
    if (event->has_previous) {
        assert_true(wanted && before >= world->read_floor);
        assert_bytes_equal(event->previous.key, one->item.key);
        assert_bytes_equal(event->previous.value, one->previous);
    } else {
        assert_true(!wanted || before < floor);
    }
}

static void check_event(const struct world *world, const struct kv_watch *watch,
                        const struct kv_event *event, const struct happened *one)
{
    assert_int_equal(event->item.mod_revision, one->item.mod_revision);
    assert_bytes_equal(event->item.key, one->item.key);
    assert_int_equal(event->kind, one->is_delete ? KV_EVENT_DELETE : KV_EVENT_PUT);
    assert_bytes_equal(event->item.value, one->item.value);
    assert_int_equal(event->item.create_revision, one->item.create_revision);
    check_previous(world, watch, event, one);
}

/* Events of one revision come in the order of their writing; the history has them by key. */
static int by_key(const void *left, const void *right)
{
    const struct kv_item *a = &(*(const struct kv_event *const *)left)->item;
    const struct kv_item *b = &(*(const struct kv_event *const *)right)->item;
    if (a->mod_revision != b->mod_revision)
        return a->mod_revision < b->mod_revision ? -1 : 1;
    return bytes_compare(a->key, b->key);
}

/* A txn that made a key and removed it may tell of that: a delete of what was not there before. */
static bool is_made_and_removed(const struct kv_event *event, const struct happened *next)
{
    bool is_next = next && event->item.mod_revision == next->item.mod_revision &&
                   bytes_equal(event->item.key, next->item.key);
    return event->kind == KV_EVENT_DELETE && !event->has_previous && !is_next;
}

/* ---- watches ---- */

static void mix(struct subject *subject, uint64_t a, uint64_t b)
{
    struct world *world = subject->world;
    world->digest = hash_u64(world->digest ^ hash_u64(subject->number ^ hash_u64(a ^ hash_u64(b))));
}

static void meddle(struct world *world);

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    struct subject *subject = container_of(watch, struct subject, watch);
    assert_false(subject->is_created || subject->is_stopped);
    subject->is_created = true;
    subject->place = watch->start_revision ? watch->start_revision : revision + 1;
    mix(subject, 1, (uint64_t)revision);
}

static void on_events(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                      kv_rev revision)
{
    struct subject *subject = container_of(watch, struct subject, watch);
    struct world *world = subject->world;
    assert_true(subject->is_created && !subject->is_paused && !subject->is_doomed);
    assert_false(subject->is_stopped);
    assert_true(count > 0 && revision <= store_revision(world->watched.store));
    for (size_t i = 1; i < count; i++)
        assert_true(events[i - 1]->item.mod_revision <= events[i]->item.mod_revision);
    const struct kv_event **sorted = mem_xalloc(count * sizeof *sorted);
    memcpy(sorted, events, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, by_key);
    size_t told = 0, at = first_at(world, subject->place);
    for (; at < world->history_count && world->history[at].item.mod_revision <= revision; at++) {
        if (!wants(watch, &world->history[at]))
            continue;
        while (told < count && is_made_and_removed(sorted[told], &world->history[at]))
            told++;
        assert_true(told < count);
        check_event(world, watch, sorted[told++], &world->history[at]);
    }
    while (told < count && is_made_and_removed(sorted[told], NULL))
        told++;
    assert_int_equal(told, count);
    assert_true(sorted[0]->item.mod_revision >= subject->place);
    free(sorted);
    subject->place = revision + 1;
    world->events += count;
    mix(subject, count, (uint64_t)revision);
    meddle(world);
}

static void on_progress(struct kv_watch *watch, kv_rev revision)
{
    struct subject *subject = container_of(watch, struct subject, watch);
    assert_true(subject->is_created && !subject->is_paused && subject->asked);
    assert_true(revision <= store_revision(subject->world->watched.store));
    assert_nothing_missed(subject, revision);
    subject->asked = false;
    if (subject->place <= revision)
        subject->place = revision + 1;
    mix(subject, 2, (uint64_t)revision);
}

static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compacted)
{
    struct subject *subject = container_of(watch, struct subject, watch);
    struct world *world = subject->world;
    if (code == ERR_COMPACTED) {
        assert_true(subject->is_doomed || !subject->has_caught_up);
        assert_true(compacted > watch->start_revision && compacted > subject->place);
        world->compacted++;
    } else {
        assert_true(code == ERR_CLOSING || (code == ERR_CANCELED && subject->is_stopped));
    }
    mix(subject, 3, code);
    world->ends++;
    world->subjects[subject->number] = NULL;
    free(subject);
}

static kv_rev draw_start(struct world *world, bool *ret_doomed)
{
    struct rand *rand = &world->rand;
    kv_rev floor = store_compact_revision(world->watched.store);
    kv_rev newest = store_revision(world->watched.store);
    kv_rev start = 0;
    switch (rand_below(rand, 6)) {
    case 0:
        start = newest + 1 + (kv_rev)rand_below(rand, 8);
        break;
    case 1:
        start = floor ? floor : 1;
        break;
    case 2:
        start = floor > 1 ? 1 + (kv_rev)rand_below(rand, (uint64_t)floor) : 1;
        break;
    case 3:
    case 4:
        start = newest - (kv_rev)rand_below(rand, (uint64_t)(newest - floor) + 1);
        break;
    default:
        break;
    }
    *ret_doomed = start && start < floor;
    return start;
}

static void watch_one(struct world *world, size_t number)
{
    static const struct {
        struct bytes key, range_end;
    } patterns[] = {
        {B("/a"), {NULL, 0}}, {B("/b"), {NULL, 0}}, {B("/d/x"), {NULL, 0}}, {B("/"), B("0")},
        {B("/d/"), B("/d0")}, {B("/w/"), B("/w0")}, {B("!"), B("\0")}, {B("/b"), B("/d")},
        {B(".concordfs/meta/"), B(".concordfs/meta0")}, {B(".concordfs/"), B("\0")},
    };
    struct subject *subject = mem_xzalloc(sizeof *subject);
    size_t pattern = rand_below(&world->rand, ARRAY_COUNT(patterns));
    subject->world = world;
    subject->number = number;
    subject->watch = (struct kv_watch){
        .key = patterns[pattern].key, .range_end = patterns[pattern].range_end,
        .want_previous = rand_chance(&world->rand, 1, 2),
        .no_put = rand_chance(&world->rand, 1, 6), .no_delete = rand_chance(&world->rand, 1, 6),
        .privileged = true, .created = on_created, .events = on_events,
        .progress = on_progress, .ended = on_ended,
    };
    subject->watch.start_revision = draw_start(world, &subject->is_doomed);
    world->subjects[number] = subject;
    watch_hub_watch(world->watched.hub, &world->watched.kv, &subject->watch);
}

static void meddle_with(struct world *world, size_t number)
{
    struct subject *subject = world->subjects[number];
    struct watch_hub *hub = world->watched.hub;
    if (!subject) {
        watch_one(world, number);
        return;
    }
    switch (rand_below(&world->rand, 5)) {
    case 0:
        if (subject->is_doomed)
            return;                     /* its end is on its way, and may be told as either */
        subject->is_stopped = true;
        watch_hub_unwatch(hub, &subject->watch);
        break;
    case 1:
        subject->is_paused = true;
        subject->has_caught_up = false;
        watch_hub_pause(hub, &subject->watch);
        break;
    case 2:
    case 3:
        subject->is_paused = false;
        watch_hub_resume(hub, &subject->watch);
        break;
    default:
        subject->asked = true;
        watch_hub_progress(hub, &subject->watch);
        break;
    }
}

static void meddle(struct world *world)
{
    if (rand_chance(&world->rand, 1, 8))
        meddle_with(world, rand_below(&world->rand, LISTENERS));
}

/* ---- entries ---- */

static struct bytes draw_key(struct world *world)
{
    static const struct bytes keys[] = {B("/a"), B("/b"), B("/c"), B("/d/x"), B("/d/y"),
                                        B("/d/e/z"), B("/b\0"), B("/w/00"), B("/v/01"),
                                        B(".concordfs/meta//a"), B(".concordfs/meta//d/x")};
    return keys[rand_below(&world->rand, ARRAY_COUNT(keys))];
}

static struct bytes draw_value(struct world *world)
{
    static const size_t sizes[] = {0, 3, 40, VALUE_INLINE_MAX, VALUE_INLINE_MAX + 1, 3000};
    size_t size = sizes[rand_below(&world->rand, ARRAY_COUNT(sizes))];
    uint8_t *place = arena_alloc(&world->arena, size + 1);
    memset(place, (int)rand_below(&world->rand, 256), size);
    return bytes_of(place, size);
}

static struct kv_op draw_op(struct world *world)
{
    static const struct bytes folders[] = {B("/d"), B("/w"), B("/v"), B("/a"), B("/b")};
    struct rand *rand = &world->rand;
    struct bytes key = draw_key(world);
    switch (rand_below(rand, 8)) {
    case 0:
        return (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = key}};
    case 1:
        return (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = B("/b"), .range_end = B("/d/y")}};
    case 2:
        return (struct kv_op){
            .kind = KV_OP_RENAME,
            .rename = {.from = folders[rand_below(rand, ARRAY_COUNT(folders))],
                       .to = folders[rand_below(rand, ARRAY_COUNT(folders))],
                       .replace = rand_chance(rand, 1, 2)}};
    default:
        return (struct kv_op){.kind = KV_OP_PUT, .put = {.key = key, .value = draw_value(world)}};
    }
}

/* One txn becomes one entry of the batch that is open; one that is refused changes nothing. */
static void apply(struct world *world, const struct kv_op *ops, size_t count)
{
    struct entry_request request = {.kind = ENTRY_TXN,
                                    .privileged = true,
                                    .txn = {.success = ops, .success_count = count}};
    struct entry entry = {.term = 1, .index = ++world->index,
                          .payload = entry_request_encode(&request)};
    struct store_result result;
    entry_stamp_set(entry.payload, (kv_time)entry.index * 1000);
    assert_ok(store_apply(world->watched.store, &entry, false, &result, NULL));
    blob_unref(entry.payload);
    arena_release(&result.arena);
}

static void apply_some(struct world *world)
{
    struct kv_op ops[3];
    size_t count = 1 + rand_below(&world->rand, ARRAY_COUNT(ops));
    for (size_t i = 0; i < count; i++)
        ops[i] = draw_op(world);
    apply(world, ops, count);
}

/* Enough keys that a rename is more than the loop reads. */
static void apply_many(struct world *world)
{
    struct kv_op ops[40];
    char keys[40][8];
    for (size_t i = 0; i < ARRAY_COUNT(ops); i++) {
        snprintf(keys[i], sizeof keys[i], "/w/%02zu", i);
        ops[i] = (struct kv_op){.kind = KV_OP_PUT, .put = {.key = bytes_of_text(keys[i]),
                                                           .value = draw_value(world)}};
    }
    apply(world, ops, ARRAY_COUNT(ops));
}

static void commit(struct world *world)
{
    size_t count = rand_chance(&world->rand, 1, 20) ? 1 + rand_below(&world->rand, BATCH_MAX)
                                                    : 1 + rand_below(&world->rand, 4);
    store_begin(world->watched.store);
    if (rand_chance(&world->rand, 1, 15))
        apply_many(world);
    for (size_t i = 0; i < count; i++)
        apply_some(world);
    assert_ok(store_commit(world->watched.store, NULL));
    history_follow(world);
    for (size_t i = 0; i < LISTENERS; i++)
        if (world->subjects[i])
            world->subjects[i]->has_caught_up = false;
}

static void tell(struct world *world)
{
    kv_rev floor = store_compact_revision(world->watched.store);
    if (!world->is_reading)
        world->read_floor = floor;
    watched_committed(&world->watched);
}

static void compact(struct world *world)
{
    struct store *store = world->watched.store;
    kv_rev floor = store_compact_revision(store), newest = store_revision(store);
    if (newest - floor < 2)
        return;
    kv_rev revision = floor + 1 + (kv_rev)rand_below(&world->rand, (uint64_t)(newest - floor));
    struct store_result result;
    struct entry_request request = {.kind = ENTRY_COMPACT, .compact.revision = revision};
    assert_ok(fixture_apply(store, &request, &result, NULL));
    world->index++;
    if (rand_chance(&world->rand, 3, 4))
        tell(world);
    bool done = false;
    uint64_t bytes;
    while (!done)
        assert_ok(store_compact_step(store, &done, &revision, &bytes, NULL));
}

/* ---- turns ---- */

static enum watch_work turn(struct world *world)
{
    enum watch_work work = WATCH_IDLE;
    if (!world->is_reading)
        world->read_floor = store_compact_revision(world->watched.store);
    assert_ok(watch_hub_turn(world->watched.hub, rand_chance(&world->rand, 3, 4), &work, NULL));
    watch_hub_validate(world->watched.hub);
    if (work == WATCH_READ) {
        world->is_reading = true;
        world->read_floor = store_compact_revision(world->watched.store);
        watch_hub_read(world->watched.hub);
    }
    return work;
}

static void read_done(struct world *world)
{
    world->is_reading = false;
    assert_ok(watch_hub_read_done(world->watched.hub, NULL));
    watch_hub_validate(world->watched.hub);
}

/* Everyone who may hear has heard everything. */
static void catch_up(struct world *world)
{
    tell(world);
    for (enum watch_work work = WATCH_AGAIN; work != WATCH_IDLE || world->is_reading;) {
        if (world->is_reading)
            read_done(world);
        work = turn(world);
    }
    for (size_t i = 0; i < LISTENERS; i++) {
        struct subject *subject = world->subjects[i];
        if (!subject)
            continue;
        assert_true(subject->is_created && !subject->is_doomed);
        if (subject->is_paused)
            continue;
        assert_nothing_missed(subject, store_revision(world->watched.store));
        assert_false(subject->asked);
        subject->has_caught_up = true;
        if (subject->place <= store_revision(world->watched.store))
            subject->place = store_revision(world->watched.store) + 1;
    }
}

static void reset(struct world *world)
{
    if (world->is_reading)
        read_done(world);
    commit(world);
    watch_hub_reset(world->watched.hub, world->watched.store);
    watch_hub_validate(world->watched.hub);
}

static void step(struct world *world)
{
    switch (rand_below(&world->rand, 12)) {
    case 0:
        compact(world);
        break;
    case 1:
    case 2:
        meddle_with(world, rand_below(&world->rand, LISTENERS));
        break;
    case 3:
        if (world->is_reading)
            read_done(world);
        break;
    case 4:
        catch_up(world);
        break;
    case 5:
        if (rand_chance(&world->rand, 1, 6))
            reset(world);
        break;
    case 6:
    case 7:
        turn(world);
        break;
    default:
        commit(world);
        if (rand_chance(&world->rand, 15, 16))
            tell(world);                /* else the hub finds a gap later */
        break;
    }
}

static uint64_t run(uint64_t seed, bool is_told)
{
    struct world *world = mem_xzalloc(sizeof *world);
    world->seed = seed;
    rand_init(&world->rand, seed);
    watched_init(&world->watched);
    world->noted = store_revision(world->watched.store);
    world->index = store_applied(world->watched.store);
    for (int i = 0; i < STEPS; i++)
        step(world);
    catch_up(world);
    watch_hub_close(world->watched.hub);
    watch_hub_end(world->watched.hub);
    for (size_t i = 0; i < LISTENERS; i++)
        assert_null(world->subjects[i]);
    if (is_told)
        print_message("seed %" PRIu64 ": %zu changes, %zu events, %zu ends, %zu of them compacted\n",
                      seed, world->history_count, world->events, world->ends, world->compacted);
    assert_true(world->events > 0 && world->compacted > 0);
    uint64_t digest = world->digest;
    watched_release(&world->watched);
    arena_release(&world->arena);
    free(world->history);
    free(world);
    return digest;
}

static void every_change_is_told_once_and_in_order(void **state)
{
    const char *one = getenv("SEED");
    (void)state;
    for (uint64_t i = 1; i <= 6; i++) {
        uint64_t seed = one ? strtoull(one, NULL, 10) : i < 6 ? i : rand_system_seed();
        print_message("SEED=%" PRIu64 "\n", seed);      /* a failure is above its end */
        uint64_t digest = run(seed, true);
        if (i == 1)
            assert_int_equal(run(seed, false), digest);
        if (one)
            break;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_change_is_told_once_and_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
