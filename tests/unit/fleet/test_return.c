/* Returns to the confirmed files, with real feeds and a real mirror. The tests play the leader, by
 * writing the records of a rollout into the store of member.
 *
 * A host is "on trial" while it shows unconfirmed files. It keeps the confirmed ones in a second
 * copy, the fallback. Without a member, it returns to them by itself after FIRST_S, or after
 * LATER_S if a new connection has succeeded since its reload. */
#include "proto/level.h"
#include "tests/test.h"

#include "cluster/mirror/mirror_internal.h"
#include "proto/meta.h"
#include "proto/pieces.h"
#include "proto/rollout.h"
#include "tests/sim/door/sim_worker.h"
#include "tests/sim/mirror/host.h"

#define FOLDER "/app/"
#define FIRST_S (MIRROR_TRIAL_FIRST_MS / 1000)
#define LATER_S (MIRROR_TRIAL_LATER_MS / 1000)

static struct sim_clock clock_of_test;
static struct rand choices;
static struct source source = {.rand = &choices};
static struct kv_direct member;
static struct feeds *feeds;
static struct host host; /* for its disks and its worker */
static struct rollout_record record;
static int seeds;            /* that the member has sent since the set-up */
static bool forgets_returns; /* the copy does not tell from where it has returned, as one of 1.2 */

/* ---- the host ---- */

static bool is_ready(struct feed_subscriber *subscriber)
{
    return subscriber == &host.subscriber;
}

static void deliver(struct feed_subscriber *subscriber, struct blob *message)
{
    struct feed_item item;
    (void)subscriber;
    for (struct cursor items = cursor_of(blob_bytes(message)); feed_item_next(&items, &item);)
        seeds += item.kind == FEED_SEED;
    mirror_receive(host.mirror, blob_bytes(message));
}

static void ignore_wake(void *context)
{
    (void)context;
}

static void step(int64_t ms)
{
    sim_clock_advance(&clock_of_test, ms * NS_PER_MS);
    feeds_turn(feeds, clock_monotonic_ns(&clock_of_test.door) / NS_PER_MS);
    kv_direct_turn(&member);
    host_advance_job(&host);
    mirror_turn(host.mirror);
}

static void run(int seconds)
{
    for (int i = 0; i < 10 * seconds; i++)
        step(100);
}

static void cut_off(void)
{
    feeds_unsubscribe(feeds, &host.subscriber);
    mirror_disconnect(host.mirror, NULL);
}

static void subscribe(void)
{
    cut_off();
    struct feed_position position = mirror_connect(host.mirror, &host.feeder);
    if (forgets_returns)
        position.returned_from = (struct feed_point){0};
    feeds_subscribe(feeds, &host.subscriber, BYTES_LITERAL(FOLDER), &position);
}

static void reconnect(void)
{
    subscribe();
    run(5);
}

static void lose_power(void)
{
    cut_off();
    host_crash(&host);
    host_open_mirror(&host);
}

static struct mirror_state state_of_host(void)
{
    struct mirror_state state;
    mirror_state_get(host.mirror, &state);
    return state;
}

static bool has_fallback(void)
{
    return host.disks[MIRROR_SLOT_FALLBACK] || host.disks[MIRROR_SLOT_SCRUBBED_FALLBACK];
}

/* Returns the modification time. value is NULL for a file that must not exist. */
static kv_time expect_file(const char *key, const char *value)
{
    struct kv_request request = {.kind = KV_RANGE,
                                 .range = {.key = bytes_of_text(key), .want_times = true}};
    const struct kv_range_result *found = &request.result.range;
    assert_int_equal(store_read(copy_store(host.mirror->current), &request, 0), ERR_OK);
    assert_int_equal(found->count, value != NULL);
    if (value)
        assert_bytes_equal(found->items[0].value, bytes_of_text(value));
    kv_time time = value ? found->items[0].mod_time : 0;
    kv_request_release(&request);
    return time;
}

/* Reports the result of --on-change. Returns true if the mirror then wants a new connection. */
static bool report_reload(enum hook_outcome outcome)
{
    kv_rev shown = state_of_host().revision;
    return mirror_note_report(host.mirror,
                              &(struct host_report){.revision = shown,
                                                    .through = shown,
                                                    .hook = {.outcome = outcome, .last = shown}});
}

/* ---- the leader ---- */

