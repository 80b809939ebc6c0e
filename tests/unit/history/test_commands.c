/* The rule that groups revisions into commands (one process without a pause), and the log of
 * commands. The test replaces the client's requests, so that they go directly to a store. */
#include "cluster/command/history/command_log.h"
#include "cluster/command/history/command_rule.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/merged_log.h"
#include "mvcc/history/effect.h"
#include "mvcc/history/runs.h"
#include "proto/base/rand.h"
#include "proto/job.h"
#include "tests/unit/history/fixture.h"

#define MS (SECOND / 1000)

/* ---- the rule ---- */

static const struct note none;

static struct note note_of(const char *program, uint32_t process)
{
    struct note note = {.host = B("a"), .author = {.has_uid = true, .process = process}};
    snprintf(note.author.program, sizeof note.author.program, "%s", program);
    return note;
}

/* Returns true if two revisions with these notes belong to one command, when they are pause and
 * distance revisions apart. */
static bool joins_over(struct note earlier, struct note later, kv_time pause, kv_rev distance)
{
    return command_includes(&(struct command_step){10 + distance, 100 * SECOND + pause, &later},
                            &(struct command_step){10, 100 * SECOND, &earlier});
}

static bool joins(struct note earlier, struct note later)
{
    return joins_over(earlier, later, MS, 1);
}

static void a_command_has_one_writer(void **state)
{
    (void)state;
    struct note rm = note_of("rm", 7), others[] = {rm, rm, rm, rm, rm, rm, note_of("cp", 7), none};
    others[0].author.process = 8;
    others[1].host = B("b");
    others[2].author.uid = 1000;
    others[3].api_user = B("alice");
    others[4].action = HISTORY_RESTORE;
    others[5].author.role = AUTHOR_SHELL;
    assert_true(joins(rm, rm));
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        assert_false(joins(rm, others[i]));
        assert_false(joins(others[i], rm));
    }
    assert_false(joins(others[4], others[4]));
}

static void a_pause_ends_a_command(void **state)
{
    (void)state;
    /* For an editor, and if the process is unknown, a much shorter pause ends the command. */
    struct note rm = note_of("rm", 7), brief[] = {note_of("vim", 7), note_of("rm", 0)};
    assert_true(joins_over(rm, rm, 60 * SECOND, COMMAND_GAP_MAX));
    assert_false(joins_over(rm, rm, 61 * SECOND, 1));
    assert_false(joins_over(rm, rm, MS, COMMAND_GAP_MAX + 1));
    assert_true(joins_over(rm, rm, -SECOND, 1)); /* a clock was set back */
    for (size_t i = 0; i < ARRAY_COUNT(brief); i++) {
        assert_true(joins_over(brief[i], brief[i], 2 * SECOND, 1));
        assert_false(joins_over(brief[i], brief[i], 3 * SECOND, 1));
    }
}

static void each_redirection_is_a_command(void **state)
{
    (void)state;
    struct note script = note_of("deploy", 7), opening = note_of("bash", 7);
    script.author.role = AUTHOR_SHELL;
    opening.author.role = AUTHOR_OPENING;
    assert_false(joins(script, script));
    assert_false(joins(opening, opening));
    assert_false(joins(note_of("bash", 0), note_of("bash", 0)));
    assert_true(joins(opening, note_of("curl", 7)));
    assert_false(joins(opening, note_of("curl", 8)));
}

static void each_api_request_is_a_command(void **state)
{
    (void)state;
    struct note alice = {.host = B("a"), .api_user = B("alice")};
    assert_false(joins(none, none));
    assert_false(joins(alice, alice));
}

static void a_job_has_one_session(void **state)
{
    (void)state;
    struct note sed = note_of("sed", 7), rm = note_of("rm", 8);
    assert_false(job_continues(&sed, &sed, 0));
    sed.author.session = rm.author.session = 5;
    assert_true(job_continues(&sed, &rm, 15 * SECOND));
    assert_false(job_continues(&sed, &rm, 15 * SECOND + 1));
    struct note others[] = {rm, rm, rm, rm, none};
    others[0].author.session = 6;
    others[1].host = B("b");
    others[2].author.uid = 1000;
    others[3].action = HISTORY_UNDO;
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        assert_false(job_continues(&sed, &others[i], 0));
        assert_false(job_continues(&others[i], &sed, 0));
    }
}

