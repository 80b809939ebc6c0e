/* Pauses and read-only credentials, as apply and the guard enforce them for any client. The
 * credential has the prefix /all/. */
#include "cluster/fleet/publish_guard.h"
#include "proto/base/wire.h"
#include "proto/history_edit.h"
#include "proto/level.h"
#include "proto/rollout_pause.h"
#include "tests/unit/history/fixture.h"

#define T bytes_of_text
#define SINCE (1798102800 * NS_PER_S)

static const struct publisher credential = {
    .hash = {1}, .name = "ci", .prefix = {(const uint8_t *)"/all/", 5}};

static void store_credential(struct tree *tree, bool is_read_only)
{
    struct publisher record = credential;
    char key[PUBLISHER_KEY_SIZE];
    struct buf value = {0};
    record.is_read_only = is_read_only;
    publisher_encode(&record, &value);
    (void)publisher_key(PUBLISHER_PREFIX, publisher_id(record.hash), key);
    assert_ok(put_file(tree, key, buf_bytes(&value)));
    buf_release(&value);
}

static bool add_pause(struct buf *list, const char *folder, const char *reason)
{
    struct rollout_pause pause = {T(folder), B("ann@a"), T(reason), SINCE};
    struct buf longer = {0};
    bool fits = rollout_pauses_put(buf_bytes(list), &pause, &longer);
    assert_int_equal(longer.size > 0, fits);
    if (fits)
        buf_assign(list, buf_bytes(&longer));
    buf_release(&longer);
    return fits;
}

/* Replaces all pauses. other may be NULL. */
static void store_pauses(struct tree *tree, const char *folder, const char *other)
{
    struct buf list = {0};
    assert_true(add_pause(&list, folder, "why") && (!other || add_pause(&list, other, "other")));
    assert_ok(put_file(tree, ROLLOUT_PAUSED_KEY, buf_bytes(&list)));
    buf_release(&list);
}

static void assert_list(struct bytes list, const char *expected)
{
    struct rollout_pause pause;
    struct buf text = {0};
    for (struct cursor cursor = cursor_of(list); rollout_pauses_next(&cursor, &pause);)
        buf_append_format(&text, "%.*s=%.*s ", (int)pause.folder.size,
                          pause.folder.size ? (const char *)pause.folder.data : "",
                          (int)pause.reason.size, (const char *)pause.reason.data);
    buf_append_u8(&text, 0);
    assert_string_equal(text.data, expected);
    buf_release(&text);
}

/* ---- the list ---- */

static void the_list_is_sorted_and_bounded(void **state)
{
    struct buf list = {0}, shorter = {0};
    (void)state;
    assert_true(add_pause(&list, "/b/", "1") && add_pause(&list, "/a/x/", "2") &&
                add_pause(&list, "/a/", "3") && add_pause(&list, "/b/", "4"));
    assert_list(buf_bytes(&list), "/a/=3 /a/x/=2 /b/=4 ");
    assert_false(rollout_pauses_find(buf_bytes(&list), B("/b/x/"), NULL));
    assert_true(rollout_pauses_find_overlap(buf_bytes(&list), B("/b/x/"), NULL));
    assert_true(rollout_pauses_find_overlap(buf_bytes(&list), B("/"), NULL));
    assert_false(rollout_pauses_find_overlap(buf_bytes(&list), B("/b2/"), NULL));
    rollout_pauses_remove(buf_bytes(&list), B("/a/"), &shorter);
    assert_list(buf_bytes(&shorter), "/a/x/=2 /b/=4 ");
    for (int i = 3; i <= ROLLOUT_PAUSES_MAX; i++) {
        char folder[16];
        (void)snprintf(folder, sizeof folder, "/%d/", i);
        assert_int_equal(add_pause(&list, folder, "x"), i < ROLLOUT_PAUSES_MAX);
    }
    assert_true(add_pause(&list, "/a/", "a full list takes a new reason"));
    buf_release(&list);
    buf_release(&shorter);
}

static void the_longest_reason_fits_into_the_error(void **state)
{
    char folder[300], author[ROLLOUT_AUTHOR_MAX], reason[ROLLOUT_REASON_MAX];
    struct rollout_pause pause = {bytes_of(memset(folder, '/', sizeof folder), sizeof folder),
                                  bytes_of(memset(author, 'a', sizeof author), sizeof author),
                                  bytes_of(memset(reason, 'r', sizeof reason), sizeof reason),
                                  SINCE};
    struct err err;
    (void)state;
    reason[sizeof reason - 1] = '!';
    assert_err(rollout_pause_refuse(&pause, &err), DENIED);
    assert_string_equal(err.text + strlen(err.text) - 2, "r!");
}