static void store_record(void)
{
    struct buf value = {0}, hosts = {0}, admitted = {0};
    rollout_record_encode(&record, &value);
    if (record.state == ROLLOUT_RUNNING)
        rollout_admitted_append(host.subscriber.host, ROLLOUT_ADMITTED, &hosts);
    rollout_admitted_encode(
        &(struct rollout_admitted){.target = record.target, .hosts = buf_bytes(&hosts)}, &admitted);
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT,
         .put = {.key = BYTES_LITERAL(ROLLOUT_RECORD_PREFIX FOLDER), .value = buf_bytes(&value)}},
        {.kind = KV_OP_PUT,
         .put = {.key = BYTES_LITERAL(ROLLOUT_ADMITTED_PREFIX FOLDER),
                 .value = buf_bytes(&admitted)}}};
    assert_true(kv_direct_other_txn(&member, &(struct kv_txn){.success = ops, .success_count = 2}));
    buf_release(&value);
    buf_release(&hosts);
    buf_release(&admitted);
}

/* Writes value to conf, and admits the host to an attempt with it. */
static void try_change(const char *value)
{
    record.base = record.base ? record.base : store_revision(member.store);
    record.first = record.target = kv_direct_other_put(&member, FOLDER "conf", value);
    record.state = ROLLOUT_RUNNING;
    store_record();
    run(5);
    expect_file(FOLDER "conf", value);
    assert_int_equal(state_of_host().revision, record.target);
}

static void end_attempt(bool is_confirmed)
{
    if (is_confirmed) {
        record.confirmed = record.target;
        record.base = 0;
    } else {
        record.returned = rollout_reserved_revision(&record);
    }
    record.state = ROLLOUT_IDLE;
    record.first = record.target = 0;
    store_record();
}

/* ---- tests; each begins with a host on trial ---- */

/* Modification times: of a file that the change leaves alone, and of conf before and with it. */
static kv_time kept_time, good_time, bad_time;

static int set_up(void **state)
{
    (void)state;
    sim_clock_init(&clock_of_test);
    rand_init(&choices, rand_system_seed());
    kv_direct_init(&member);
    feeds = feeds_new(&member.kv, ignore_wake, NULL);
    host_init(&host, &source, 0, &clock_of_test.door);
    host.subscriber.is_ready = is_ready;
    host.subscriber.send = deliver;
    host_open_mirror(&host);
    kv_direct_other_put(&member, FOLDER "kept", "kept");
    kv_direct_other_put(&member, FOLDER "removed", "removed");
    kv_rev confirmed = kv_direct_other_put(&member, FOLDER "conf", "good");
    record = (struct rollout_record){
        .policy = {.steps = {{ROLLOUT_STEP_PERCENT, 100, ""}}, .step_count = 1},
        .confirmed = confirmed,
        .base = confirmed};
    reconnect();
    assert_false(has_fallback());
    kept_time = expect_file(FOLDER "kept", "kept");
    good_time = expect_file(FOLDER "conf", "good");
    kv_direct_other_delete(&member, FOLDER "removed");
    kv_direct_other_put(&member, FOLDER "added", "added");
    try_change("bad");
    bad_time = expect_file(FOLDER "conf", "bad");
    seeds = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cut_off();
    feeds_stop(feeds);
    run(1);
    feeds_free(feeds);
    host_release(&host);
    kv_direct_release(&member);
    forgets_returns = false;
    return 0;
}

static void expect_return(kv_rev revision)
{
    kv_time time = expect_file(FOLDER "conf", "good");
    assert_true(time != good_time && time != bad_time);
    assert_int_equal(expect_file(FOLDER "kept", "kept"), kept_time);
    expect_file(FOLDER "removed", "removed");
    expect_file(FOLDER "added", NULL);
    assert_int_equal(state_of_host().durable, revision);
    assert_int_equal(state_of_host().source.returned_to, record.base);
    assert_int_equal(state_of_host().durable_return, record.base);
    assert_false(has_fallback());
}

/* Expects the host to return by itself after so many seconds, give or take three. */
static void expect_return_after(int seconds)
{
    run(seconds - 3);
    assert_true(state_of_host().is_on_trial);
    run(6);
    expect_return(rollout_reserved_revision(&record));
}

static void a_member_sends_the_return_and_then_a_correction(void **state)
{
    (void)state;
    end_attempt(false);
    run(5);
    expect_return(record.returned);
    uint64_t change_count = host.mirror->change_count;
    reconnect();
    assert_int_equal(host.mirror->change_count, change_count);
    assert_true(state_of_host().is_connected);
    try_change("corrected");
    expect_file(FOLDER "added", "added"); /* from before the return */
    end_attempt(true);
    run(5);
    assert_false(state_of_host().source.is_pinned);
    assert_false(has_fallback());
}