static void swap_files_are_those_of_editors(void **state)
{
    (void)state;
    struct note vim = note_of("vim", 7), rm = note_of("rm", 7);
    assert_true(command_is_swap_file(&vim, B("/etc/.f.swp")));
    assert_true(command_is_swap_file(&vim, B("/etc/.#f")));
    assert_false(command_is_swap_file(&vim, B("/.etc/f.swp")));
    assert_false(command_is_swap_file(&vim, B("/#")));
    assert_false(command_is_swap_file(&rm, B("/etc/.f.swp")));
    struct note debian = note_of("vim.basic", 7), other = note_of("virsh", 7);
    assert_true(command_is_editor(&vim) && command_is_editor(&debian));
    assert_false(command_is_editor(&other));
}

/* ---- a member ---- */

static struct {
    struct tree *tree;
    bool omits_traits;    /* set by the test, so that each revision is read */
    bool refuses_runs;    /* likewise: leave all runs out, as if the first were too large */
    size_t request_count; /* requests that it has received */
} member;

enum err_code client_query_history(struct client *client, const struct history_query *query,
                                   struct history_result *ret, struct err *err)
{
    (void)client;
    (void)err;
    member.request_count++;
    if (member.refuses_runs && query->kind == HISTORY_EFFECTS) {
        *ret = (struct history_result){.next = query->revisions[0]};
        return ERR_OK;
    }
    struct history_query known = *query;
    if (member.omits_traits)
        known.tested_traits = 0;
    return try_query(member.tree, known, ret);
}

enum err_code client_call(struct client *client, const struct socket_request *request,
                          struct socket_response *ret, struct err *err)
{
    kv_rev revision;
    (void)client;
    member.request_count++;
    assert_int_equal(request->kind, SOCKET_RANGE);
    return store_range(member.tree->store, &request->range, &member.tree->arena, &ret->result.range,
                       &revision, err);
}

void location_append_path(const struct location *location, struct bytes key, struct buf *ret)
{
    (void)location;
    buf_append(ret, key);
}

static struct tree *begin(void **state)
{
    member.tree = *state;
    member.tree->unchecked = true;
    member.omits_traits = member.refuses_runs = false;
    return member.tree;
}

/* Applies op a millisecond after the previous one. */
static kv_rev run(const char *program, uint32_t process, struct kv_op op)
{
    struct note note = note_of(program, process);
    struct buf author = {0};
    note_encode(&note, &author);
    member.tree->clock -= SECOND - MS; /* tree_apply adds a second */
    struct entry_request request = {.kind = ENTRY_TXN,
                                    .privileged = true,
                                    .author = buf_bytes(&author),
                                    .txn = {.success = &op, .success_count = 1}};
    assert_ok(tree_apply(member.tree, &request, NULL));
    buf_release(&author);
    return newest(member.tree);
}

static struct kv_op put(const char *key)
{
    return (struct kv_op){.kind = KV_OP_PUT, .put = {.key = bytes_of_text(key), .value = B("x")}};
}

static struct kv_op put_number(const char *folder, int number)
{
    static char key[32];
    snprintf(key, sizeof key, "%s/%d", folder, number);
    return put(key);
}

static struct kv_op removal(const char *key, const char *end)
{
    return (struct kv_op){.kind = KV_OP_DELETE,
                          .del = {.key = bytes_of_text(key), .range_end = bytes_of_text(end)}};
}

static struct kv_op renaming(const char *from, const char *to)
{
    return (struct kv_op){
        .kind = KV_OP_RENAME,
        .rename = {.from = bytes_of_text(from), .to = bytes_of_text(to), .replace = true}};
}

/* Appends at most limit entries of the scope at key to text, newest first, and returns the log.
 * Each is "PROGRAM*REVISIONS SUMMARY;", with a "+" after the number if the entry is partial. */
