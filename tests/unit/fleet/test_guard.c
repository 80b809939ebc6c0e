/* The record of a guard, how hosts count for it, and the paths that its rollback keeps. */
#include "cluster/fleet/rollout/rollback.h"
#include "cluster/fleet/rollout/verdict.h"
#include "proto/history_edit.h"
#include "proto/rollout.h"
#include "tests/test.h"

enum { CLUSTER = 9, BASE = 10, PUBLISHED = 12 };

static const struct guard_record published = {.revision = PUBLISHED, .base = BASE};
static const char *patterns[] = {"*.local", "cache/"};

static void a_record_survives_encoding_unless_it_is_too_large(void **state)
{
    struct guard_host hosts[] = {{7, GUARD_HOST_WAS_FAILING}, {3, 0}};
    struct guard_record record = {.timeout_ms = 5,
                                  .prefix = BYTES_LITERAL("/"),
                                  .exclusions = {patterns, 2},
                                  .hosts = hosts,
                                  .host_count = 2};
    struct guard_record decoded;
    struct buf guard = {0}, value = {0};
    struct arena arena = {0};
    (void)state;
    assert_true(guard_record_encode(&record, &guard));
    rollout_guard_value(BASE, buf_bytes(&guard), &value);
    struct kv_item item = {.value = buf_bytes(&value), .mod_revision = PUBLISHED};
    assert_true(guard_record_decode(&item, &arena, &decoded));
    assert_int_equal(decoded.base, BASE);
    assert_int_equal(decoded.timeout_ms, 5);
    assert_string_equal(decoded.exclusions.patterns[1], "cache/");
    assert_int_equal(guard_record_find(&decoded, 7)->flags, GUARD_HOST_WAS_FAILING);
    assert_null(guard_record_find(&decoded, 4));
    /* A publish must be later than its base. */
    item.mod_revision = BASE;
    assert_false(guard_record_decode(&item, &arena, &decoded));

    char *huge =
        memset(arena_alloc(&arena, GUARD_PATTERNS_SIZE_MAX + 1), 0, GUARD_PATTERNS_SIZE_MAX + 1);
    record.exclusions =
        (struct exclusions){(const char *[]){memset(huge, 'x', GUARD_PATTERNS_SIZE_MAX)}, 1};
    assert_false(guard_record_encode(&record, &guard));
    buf_release(&guard);
    buf_release(&value);
    arena_release(&arena);
}

/* Returns the standing of the only host of a guard; APPLIED if it does not count. */
static enum standing judge(struct guard_host *host, const struct presence *presence)
{
    struct guard_record record = published;
    struct roster_host viewed = {.id = BYTES_LITERAL("id"), .presence = *presence};
    struct roster_view view = {.hosts = &viewed, .count = 1, .cluster_id = CLUSTER};
    struct verdict verdict = {.guard = &record};
    record.hosts = host;
    record.host_count = 1;
    verdict_judge(&verdict, &view, &(struct judged_change){0}, VERDICT_RULES_STORED_GUARD);
    struct verdict_host judged = verdict.hosts[0];
    verdict_release(&verdict);
    return judged.reason == VERDICT_HOST_COUNTED ? judged.standing : STANDING_APPLIED;
}

/* Reports the result of --on-change for one revision, and returns the host's standing. */
static enum standing after_run(struct guard_host *host, kv_rev revision, enum hook_outcome outcome)
{
    struct report_entry entry = {
        .id.size = 1,
        .report = {.cluster_id = CLUSTER,
                   .revision = PUBLISHED,
                   .hook = {.outcome = outcome, .first = revision, .last = revision}}};
    struct presence presence = {.entry = &entry, .is_connected = true};
    return judge(host, &presence);
}

/* host keeps its flags from call to call. LATE: it has no result for the publish yet. APPLIED after
 * a failure: it is excused. */