static bool has_page(const struct feed_query *feed)
{
    struct kv_request request = {.kind = KV_HISTORY_QUERY,
                                 .privileged = true,
                                 .query =
                                     &(struct history_query){.kind = HISTORY_FEED, .feed = feed}};
    assert_int_equal(store_read(member.store, &request, 0), ERR_OK);
    bool has_items = request.history->feed->items.size;
    kv_request_release(&request);
    return has_items;
}

static void a_way_back_keeps_a_listed_host_also_on_a_new_member(void **state)
{
    (void)state;
    struct buf value = {0};
    record.way_back.listed = store_revision(member.store);
    record.returned = rollout_reserved_revision(&record);
    record.state = ROLLOUT_UNDOING;
    rollout_record_encode(&record, &value);
    struct kv_op put = {
        .kind = KV_OP_PUT,
        .put = {.key = BYTES_LITERAL(ROLLOUT_RECORD_PREFIX FOLDER), .value = buf_bytes(&value)}};
    assert_true(
        kv_direct_other_txn(&member, &(struct kv_txn){.success = &put, .success_count = 1}));
    buf_release(&value);
    run(5);
    cut_off();
    run(1); /* feeds without a subscriber drop their lists */
    reconnect();
    expect_file(FOLDER "conf", "bad");
    assert_true(state_of_host().is_on_trial);

    /* The list is slower than the first page. */
    struct feed_query query = {.prefix = BYTES_LITERAL(FOLDER),
                               .cursor.point.revision = record.target,
                               .listed = record.way_back.listed - 1};
    assert_false(has_page(&query));
    query.listed++;
    assert_true(has_page(&query));

    store_record(); /* with an empty list */
    run(5);
    expect_return(record.returned);
}

/* Undoes the changes of set_up, and confirms that. */
static void undo_and_expect_seeds(int count)
{
    kv_direct_other_delete(&member, FOLDER "added");
    kv_direct_other_put(&member, FOLDER "removed", "removed");
    record.target = kv_direct_other_put(&member, FOLDER "conf", "undone");
    end_attempt(true);
    run(5);
    expect_file(FOLDER "conf", "undone");
    expect_file(FOLDER "removed", "removed");
    expect_file(FOLDER "added", NULL);
    assert_false(state_of_host().source.is_pinned);
    assert_int_equal(seeds, count);
}

static void a_return_and_the_undo_need_no_seed(void **state)
{
    (void)state;
    end_attempt(false);
    run(5);
    lose_power();
    reconnect();
    undo_and_expect_seeds(0);
}

static void the_undo_after_a_return_without_a_member_needs_no_seed(void **state)
{
    (void)state;
    cut_off();
    expect_return_after(FIRST_S);
    end_attempt(false);
    reconnect();
    undo_and_expect_seeds(0);
}

/* The feed sends each extent by itself, so the copy must give the two an id each. */
static void a_file_in_pieces_can_follow_a_return_without_a_member(void **state)
{
    (void)state;
    enum { LEASE = 1, PIECE = 7 };
    struct buf list = {0};
    uint64_t last_id = 0;
    cut_off();
    expect_return_after(FIRST_S);
    end_attempt(false);
    piece_list_append(&list, &last_id, &(struct piece_extent){PIECE, .offset = 0, .size = 3});
    piece_list_append(&list, &last_id, &(struct piece_extent){PIECE, .offset = 4, .size = 3});
    struct store_result result = {0};
    struct entry_request grant = {.kind = ENTRY_LEASE_GRANT, .lease = {.id = LEASE, .ttl_s = 60}};
    struct kv_op puts[] = {{.kind = KV_OP_PUT,
                            .put = {.key = piece_key(PIECE, &result.arena),
                                    .value = BYTES_LITERAL("one two"),
                                    .lease = LEASE}},
                           {.kind = KV_OP_PUT,
                            .put = {.key = BYTES_LITERAL(FOLDER "large"),
                                    .value = buf_bytes(&list),
                                    .is_list = true}}};
    kv_direct_apply(&member, entry_request_encode(&grant), &result);
    for (size_t i = 0; i < ARRAY_COUNT(puts); i++)
        kv_direct_other_txn(&member, &(struct kv_txn){.success = &puts[i], .success_count = 1});
    reconnect();
    undo_and_expect_seeds(0);
    expect_file(FOLDER "large", "onetwo");
    buf_release(&list);
    arena_release(&result.arena);
}