static struct command_log *read_log(const char *key, struct command_query query, size_t limit,
                                    struct buf *text)
{
    struct history_scope scope = scope_of(key);
    const struct command_entry *entry;
    struct err err;
    query.scopes = &scope;
    query.scope_count = 1;
    struct command_log *log = command_log_new(NULL, &query);
    for (; limit > 0; limit--) {
        assert_ok(command_log_next(log, &entry, &err));
        if (!entry)
            break;
        assert_int_equal(entry->revisions[entry->revision_count - 1], entry->net.revision);
        buf_append_format(text, "%s*%zu%s ", entry->net.note.author.program, entry->revision_count,
                          entry->is_partial ? "+" : "");
        command_summarize(NULL, entry->net.changes, entry->net.change_count, text);
        buf_append_u8(text, ';');
    }
    return log;
}

static void assert_text(struct buf *text, const char *expected)
{
    buf_append_u8(text, '\0');
    assert_string_equal((const char *)text->data, expected);
    buf_release(text);
}

static void assert_log(const char *key, struct command_query query, const char *expected)
{
    struct buf text = {0};
    command_log_free(read_log(key, query, SIZE_MAX, &text));
    assert_text(&text, expected);
}

/* Reads each entry with a new log, as the web page does. */
static void assert_pages(const char *key, const char *expected)
{
    struct buf text = {0};
    struct command_query query = {.until = newest(member.tree), .is_local = true};
    char *name = bytes_to_text(bytes_of_text(key));
    do {
        struct command_log *log = read_log(name, query, 1, &text);
        query.ended_by = command_log_position(log);
        free(name);
        name = bytes_to_text(command_log_name(log, 0));
        command_log_free(log);
    } while (query.ended_by);
    free(name);
    assert_text(&text, expected);
}

/* ---- the log ---- */

static void commands_interleave(void **state)
{
    static const char all[] =
        "cp*4 created 4 files in /d/;touch*1 created /d/t;tar*3 created 3 files in /d/tar/;";
    struct tree *tree = begin(state);
    kv_rev first = newest(tree) + 1;
    for (int i = 0; i < 3; i++) {
        run("cp", 1, put_number("/d", i));
        run("tar", 1025, put_number("/d/tar", i));
    }
    run("touch", 3, put("/d/t"));
    run("cp", 1, put("/d/last"));
    kv_rev outside = run("cp", 1, put("/other"));
    for (int refuses_runs = 0; refuses_runs < 2; refuses_runs++) {
        member.refuses_runs = refuses_runs;
        assert_log("/d", (struct command_query){0}, all);
        assert_pages("/d", all);
    }
    assert_log("/d", (struct command_query){.author = "TAR"}, "tar*3 created 3 files in /d/tar/;");
    assert_log("/d", (struct command_query){.containing = first}, "cp*4 created 4 files in /d/;");
    assert_log("/d", (struct command_query){.containing = first + 3},
               "tar*3 created 3 files in /d/tar/;");
    assert_log("/d", (struct command_query){.containing = outside}, "");
    assert_log("/d", (struct command_query){.since = first, .until = first + 2},
               "cp*1 created /d/1;tar*1 created /d/tar/0;");
}

static void an_entry_has_the_net_effect(void **state)
{
    static const char file[] =
        "mv*1 renamed /d/f -> /d/g;vim*2 modified /d/f;rsync*2 created /d/f;";
    struct tree *tree = begin(state);
    run("rsync", 1, put("/d/.f.Xa3k9"));
    run("rsync", 1, renaming("/d/.f.Xa3k9", "/d/f"));
    /* A save as vim does it. 4913 is the file with which it tests the folder. */
    run("vim", 2, put("/d/.f.swp"));
    run("vim", 2, put("/d/4913"));
    run("vim", 2, removal("/d/4913", ""));
    run("vim", 2, renaming("/d/f", "/d/f~"));
    run("vim", 2, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = B("/d/f"), .value = B("new")}});
    run("vim", 2, removal("/d/f~", ""));
    tree->clock += 10 * SECOND;
    run("vim", 2, removal("/d/.f.swp", ""));
    run("mv", 3, renaming("/d/f", "/d/g"));
    for (int refuses_runs = 0; refuses_runs < 2; refuses_runs++) {
        member.refuses_runs = refuses_runs;
        assert_log("/d", (struct command_query){0},
                   "mv*1 renamed /d/f -> /d/g;vim*5 modified /d/f;rsync*2 created /d/f;");
        assert_log("/d/g", (struct command_query){0}, file);
        assert_pages("/d/g", file);
    }
    assert_log("/d/.f.swp", (struct command_query){0},
               "vim*1 deleted /d/.f.swp;vim*1 created /d/.f.swp;");
}