/* ---- apply ---- */

/* token 0: a member sends it. */
static enum err_code send_change(struct tree *tree, uint64_t token, struct history_change sent)
{
    struct kv_publisher claim = {token ? publisher_id(credential.hash) : 0, token};
    return apply(tree,
                 (struct entry_request){.kind = ENTRY_HISTORY, .change = sent, .publisher = claim},
                 NULL);
}

/* Publishes to /all: a new file /all/aTOKEN, and an edit of key. */
static enum err_code publish(struct tree *tree, uint64_t token, const char *key,
                             enum history_edit_kind kind)
{
    struct buf record = {0}, edits = {0};
    char first[32];
    (void)snprintf(first, sizeof first, "/all/a%u", (unsigned)token);
    meta_encode(&(struct meta){.has_mode = true, .mode = 0644}, &record);
    struct history_edit edit = {
        .key = T(first), .kind = HISTORY_EDIT_BYTES, .record = buf_bytes(&record), .data = B("v")};
    history_edit_append(&edit, &edits);
    edit.key = T(key);
    history_edit_append(
        kind == HISTORY_EDIT_DELETE ? &(struct history_edit){.key = edit.key, .kind = kind} : &edit,
        &edits);
    enum err_code code = send_change(tree, token,
                                     (struct history_change){.action = HISTORY_PUBLISH,
                                                             .scope = scope_of("/all"),
                                                             .unchanged_since = newest(tree),
                                                             .edits = buf_bytes(&edits)});
    buf_release(&record);
    buf_release(&edits);
    return code;
}

static void a_publish_that_touches_a_paused_folder_fails_as_a_whole(void **state)
{
    struct tree *tree = *state;
    store_credential(tree, false);
    assert_ok(put_file(tree, "/all/web/old", B("v")));
    store_pauses(tree, "/all/web/", "/all/absent/");
    kv_rev before = newest(tree);
    assert_err(publish(tree, 1, "/all/web/sites/new", HISTORY_EDIT_BYTES), DENIED);
    assert_string_equal(tree->err.text, "nothing was changed: \"/all/web/\" is paused by ann@a "
                                        "since 2026-12-24T09:00:00Z: why");
    assert_err(publish(tree, 2, "/all/web/old", HISTORY_EDIT_DELETE), DENIED);
    assert_err(publish(tree, 3, "/all/absent", HISTORY_EDIT_BYTES), DENIED);
    assert_int_equal(newest(tree), before);
    assert_ok(publish(tree, 4, "/all/web2/new", HISTORY_EDIT_BYTES));
    assert_ok(publish(tree, 5, "/all/we", HISTORY_EDIT_BYTES));
    assert_ok(publish(tree, 0, "/all/web/old", HISTORY_EDIT_BYTES));
    assert_int_equal(newest(tree), before + 3);
    store_pauses(tree, "/", NULL);
    assert_err(publish(tree, 6, "/all/web2/new", HISTORY_EDIT_BYTES), DENIED);
}

static void a_committed_publish_can_be_repeated_and_rolled_back(void **state)
{
    struct tree *tree = *state;
    store_credential(tree, false);
    assert_ok(put_file(tree, "/all/web/old", B("v")));
    assert_ok(publish(tree, 1, "/all/web/new", HISTORY_EDIT_BYTES));
    kv_rev published = newest(tree);
    store_pauses(tree, "/all/web/", NULL);
    assert_ok(publish(tree, 1, "/all/web/new", HISTORY_EDIT_BYTES));
    assert_int_equal(newest(tree), published + 1);
    assert_ok(send_change(tree, 2,
                          (struct history_change){.action = HISTORY_RESTORE,
                                                  .scope = scope_of("/all"),
                                                  .revision = published - 1,
                                                  .unchanged_since = published}));
    assert_int_equal(newest(tree), published + 2);
}