static void a_return_from_another_history_is_followed_by_a_seed(void **state)
{
    (void)state;
    cut_off();
    expect_return_after(FIRST_S);
    struct copy_label label = *copy_label(host.mirror->current);
    label.source.returned_from.time++;
    assert_int_equal(copy_relabel(host.mirror->current, &label, NULL), ERR_OK);
    end_attempt(false);
    reconnect();
    undo_and_expect_seeds(1);
}

static void a_return_of_unknown_origin_is_followed_by_a_seed(void **state)
{
    (void)state;
    end_attempt(false);
    run(5);
    forgets_returns = true;
    reconnect();
    undo_and_expect_seeds(1);
}

static void a_return_is_not_reported_and_keeps_the_fallback_until_it_is_durable(void **state)
{
    (void)state;
    end_attempt(false);
    while (!state_of_host().source.returned_to)
        step(1);
    for (int i = 0; i < 10; i++)
        mirror_turn(host.mirror);
    assert_int_equal(host.mirror->job_kind, JOB_CHECKPOINT); /* without the usual delay */
    assert_true(state_of_host().has_unsaved_change);
    assert_int_equal(state_of_host().durable_return, 0);
    assert_true(has_fallback());
}

static void a_host_of_an_earlier_attempt_does_not_wait_for_an_undo(void **state)
{
    (void)state;
    cut_off();
    end_attempt(false);
    record.first = record.target = kv_direct_other_put(&member, FOLDER "conf", "worse");
    record.returned = rollout_reserved_revision(&record);
    record.state = ROLLOUT_UNDOING;
    store_record();
    reconnect();
    expect_return(record.returned);
}

static void put_with_mode(const char *value, uint32_t mode)
{
    struct buf meta = {0};
    meta_encode(&(struct meta){.has_mode = true, .mode = mode, .has_mtime = true}, &meta);
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT,
         .put = {.key = BYTES_LITERAL(KV_META_PREFIX FOLDER "key"), .value = buf_bytes(&meta)}},
        {.kind = KV_OP_PUT,
         .put = {.key = BYTES_LITERAL(FOLDER "key"), .value = bytes_of_text(value ? value : "")}}};
    struct kv_txn txn = {.success = ops, .success_count = value ? 2 : 1};
    assert_true(kv_direct_other_txn(&member, &txn));
    buf_release(&meta);
}

/* The record was written together with its file, so it names no revision. */
static void a_record_that_returns_keeps_its_mode_and_time(void **state)
{
    (void)state;
    put_with_mode("secret", 0600);
    record.target = store_revision(member.store);
    end_attempt(true);
    run(5);
    record.base = store_revision(member.store);
    store_record();
    put_with_mode(NULL, 0644);
    try_change("worse");
    end_attempt(false);
    run(5);
    struct kv_request request = {.kind = KV_LOOKUP,
                                 .lookup = kv_lookup_of(BYTES_LITERAL(FOLDER "key"))};
    const struct kv_name *name = &request.name;
    struct meta meta;
    assert_int_equal(store_read(copy_store(host.mirror->current), &request, 0), ERR_OK);
    assert_int_equal(meta_decode(name->meta, &request.arena, &meta), ERR_OK);
    assert_int_equal(meta.mode, 0600);
    assert_int_equal(name->meta_mod_revision, record.returned);
    assert_true(meta_times_count(&meta, name->meta_mod_revision, name->mod_revision));
    kv_request_release(&request);
}

static void a_host_returns_if_no_new_connection_answers_its_reload(void **state)
{
    (void)state;
    assert_false(report_reload(HOOK_FAILED));
    assert_true(report_reload(HOOK_SUCCEEDED));
    run(5);
    lose_power();
    expect_return_after(FIRST_S);
}

static void after_an_answer_it_waits_longer(void **state)
{
    (void)state;
    assert_true(report_reload(HOOK_SUCCEEDED));
    reconnect();
    assert_false(report_reload(HOOK_SUCCEEDED));
    lose_power();
    expect_return_after(LATER_S);
}

static void it_never_returns_to_a_failed_change(void **state)
{
    (void)state;
    end_attempt(false);
    try_change("worse");
    cut_off();
    expect_return_after(FIRST_S);
    end_attempt(false);
    reconnect();
    try_change("worst");
    cut_off();
    run(FIRST_S + 3);
    expect_file(FOLDER "conf", "good");
}

static void it_returns_to_a_change_whose_confirmation_it_has_missed(void **state)
{
    (void)state;
    end_attempt(true);
    try_change("worse");
    cut_off();
    run(FIRST_S + 3);
    /* The change of set_up is now the confirmed one, despite its name. */
    expect_file(FOLDER "conf", "bad");
}