static void large_commands_need_few_requests(void **state)
{
    enum { COUNT = EFFECT_CHANGES_MAX + 8 };
    struct tree *tree = begin(state);
    kv_rev first = newest(tree) + 1;
    for (int i = 0; i < COUNT; i++) {
        run("cp", 1, put_number("/d", i));
        run("tar", 2, put_number("/tar", i));
    }
    run("cp", 1, put("/d/last"));
    run("rm", 3, put("/d/a"));
    run("rm", 3, removal("/d/0", "/d/a")); /* too large for a batch */
    run("rm", 3, put("/d/b"));
    member.request_count = 0;
    assert_log("", (struct command_query){0},
               "rm*3 created 2 files, deleted 8,200 files in /d/;"
               "cp*8201 created 8,201 files in /d/;tar*8200 created 8,200 files in /tar/;");
    assert_in_range(member.request_count, 1, 100);
    assert_log("/d", (struct command_query){.containing = first},
               "cp*8201 created 8,201 files in /d/;");
}

static void an_endless_writer_has_entries_of_bounded_size(void **state)
{
    begin(state);
    for (size_t i = 0; i < command_span_max(&none) + 2; i++) {
        struct kv_op op = put("/f");
        op.put.value = bytes_of(&i, sizeof i);
        run("", 0, op);
    }
    assert_log("/f", (struct command_query){0}, "*10000+ modified /f;*2+ created /f;");
}

static void invalid_revisions_are_refused(void **state)
{
    struct tree *tree = begin(state);
    struct history_result result;
    kv_rev first = run("cp", 1, put("/a")), last = run("cp", 1, put("/b"));
    assert_ok(announce(tree, first));
    const struct {
        kv_rev revisions[2];
        size_t count;
        enum err_code code;
    } cases[] = {{{last}, 1, ERR_OK},
                 {{0}, 0, ERR_INVALID},
                 {{last, last}, 2, ERR_INVALID},
                 {{KV_PIN_BASE + 1}, 1, ERR_FUTURE},
                 {{first, last}, 2, ERR_COMPACTED},
                 {{last + 1}, 1, ERR_FUTURE}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct history_query effect = {.kind = HISTORY_EFFECT,
                                       .revisions = cases[i].revisions,
                                       .revision_count = cases[i].count};
        assert_int_equal(try_query(tree, effect, &result), cases[i].code);
        if (cases[i].code == ERR_INVALID)
            continue;
        const struct command_entry *entry;
        struct command_query one = {
            .scopes = &effect.scope, .scope_count = 1, .containing = cases[i].revisions[0]};
        struct command_log *log = command_log_new(NULL, &one);
        assert_int_equal(command_log_next(log, &entry, &tree->err), cases[i].code);
        command_log_free(log);
    }
}

/* ---- filters ---- */

static const struct {
    struct command_query query;
    enum log_unit unit;
} filters[] = {{{.only_deletions = true}, LOG_OF_REVISIONS},
               {{.only_deletions = true}, LOG_OF_COMMANDS},
               {{.author = "mv"}, LOG_OF_REVISIONS}};

static void read_filtered(const char *key, size_t filter, struct buf *text)
{
    struct history_scope scope = scope_of(key);
    struct command_query query = filters[filter].query;
    query.scopes = &scope;
    query.scope_count = 1;
    query.until = INT64_MAX;
    struct merged_log *log = merged_log_new(NULL, &query, filters[filter].unit);
    const struct command_entry *entry;
    do {
        assert_ok(merged_log_next(log, &entry, &member.tree->err));
        for (size_t i = 0; entry && i < entry->net.change_count; i++) {
            if (query.only_deletions && entry->net.changes[i].kind != CHANGE_DELETED)
                continue;
            command_summarize(NULL, &entry->net.changes[i], 1, text);
            buf_append_format(text, " in %d;", (int)entry->net.revision);
        }
    } while (entry);
    merged_log_free(log);
}