static void only_a_failure_on_the_base_excuses_a_host(void **state)
{
    struct guard_host host = {0};
    (void)state;
    assert_int_equal(after_run(&host, BASE + 1, HOOK_FAILED), STANDING_LATE);
    assert_int_equal(after_run(&host, PUBLISHED, HOOK_FAILED), STANDING_FAILED);
    assert_int_equal(after_run(&host, BASE - 1, HOOK_FAILED), STANDING_LATE);
    assert_int_equal(after_run(&host, PUBLISHED, HOOK_FAILED), STANDING_APPLIED);
    assert_int_equal(after_run(&host, BASE, HOOK_SUCCEEDED), STANDING_LATE);
    assert_int_equal(after_run(&host, PUBLISHED, HOOK_FAILED), STANDING_FAILED);
}

static void a_rejected_base_needs_a_host_that_has_accepted_it(void **state)
{
    struct guard_host hosts[3] = {{0}};
    struct guard_record record = {
        .revision = PUBLISHED, .base = BASE, .hosts = hosts, .host_count = ARRAY_COUNT(hosts)};
    (void)state;
    (void)after_run(&hosts[1], BASE - 1, HOOK_SUCCEEDED);
    (void)after_run(&hosts[2], BASE, HOOK_SUCCEEDED);
    guard_record_sum_up(&record);
    assert_false(guard_host_is_excused(&hosts[1], &record));
    (void)after_run(&hosts[0], BASE, HOOK_FAILED);
    guard_record_sum_up(&record);
    assert_true(guard_host_is_excused(&hosts[0], &record));
    assert_true(guard_host_is_excused(&hosts[1], &record));
    assert_false(guard_host_is_excused(&hosts[2], &record));
}

static void rejections_and_absence_count(void **state)
{
    struct report_entry entry = {
        .report = {.cluster_id = CLUSTER,
                   .revision = 5,
                   .hook = {.outcome = HOOK_SUCCEEDED, .first = 5, .last = 5},
                   .rejection = {.outcome = HOOK_FAILED, .first = PUBLISHED, .last = PUBLISHED},
                   .rejected_cluster_id = CLUSTER}};
    struct presence presence = {.entry = &entry}, unseen = {0};
    struct guard_host host = {0};
    (void)state;
    assert_int_equal(judge(&host, &unseen), STANDING_ABSENT);
    host.flags = GUARD_HOST_WAS_ABSENT;
    assert_int_equal(judge(&host, &unseen), STANDING_APPLIED);
    assert_int_equal(judge(&host, &presence), STANDING_FAILED);
    entry.report.rejection.first = BASE;
    assert_int_equal(judge(&host, &presence), STANDING_APPLIED);
}

/* Returns the outcome of a guard of /app/site/ that lists two hosts. One has that folder, and has
 * the given result for the publish. The other one has prefix, and has failed on revision. */
static enum verdict_outcome judge_beside_failure(enum hook_outcome result, const char *prefix,
                                                 kv_rev revision)
{
    const struct judged_change change = {.folder = BYTES_LITERAL("/app/site/")};
    struct report_entry entries[] = {
        {.report.hook = {.outcome = result, .first = PUBLISHED, .last = PUBLISHED}},
        {.report.hook = {.outcome = HOOK_FAILED, .first = revision, .last = revision}}};
    struct roster_host viewed[] = {{.prefix = change.folder}, {.prefix = bytes_of_text(prefix)}};
    struct guard_host hosts[] = {{.number = 1}, {.number = 2}};
    for (size_t i = 0; i < ARRAY_COUNT(hosts); i++) {
        entries[i].id.size = 1;
        entries[i].report.cluster_id = CLUSTER;
        entries[i].report.revision = PUBLISHED;
        viewed[i].id = BYTES_LITERAL("id");
        viewed[i].number = hosts[i].number;
        viewed[i].presence = (struct presence){.entry = &entries[i], .is_connected = true};
    }
    struct guard_record record = {
        .revision = PUBLISHED, .base = BASE, .hosts = hosts, .host_count = ARRAY_COUNT(hosts)};
    struct roster_view view = {
        .hosts = viewed, .count = ARRAY_COUNT(viewed), .cluster_id = CLUSTER};
    struct verdict verdict = {.guard = &record};
    verdict_judge(&verdict, &view, &change, VERDICT_RULES_STORED_GUARD);
    enum verdict_outcome outcome = verdict.outcome;
    verdict_release(&verdict);
    return outcome;
}

