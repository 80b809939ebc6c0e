/* Tables of reports, their pages and metrics, and the standing of hosts. */
#include "cluster/fleet/report_metrics.h"
#include "cluster/fleet/reports.h"
#include "cluster/fleet/standing.h"
#include "tests/test.h"

enum { CLUSTER = 9, NOW_MS = 1000000 };

/* Members 1 and 2 are up to date, and member 3 has been silent for a minute. */
static const struct report_page members = {
    .source_count = 3,
    .sources = {{.id = 1, .complete_ms = NOW_MS, .heard_ms = NOW_MS},
                {.id = 2, .complete_ms = NOW_MS, .heard_ms = NOW_MS},
                {.id = 3, .complete_ms = REPORT_NEVER, .heard_ms = NOW_MS - 60000}}};

static struct report_entry *add(struct report_table *table, uint64_t member_id, const char *id,
                                int64_t connected_ms)
{
    struct report_entry *entry = report_table_change(table, member_id, bytes_of_text(id));
    entry->is_connected = true;
    entry->connected_ms = entry->seen_ms = connected_ms;
    entry->report = (struct host_report){.cluster_id = CLUSTER, .revision = 10, .through = 10};
    return entry;
}

/* Copies the changes of member 1's hosts since the cursor of page, in pages of about 100 bytes. The
 * sender's clock is at NOW_MS, and the receiver's at 5000. Returns the number of pages. */
static int copy_changes(const struct report_table *from, struct report_page *page,
                        struct report_table *to)
{
    int count = 0;
    do {
        struct buf encoded = {0};
        report_table_read(from, 1, 100, NOW_MS, page, &encoded);
        report_page_encode(page, NOW_MS, &encoded);
        assert_true(report_page_decode(buf_bytes(&encoded), 5000, page));
        report_table_merge(to, buf_bytes(&encoded), 1, 5000);
        buf_release(&encoded);
        count++;
    } while (page->has_more);
    return count;
}

static void pages_copy_only_changes(void **state)
{
    struct report_table from, to;
    struct report_page page = {0};
    (void)state;
    report_table_init(&from, 7);
    report_table_init(&to, 8);
    for (char id[2] = "a"; id[0] <= 'z'; id[0]++)
        add(&from, 1, id, NOW_MS - 300);
    add(&from, 2, "a", NOW_MS);
    assert_true(copy_changes(&from, &page, &to) > 3);
    assert_int_equal(to.newest.sequence, 26);
    add(&from, 1, "k", NOW_MS - 20)->report.through = 77;
    assert_int_equal(copy_changes(&from, &page, &to), 1);
    assert_int_equal(to.newest.sequence, 27);
    const struct report_entry *copied = report_table_find(&to, BYTES_LITERAL("k"), NULL);
    assert_int_equal(copied->report.through, 77);
    assert_int_equal(copied->seen_ms, 5000 - 20);
    page.cursor.epoch++; /* of an earlier process */
    copy_changes(&from, &page, &to);
    assert_int_equal(to.newest.sequence, 27 + 26);
    assert_int_equal(to.by_id.count, 26);
    report_table_release(&from);
    report_table_release(&to);
}

static void malformed_pages_are_refused(void **state)
{
    struct report_page page;
    struct buf crowd = {0};
    (void)state;
    assert_false(report_page_decode(BYTES_LITERAL("\x3a\x05\x08"), 0, &page));
    assert_false(report_page_decode(BYTES_LITERAL("\x3a\x04\x42\x02\x30\x09"), 0, &page));
    assert_false(report_page_decode(
        BYTES_LITERAL("\x3a\x0a\x38\xff\xff\xff\xff\xff\xff\xff\xff\x7f"), 0, &page));
    for (int i = 0; i < KV_MEMBERS_MAX; i++)
        buf_append(&crowd, BYTES_LITERAL("\x32\x00"));
    assert_true(report_page_decode(buf_bytes(&crowd), 0, &page));
    buf_append(&crowd, BYTES_LITERAL("\x32\x00"));
    assert_false(report_page_decode(buf_bytes(&crowd), 0, &page));
    buf_release(&crowd);
}