/* Without traits, each revision is read. Returns the number of requests with them. */
static size_t assert_same_with_traits(const char *key, size_t filter)
{
    struct buf expected = {0}, text = {0};
    member.omits_traits = true;
    read_filtered(key, filter, &expected);
    buf_append_u8(&expected, '\0');
    member.omits_traits = false;
    member.request_count = 0;
    read_filtered(key, filter, &text);
    assert_text(&text, (const char *)expected.data);
    buf_release(&expected);
    return member.request_count;
}

static void filters_need_no_request_for_other_revisions(void **state)
{
    begin(state);
    for (int i = 0; i <= EFFECT_TESTED_MAX; i++)
        run("cp", 1, put_number("/c", i));
    run("cp", 1, put("/d/f"));
    run("mv", 2, removal("/c/", "/e")); /* /d/f is beyond the changes that are tested */
    for (uint32_t process = 3; process < 200; process++)
        run("cp", process, put("/d/f"));
    for (size_t i = 0; i < ARRAY_COUNT(filters); i++)
        assert_in_range(assert_same_with_traits("/d", i), 1, 12);
}

/* Puts, renames and deletes a few files, so that all kinds of saves occur. */
static void run_random_saves(void)
{
    static const char *const keys[] = {"/d/f", "/d/f~", "/d/.f.tmp", "/f.bak"};
    bool exists[ARRAY_COUNT(keys)] = {false};
    struct rand rand;
    rand_init(&rand, 1);
    for (uint32_t i = 0; i < 300; i++) {
        size_t from = rand_below(&rand, ARRAY_COUNT(keys)),
               to = rand_below(&rand, ARRAY_COUNT(keys));
        struct kv_op op = put(keys[from]);
        op.put.value = bytes_of(&i, sizeof i);
        if (exists[from] && rand_below(&rand, 3))
            op = from == to ? removal(keys[from], "") : renaming(keys[from], keys[to]);
        exists[from] = op.kind == KV_OP_PUT;
        exists[to] |= op.kind == KV_OP_RENAME;
        run(rand_below(&rand, 2) ? "mv" : "cp", 1 + i / 4, op);
    }
}

static void filters_keep_saves_and_renames(void **state)
{
    begin(state);
    run_random_saves();
    for (size_t i = 0; i < ARRAY_COUNT(filters); i++) {
        assert_same_with_traits("/d", i);
        assert_same_with_traits("/d/f", i);
    }
}

/* ---- reading ahead ---- */

/* Appends the first limit entries to text. Returns the number of requests. */
static size_t read_entries(const char *key, struct command_query query, enum log_unit unit,
                           size_t limit, struct buf *text)
{
    struct history_scope scope = scope_of(key);
    query.scopes = &scope;
    query.scope_count = 1;
    query.until = query.until ? query.until : INT64_MAX;
    query.is_read_to_end = limit == SIZE_MAX;
    struct merged_log *log = merged_log_new(NULL, &query, unit);
    const struct command_entry *entry;
    member.request_count = 0;
    do {
        assert_ok(merged_log_next(log, &entry, &member.tree->err));
        for (size_t i = 0; entry && i < entry->net.change_count; i++) {
            const struct file_change *change = &entry->net.changes[i];
            command_summarize(NULL, change, 1, text);
            buf_append_format(text, " %d-%d %x;", (int)change->before_revision,
                              (int)change->after_revision, change->difference.aspects);
        }
    } while (entry && --limit);
    merged_log_free(log);
    return member.request_count;
}

/* An old member is asked for each entry. Returns the most requests that a new one has needed. */
static size_t assert_same_ahead(const char *key)
{
    static const enum log_unit units[] = {LOG_OF_REVISIONS, LOG_OF_COMMANDS};
    size_t most = 0;
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        struct buf expected = {0}, text = {0};
        member.refuses_runs = true;
        read_entries(key, (struct command_query){0}, units[i], SIZE_MAX, &expected);
        buf_append_u8(&expected, '\0');
        member.refuses_runs = false;
        size_t count = read_entries(key, (struct command_query){0}, units[i], SIZE_MAX, &text);
        most = count > most ? count : most;
        assert_text(&text, (const char *)expected.data);
        buf_release(&expected);
    }
    return most;
}