/* The publisher writes the list of hosts, and a rollback shows it the output of the culprit. */
static void a_host_outside_the_folder_neither_causes_nor_prevents_a_rollback(void **state)
{
    const char *const overlapping[] = {"/", "/app/site/", "/app/site/part/"};
    const char *const outside[] = {"/db/", "/app/site2/"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(overlapping); i++) {
        assert_int_equal(judge_beside_failure(HOOK_SUCCEEDED, overlapping[i], PUBLISHED),
                         VERDICT_FAILED);
        assert_int_equal(judge_beside_failure(HOOK_FAILED, overlapping[i], BASE), VERDICT_EXCUSED);
    }
    for (size_t i = 0; i < ARRAY_COUNT(outside); i++) {
        assert_int_equal(judge_beside_failure(HOOK_SUCCEEDED, outside[i], PUBLISHED),
                         VERDICT_APPLIED);
        assert_int_equal(judge_beside_failure(HOOK_FAILED, outside[i], BASE), VERDICT_FAILED);
    }
}

/* Expects a query for the differences since that revision, and answers it with one key. */
static void take(struct rollback *rollback, kv_rev since, const char *key, bool more)
{
    struct history_query query;
    struct history_difference difference = {.key = bytes_of_text(key)};
    assert_true(rollback_next_query(rollback, &query));
    assert_int_equal(query.revision, since);
    rollback_take(rollback,
                  &(struct history_result){
                      .newest = 20, .differences = &difference, .count = 1, .more = more});
}

static void excluded_paths_are_kept_since_the_base(void **state)
{
    struct rollback rollback = {.top = {{HISTORY_TREE, BYTES_LITERAL("/d")}, BYTES_LITERAL("/")},
                                .exclusions = &(struct exclusions){patterns, 2},
                                .published = PUBLISHED,
                                .base = BASE};
    const char *const kept[] = {"/d/a.local", "/d/cache/x", "/d/z.local"};
    struct history_query query;
    struct history_edit edit;
    (void)state;
    take(&rollback, PUBLISHED, kept[1], true);
    take(&rollback, PUBLISHED, kept[2], false);
    take(&rollback, BASE, kept[0], true);
    take(&rollback, BASE, "/d/published", true);
    take(&rollback, BASE, kept[2], false);
    assert_false(rollback_next_query(&rollback, &query) || rollback.is_superseded);
    struct cursor edits = cursor_of(rollback_change(&rollback).edits);
    for (size_t i = 0; i < ARRAY_COUNT(kept); i++)
        assert_true(history_edit_next(&edits, &edit) &&
                    bytes_equal(edit.key, bytes_of_text(kept[i])));
    assert_false(history_edit_next(&edits, &edit));

    rollback_reset(&rollback);
    /* The pattern "cache/" excludes only a folder, so this is a change by someone else. */
    take(&rollback, PUBLISHED, "/d/cache", true);
    assert_true(rollback.is_superseded && !rollback_next_query(&rollback, &query));
    rollback_reset(&rollback);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_survives_encoding_unless_it_is_too_large),
        cmocka_unit_test(only_a_failure_on_the_base_excuses_a_host),
        cmocka_unit_test(a_rejected_base_needs_a_host_that_has_accepted_it),
        cmocka_unit_test(rejections_and_absence_count),
        cmocka_unit_test(a_host_outside_the_folder_neither_causes_nor_prevents_a_rollback),
        cmocka_unit_test(excluded_paths_are_kept_since_the_base),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