#define REJECTED(from, to, cluster)                                                                \
    .rejection = {HOOK_FAILED, from, .last = (to)}, .rejected_cluster_id = (cluster)

/* Each report begins with its cluster, revision and through: the host shows revision, whose files
 * are still current at through. A hook has its outcome, and the first and last revision for which
 * that holds. */
static void standings_follow_reports(void **state)
{
    static const struct {
        struct host_report report;
        bool is_connected;
        enum standing wanted; /* with the change 10 */
    } cases[] = {
        {{CLUSTER, 10, 10, .hook = {0}}, true, STANDING_APPLIED},
        {{CLUSTER, 10, 10, .hook = {0}}, false, STANDING_APPLIED},
        {{CLUSTER, 10, 10, .problem = "gone"}, true, STANDING_LATE},
        {{CLUSTER, 10, 10, .hook = {HOOK_SUCCEEDED, 10, .last = 10}, .problem = "gone"},
         false,
         STANDING_ABSENT},
        {{CLUSTER, 8, 9, .hook = {0}}, true, STANDING_LATE},
        {{CLUSTER, 8, 9, .hook = {0}}, false, STANDING_ABSENT},
        {{CLUSTER + 1, 50, 50, .hook = {0}}, true, STANDING_LATE},
        {{CLUSTER, 8, 9, .hook = {HOOK_SUCCEEDED, 10, .last = 10}}, true, STANDING_LATE},
        {{CLUSTER, 10, 10, .hook = {HOOK_SUCCEEDED, 8, .last = 9}}, true, STANDING_LATE},
        {{CLUSTER, 8, 12, .hook = {HOOK_SUCCEEDED, 8, .last = 8}}, true, STANDING_APPLIED},
        {{CLUSTER, 12, 12, .hook = {HOOK_SUCCEEDED, 10, 11, .is_running = true}},
         true,
         STANDING_APPLIED},
        {{CLUSTER, 10, 10, .hook = {HOOK_FAILED, 8, .last = 9}}, true, STANDING_LATE},
        {{CLUSTER, 10, 10, .hook = {HOOK_FAILED, 10, .last = 10}}, true, STANDING_FAILED},
        {{CLUSTER, 10, 10, .hook = {HOOK_FAILED, 10, 10, .is_running = true}}, true, STANDING_LATE},
        {{CLUSTER, 8, 9, REJECTED(10, 11, CLUSTER)}, true, STANDING_FAILED},
        {{CLUSTER, 8, 9, REJECTED(12, 12, CLUSTER)}, false, STANDING_FAILED},
        {{CLUSTER, 8, 8, REJECTED(9, 9, CLUSTER)}, true, STANDING_LATE},
        {{CLUSTER, 10, 10, REJECTED(11, 11, CLUSTER)}, true, STANDING_APPLIED},
        {{CLUSTER, 8, 9, REJECTED(10, 10, CLUSTER + 1)}, true, STANDING_LATE},
        {{CLUSTER + 1, 50, 50, REJECTED(10, 10, CLUSTER)}, true, STANDING_FAILED},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct report_entry entry = {.id.size = 1};
        struct buf encoded = {0};
        host_report_encode(&cases[i].report, &encoded);
        assert_true(host_report_decode(buf_bytes(&encoded), &entry.report));
        buf_release(&encoded);
        struct presence presence = {.entry = &entry, .is_connected = cases[i].is_connected};
        assert_int_equal(standing_of(&presence, &(struct wanted_change){CLUSTER, 10, false}),
                         cases[i].wanted);
    }
}