static void a_log_needs_no_request_for_each_entry(void **state)
{
    struct tree *tree = begin(state);
    for (uint32_t i = 1; i <= 300; i++) {
        struct kv_op save = put("/d/.f.tmp");
        save.put.value = bytes_of(&i, sizeof i);
        run("touch", i, put_number("/d", (int)i));
        run("rsync", i, save);
        run("rsync", i, renaming("/d/.f.tmp", "/d/f"));
        run("cp", i, put("/d/new"));
        run("mv", i, renaming("/d/new", "/d/old"));
        run("rm", i, removal("/d/old", ""));
        tree->clock += i % 2 * 100 * SECOND;
    }
    assert_in_range(assert_same_ahead("/d"), 1, 40);
    assert_in_range(assert_same_ahead("/d/f"), 1, 40);
}

static void reading_ahead_changes_no_entry(void **state)
{
    struct tree *tree = begin(state);
    kv_rev floor = newest(tree) + 40;
    run_random_saves();
    for (int i = 0; i <= RUN_CHANGES_MAX; i++)
        run("cp", 1000, put_number("/d/many", i));
    run("rm", 1001, removal("/d/many/", "/d/many0"));
    run("cp", 1002, put("/d/last"));
    for (int is_compacted = 0; is_compacted < 2; is_compacted++) {
        assert_same_ahead("");
        assert_same_ahead("/d");
        assert_same_ahead("/d/f");
        assert_same_ahead("/f.bak");
        if (!is_compacted)
            assert_ok(announce(tree, floor));
    }
}

static void the_work_for_runs_is_bounded(void **state)
{
    enum { COUNT = 64, SIZE = 100000 };
    struct tree *tree = begin(state);
    kv_rev revisions[COUNT];
    struct history_query runs = {
        .kind = HISTORY_EFFECTS, .scope = scope_of("/f"), .revisions = revisions};
    for (int i = 0; i < COUNT; i++) {
        assert_ok(put_file(tree, "/f", filled(i, SIZE)));
        revisions[COUNT - 1 - i] = newest(tree);
    }
    runs.revision_count = COUNT;
    struct history_result result = query(tree, runs);
    assert_in_range(result.count, 1, COUNT - 2);
    assert_int_equal(result.next, revisions[result.count]);

    for (int i = 0; i <= RUN_CHANGES_MAX; i++)
        run("cp", 1, put_number("/other", i));
    revisions[0] = run("rm", 2, removal("/other/", "/other0"));
    result = query(tree, runs);
    assert_int_equal(result.count, 0);
    assert_int_equal(result.next, revisions[0]);

    revisions[0]++;
    assert_int_equal(try_query(tree, runs, &result), ERR_FUTURE);
    revisions[0] = 0;
    assert_int_equal(try_query(tree, runs, &result), ERR_INVALID);
}

static void the_log_of_the_root_begins_at_until(void **state)
{
    static const enum log_unit units[] = {LOG_OF_REVISIONS, LOG_OF_COMMANDS};
    begin(state);
    struct command_query early = {.until = run("cp", 1, put("/a"))};
    run("mv", 2, renaming("/a", "/b"));
    for (int i = 0; i < 1000; i++)
        run("cp", 3, put_number("/d", i));
    for (size_t i = 0; i < 2 * ARRAY_COUNT(units); i++) {
        struct buf text = {0};
        size_t count = read_entries(i % 2 ? "/b" : "", early, units[i / 2], SIZE_MAX, &text);
        assert_true(bytes_starts_with(buf_bytes(&text), B("created /a ")));
        assert_true(i % 2 || count <= 3);
        buf_release(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_command_has_one_writer),
        cmocka_unit_test(each_api_request_is_a_command),
        cmocka_unit_test(a_job_has_one_session),
        cmocka_unit_test(a_pause_ends_a_command),
        cmocka_unit_test(each_redirection_is_a_command),
        cmocka_unit_test(swap_files_are_those_of_editors),
        TEST(commands_interleave),
        TEST(an_entry_has_the_net_effect),
        TEST(a_log_needs_no_request_for_each_entry),
        TEST(reading_ahead_changes_no_entry),
        TEST(the_work_for_runs_is_bounded),
        TEST(the_log_of_the_root_begins_at_until),
        TEST(large_commands_need_few_requests),
        TEST(an_endless_writer_has_entries_of_bounded_size),
        TEST(invalid_revisions_are_refused),
        TEST(filters_need_no_request_for_other_revisions),
        TEST(filters_keep_saves_and_renames),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