static void it_follows_a_change_that_was_confirmed_without_it(void **state)
{
    (void)state;
    cut_off();
    expect_return_after(FIRST_S);
    reconnect();
    expect_file(FOLDER "conf", "good");
    end_attempt(true);
    run(5);
    lose_power();
    run(LATER_S + 3);
    expect_file(FOLDER "conf", "bad");
}

static void announce_scrub(kv_rev revision)
{
    struct buf message = {0};
    struct feed_item item = {.kind = FEED_SOURCE, .source = state_of_host().source};
    assert_true(has_fallback());
    item.source.scrubbed = revision;
    feed_item_encode(&item, &message);
    mirror_receive(host.mirror, buf_bytes(&message));
    buf_release(&message);
    run(2);
}

static void a_scrub_leaves_the_way_back(void **state)
{
    (void)state;
    announce_scrub(store_revision(member.store));
    lose_power();
    run(FIRST_S + 3);
    expect_file(FOLDER "conf", "good");
}

static void a_scrub_counts_as_an_erasure_in_the_prefix_only_below_level_10(void **state)
{
    (void)state;
    struct feed_item item = {.kind = FEED_SOURCE, .source = state_of_host().source};
    item.source.scrubbed = 2;
    for (unsigned level = LEVEL_ERASURES; level <= LEVEL_HISTORY_SPACE; level++) {
        struct buf message = {0};
        item.source.level = level;
        feed_item_encode(&item, &message);
        mirror_receive(host.mirror, buf_bytes(&message));
        buf_release(&message);
        mirror_turn(host.mirror);
        assert_int_equal(state_of_host().erasure, level == LEVEL_ERASURES ? 2 : 0);
    }
}

static bool fallback_contains(const char *text)
{
    for (unsigned slot = MIRROR_SLOT_FALLBACK; slot < MIRROR_SLOT_COUNT; slot++)
        if (host.disks[slot] && backend_memory_contains(host.disks[slot], bytes_of_text(text)))
            return true;
    return false;
}

static void a_scrub_of_older_revisions_leaves_only_the_confirmed_files(void **state)
{
    (void)state;
    end_attempt(true);
    try_change("secret");
    end_attempt(true);
    try_change("public");
    end_attempt(true);
    try_change("worse");
    assert_true(fallback_contains("secret"));
    announce_scrub(record.confirmed);
    assert_false(fallback_contains("secret"));
    lose_power();
    run(FIRST_S + 3);
    expect_file(FOLDER "conf", "public");
    assert_false(has_fallback());
}

static void a_new_connection_confirms_no_outdated_copy(void **state)
{
    (void)state;
    end_attempt(true);
    kv_direct_other_delete(&member, ROLLOUT_RECORD_PREFIX FOLDER);
    run(5);
    cut_off();
    kv_direct_other_put(&member, FOLDER "conf", "newest");
    subscribe();
    for (int i = 0; i < 100 && !state_of_host().is_connected; i++)
        step(0);
    assert_true(state_of_host().is_connected);
    expect_file(FOLDER "conf", "newest");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_member_sends_the_return_and_then_a_correction),
        TEST(a_way_back_keeps_a_listed_host_also_on_a_new_member),
        TEST(a_return_and_the_undo_need_no_seed),
        TEST(the_undo_after_a_return_without_a_member_needs_no_seed),
        TEST(a_file_in_pieces_can_follow_a_return_without_a_member),
        TEST(a_return_from_another_history_is_followed_by_a_seed),
        TEST(a_return_of_unknown_origin_is_followed_by_a_seed),
        TEST(a_return_is_not_reported_and_keeps_the_fallback_until_it_is_durable),
        TEST(a_host_of_an_earlier_attempt_does_not_wait_for_an_undo),
        TEST(a_record_that_returns_keeps_its_mode_and_time),
        TEST(a_host_returns_if_no_new_connection_answers_its_reload),
        TEST(after_an_answer_it_waits_longer),
        TEST(it_never_returns_to_a_failed_change),
        TEST(it_returns_to_a_change_whose_confirmation_it_has_missed),
        TEST(it_follows_a_change_that_was_confirmed_without_it),
        TEST(a_scrub_leaves_the_way_back),
        TEST(a_scrub_counts_as_an_erasure_in_the_prefix_only_below_level_10),
        TEST(a_scrub_of_older_revisions_leaves_only_the_confirmed_files),
        TEST(a_new_connection_confirms_no_outdated_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