static void the_newest_stream_counts(void **state)
{
    struct report_table table;
    (void)state;
    report_table_init(&table, 7);
    struct report_entry *old = add(&table, 1, "moved", 1000), *new = add(&table, 2, "moved", 9000);
    old->seen_ms = NOW_MS;
    new->is_connected = false;
    struct presence presence = presence_of_host(&table, &members, BYTES_LITERAL("moved"), NOW_MS);
    assert_ptr_equal(presence.entry, new);
    assert_false(presence.is_connected);
    assert_false(presence_is_in_doubt(&presence, &members, NOW_MS));

    add(&table, 3, "cut", 1000);
    presence = presence_of_host(&table, &members, BYTES_LITERAL("cut"), NOW_MS);
    assert_false(presence.is_connected);
    assert_int_equal(presence.seen_ms, members.sources[2].heard_ms);
    assert_false(presence_is_in_doubt(&presence, &members, NOW_MS));
    assert_true(presence_is_in_doubt(&presence, &members, presence.seen_ms + 5000));
    assert_null(presence_of_host(&table, &members, BYTES_LITERAL("new"), NOW_MS).entry);
    report_table_release(&table);
}

static void reports_on_two_streams_are_a_clone(void **state)
{
    struct wanted_change change = {CLUSTER, 10, false};
    struct report_table table;
    (void)state;
    report_table_init(&table, 7);
    struct report_entry *old = add(&table, 1, "host", 1000);
    add(&table, 2, "host", 9000);
    old->seen_ms = 8999;
    struct presence presence = presence_of_host(&table, &members, BYTES_LITERAL("host"), NOW_MS);
    assert_int_equal(standing_of(&presence, &change), STANDING_APPLIED);
    old->seen_ms = 20000;
    presence = presence_of_host(&table, &members, BYTES_LITERAL("host"), NOW_MS);
    assert_int_equal(standing_of(&presence, &change), STANDING_LATE);
    assert_string_equal(presence_problem(&presence), REPORT_CLONE_PROBLEM);

    struct bytes id = BYTES_LITERAL("host");
    assert_int_equal(presence_count_streams(&table, &members, id, NOW_MS), STREAMS_SEVERAL);
    assert_int_equal(presence_count_streams(&table, &members, id, NOW_MS + 3000), STREAMS_UNKNOWN);
    old->is_connected = false;
    assert_int_equal(presence_count_streams(&table, &members, id, NOW_MS), STREAMS_ONE_AT_MOST);
    report_table_release(&table);
}

static void metrics_have_a_bounded_number_of_groups(void **state)
{
    static struct kv_status status = {.cluster_id = CLUSTER, .member_id = 1, .revision = 11};
    struct report_metrics metrics = {0};
    struct report_table table;
    struct buf text = {0};
    (void)state;
    report_table_init(&table, 7);
    for (int i = 0; i < 100; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "g\"%d", i);
        memcpy(add(&table, 1, name, 0)->group, name, sizeof name);
    }
    report_metrics_write(&metrics, &table, &(struct rollout_overview){0}, &status, NOW_MS, &text);
    report_metrics_write(&metrics, &table, &(struct rollout_overview){0}, &status,
                         NOW_MS + REPORT_METRICS_LATE_MS, &text);
    buf_append_u8(&text, 0);
    const char *all = (const char *)text.data;
    const char *in_time = strstr(all, "concordfs_hosts_late{group=\"g_0\"} 0\n");
    assert_non_null(in_time);
    assert_non_null(strstr(in_time, "concordfs_hosts_late{group=\"g_0\"} 1\n"));
    /* Of the 64 groups that are listed, one is that of the member's own mount: 100 - 63 remain. */
    assert_non_null(strstr(all, "concordfs_hosts_connected{group=\"(other)\"} 37\n"));
    buf_release(&text);
    report_table_release(&table);
}