static void a_lower_level_ignores_the_key_as_its_older_members_do(void **state)
{
    struct tree *tree = *state;
    tree_set_level(tree, LEVEL_PAUSES - 1);
    store_credential(tree, false);
    store_pauses(tree, "/all/", NULL);
    assert_ok(publish(tree, 1, "/all/web", HISTORY_EDIT_BYTES));
    tree_set_level(tree, LEVEL_PAUSES);
    assert_err(publish(tree, 2, "/all/web", HISTORY_EDIT_BYTES), DENIED);
}

static void apply_refuses_a_read_only_credential(void **state)
{
    struct tree *tree = *state;
    uint64_t id = publisher_id(credential.hash);
    struct entry_request grant = {.kind = ENTRY_LEASE_GRANT,
                                  .lease = {.id = (int64_t)publisher_number(id, 1), .ttl_s = 20},
                                  .lease_owner = id,
                                  .publisher.id = id};
    store_credential(tree, true);
    assert_err(publish(tree, 1, "/all/web", HISTORY_EDIT_BYTES), DENIED);
    assert_non_null(strstr(tree->err.text, "read-only"));
    assert_err(apply(tree, grant, NULL), DENIED);
    store_credential(tree, false);
    assert_ok(apply(tree, grant, NULL));
}

/* Releases up to 1.2 accept a record only if its field 1 has the size of a hash. */
static void older_releases_find_no_hash_in_a_read_only_credential(void **state)
{
    struct publisher record = credential, decoded;
    struct buf value = {0};
    (void)state;
    record.is_read_only = true;
    publisher_encode(&record, &value);
    assert_int_equal(wire_find_bytes(buf_bytes(&value), 1).size, 0);
    assert_true(publisher_decode(buf_bytes(&value), &decoded) && decoded.is_read_only);
    assert_memory_equal(decoded.hash, record.hash, sizeof record.hash);
    buf_release(&value);
}

/* ---- the guard ---- */

static void the_guard_proposes_nothing_for_a_read_only_credential(void **state)
{
    static const struct socket_request writes[] = {
        {.kind = SOCKET_TXN},
        {.kind = SOCKET_LEASE, .lease_use = SOCKET_LEASE_STAGE},
        {.kind = SOCKET_HISTORY_CHANGE}};
    struct tree *tree = *state;
    struct publisher record = credential;
    for (size_t i = 0; i < 2 * ARRAY_COUNT(writes); i++) {
        struct publish_request request = {.request = writes[i / 2]};
        struct publish_guard guard = {.publisher = &record, .arena = &tree->arena};
        record.is_read_only = i % 2;
        assert_int_equal(publish_guard_admit(&guard, &request, &tree->err),
                         record.is_read_only ? ERR_DENIED : ERR_OK);
    }
}

/* expected NULL: the credential finds no key. */
static void assert_shown(struct tree *tree, const char *expected)
{
    const struct publish_request request = {
        .request = {.kind = SOCKET_RANGE, .range.key = B(ROLLOUT_PAUSED_KEY)}};
    struct publish_guard guard = {.publisher = &credential, .arena = &tree->arena};
    struct socket_response response = {0};
    assert_ok(publish_guard_admit(&guard, &request, &tree->err));
    assert_ok(store_read(tree->store, &guard.main, 0));
    publish_guard_filter(&guard, &response);
    assert_int_equal(response.result.range.count, expected != NULL);
    if (expected)
        assert_list(response.result.range.items[0].value, expected);
    kv_request_release(&guard.main);
}

static void a_credential_reads_only_the_pauses_that_overlap_its_prefix(void **state)
{
    struct tree *tree = *state;
    store_pauses(tree, "/all/web/", "/all2/");
    assert_shown(tree, "/all/web/=why ");
    store_pauses(tree, "/", "/secret/");
    assert_shown(tree, "/=why ");
    store_pauses(tree, "/secret/", NULL);
    assert_shown(tree, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_list_is_sorted_and_bounded),
        cmocka_unit_test(the_longest_reason_fits_into_the_error),
        TEST(a_publish_that_touches_a_paused_folder_fails_as_a_whole),
        TEST(a_committed_publish_can_be_repeated_and_rolled_back),
        TEST(a_lower_level_ignores_the_key_as_its_older_members_do),
        TEST(apply_refuses_a_read_only_credential),
        cmocka_unit_test(older_releases_find_no_hash_in_a_read_only_credential),
        TEST(the_guard_proposes_nothing_for_a_read_only_credential),
        TEST(a_credential_reads_only_the_pauses_that_overlap_its_prefix),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