static void an_edited_host_counts_once(void **state)
{
    static struct kv_status status = {.cluster_id = CLUSTER, .member_id = 1};
    static const struct {
        const char *id;
        bool is_connected, is_one_shot;
        int64_t seen_ms;
        int count;
    } hosts[] = {{"connected", true, false, NOW_MS, 1},
                 {"stopped", false, false, NOW_MS, 0},
                 {"once", false, true, NOW_MS - 1000, 1},
                 {"moved", false, true, NOW_MS - 1000, 0},
                 {"gone", false, true, NOW_MS - REPORT_METRICS_ONE_SHOT_MS, 0}};
    struct report_table table;
    struct buf text = {0};
    (void)state;
    report_table_init(&table, 7);
    for (size_t i = 0; i < ARRAY_COUNT(hosts); i++) {
        struct report_entry *entry = add(&table, 1, hosts[i].id, hosts[i].seen_ms);
        (void)snprintf(entry->group, sizeof entry->group, "%s", hosts[i].id);
        entry->is_connected = hosts[i].is_connected;
        entry->report.is_one_shot = hosts[i].is_one_shot;
        host_warnings_add(&entry->report.warnings,
                          &(struct host_warning){.kind = HOST_WARNING_EDITED});
    }
    add(&table, 2, "moved", NOW_MS);
    report_metrics_write(&(struct report_metrics){0}, &table, &(struct rollout_overview){0},
                         &status, NOW_MS, &text);
    buf_append_u8(&text, 0);
    for (size_t i = 0; i < ARRAY_COUNT(hosts); i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "hosts_edited{group=\"%s\"} %d\n", hosts[i].id,
                       hosts[i].count);
        assert_non_null(strstr((const char *)text.data, line));
    }
    buf_release(&text);
    report_table_release(&table);
}

static void a_held_host_is_not_late(void **state)
{
    static struct kv_status status = {.cluster_id = CLUSTER, .member_id = 1, .revision = 11};
    static struct rollout_view view = {
        .record = {.state = ROLLOUT_RUNNING, .base = 10, .first = 11, .target = 11}};
    static const struct {
        const char *id, *prefix;
        int late;
    } hosts[] = {{"admitted", "/app/", 1},
                 {"held-one", "/app/", 0},
                 {"held-two", "/", 0},
                 {"outsider", "/db/", 1}};
    struct reporter reporters[ARRAY_COUNT(hosts)] = {0};
    struct report_metrics metrics = {.due = 11, .sampled = 11, .sampled_ms = NOW_MS};
    struct report_table table;
    struct buf text = {0}, admitted = {0};
    (void)state;
    rollout_admitted_append(rollout_host_number(bytes_of_text(hosts[0].id)), ROLLOUT_ADMITTED,
                            &admitted);
    view.folder = BYTES_LITERAL("/app/");
    view.admitted = (struct rollout_admitted){.target = 11, .hosts = buf_bytes(&admitted)};
    report_table_init(&table, 7);
    for (size_t i = 0; i < ARRAY_COUNT(hosts); i++) {
        struct report_entry *entry = add(&table, 1, hosts[i].id, 0);
        (void)snprintf(entry->group, sizeof entry->group, "%s", hosts[i].id);
        buf_assign(&reporters[i].prefix, bytes_of_text(hosts[i].prefix));
        entry->reporter = &reporters[i];
    }
    report_metrics_write(&metrics, &table, &(struct rollout_overview){.views = &view, .count = 1},
                         &status, NOW_MS, &text);
    buf_append_u8(&text, 0);
    for (size_t i = 0; i < ARRAY_COUNT(hosts); i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "hosts_late{group=\"%s\"} %d\n", hosts[i].id,
                       hosts[i].late);
        assert_non_null(strstr((const char *)text.data, line));
        buf_release(&reporters[i].prefix);
    }
    buf_release(&text);
    buf_release(&admitted);
    report_table_release(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_copy_only_changes),
        cmocka_unit_test(malformed_pages_are_refused),
        cmocka_unit_test(standings_follow_reports),
        cmocka_unit_test(the_newest_stream_counts),
        cmocka_unit_test(reports_on_two_streams_are_a_clone),
        cmocka_unit_test(an_edited_host_counts_once),
        cmocka_unit_test(a_held_host_is_not_late),
        cmocka_unit_test(metrics_have_a_bounded_number_of_groups),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
