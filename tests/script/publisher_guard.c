/* Sends every kind of request with a publishing credential, for tests/script/publish-join.
 *
 *     publisher_guard DATA CREDENTIAL
 *
 * The credential has the prefix /app/, and is revoked at the end. /app belongs to 1234:1234. The
 * files /app/large and /secret/large are in pieces; /app/setuid has that bit; /app/linked and
 * /secret/linked are one file. Hosts of the group "web" have /app/, and those of "vault" /secret/.
 *
 * The client ci uses the credential, and admin the member's own socket. The rules under test are in
 * cluster/fleet/publish_guard.h and mvcc/store/publishers.h. The tests build on each other.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/fleet/publish_link.h"
#include "cluster/fleet/report_table.h"
#include "cluster/serve/join_source.h"
#include "proto/history_edit.h"
#include "proto/pieces.h"
#include "mvcc/history/publisher.h"
#include "proto/rollout.h"

#define OWNER 1234
#define T bytes_of_text

static struct client admin, ci;
static struct host_invitation credential;
static struct socket_response response; /* of the last expect */
static struct arena arena;
static int failures;

static void holds(const char *what, bool condition)
{
    if (!condition)
        printf("wrong: %s\n", what);
    failures += !condition;
}

static void expect(struct client *client, const char *what, struct socket_request request,
                   enum err_code wanted)
{
    struct err err = {0};
    response = (struct socket_response){0};
    enum err_code code = client_call(client, &request, &response, &err);
    if (code != wanted)
        printf("%s instead of %s: %s\n", err_name(code), err_name(wanted), err.text);
    holds(what, code == wanted);
}

/* ---- requests ---- */

static struct bytes keep(struct buf *buf)
{
    struct bytes kept = arena_copy(&arena, buf_bytes(buf));
    buf_release(buf);
    return kept;
}

static struct socket_request range(const char *key, const char *end)
{
    return (struct socket_request){.kind = SOCKET_RANGE,
                                   .range = {.key = T(key), .range_end = T(end)}};
}

static kv_rev newest(void)
{
    struct socket_request request = range("/", "");
    struct socket_response own;
    CHECK(client_call(&admin, &request, &own, NULL) == ERR_OK);
    return own.revision;
}

/* Reads a piece. subject names the file that is claimed to contain it. */
static struct socket_request piece(uint64_t id, const char *subject)
{
    return (struct socket_request){.kind = SOCKET_RANGE,
                                   .range = {.key = piece_key(id, &arena), .revision = newest()},
                                   .subject = T(subject)};
}

static struct socket_request locks(const char *subject)
{
    struct socket_request request = range(KV_LOCK_PREFIX "1/", KV_LOCK_PREFIX "10");
    request.range.count_only = true;
    request.subject = T(subject);
    return request;
}

static struct socket_request txn(struct kv_op op)
{
    struct kv_op *kept = ARENA_NEW(&arena, struct kv_op);
    *kept = op;
    return (struct socket_request){.kind = SOCKET_TXN,
                                   .txn = {.success = kept, .success_count = 1}};
}

static struct socket_request put(struct bytes key, struct bytes value, int64_t lease_id)
{
    return txn(
        (struct kv_op){.kind = KV_OP_PUT, .put = {.key = key, .value = value, .lease = lease_id}});
}

static struct socket_request delete_key(struct bytes key)
{
    return txn((struct kv_op){.kind = KV_OP_DELETE, .del.key = key});
}

static struct socket_request stage(uint64_t id, int64_t lease_id)
{
    static const uint8_t content[2 * VALUE_INLINE_MAX];
    return put(piece_key(id, &arena), bytes_of(content, sizeof content), lease_id);
}

static struct socket_request lease(enum socket_lease_use use, int64_t id, int64_t ttl_s)
{
    return (struct socket_request){
        .kind = SOCKET_LEASE, .lease = {.id = id, .ttl_s = ttl_s}, .lease_use = use};
}

static struct socket_request query(enum history_query_kind kind, const char *folder)
{
    return (struct socket_request){.kind = SOCKET_HISTORY_QUERY,
                                   .query = {.kind = kind, .scope.key = T(folder)}};
}

static struct socket_request change(enum history_action action, const char *folder, kv_rev revision,
                                    kv_rev since)
{
    return (struct socket_request){.kind = SOCKET_HISTORY_CHANGE,
                                   .change = {.action = action,
                                              .scope.key = T(folder),
                                              .revision = revision,
                                              .name = T("pin"),
                                              .unchanged_since = since}};
}

static struct socket_request publish(const char *folder, struct history_edit edit, struct meta meta)
{
    struct socket_request request = change(HISTORY_PUBLISH, folder, 0, newest());
    struct buf record = {0}, edits = {0};
    meta_encode(&meta, &record);
    edit.record = keep(&record);
    history_edit_append(&edit, &edits);
    request.change.edits = keep(&edits);
    return request;
}

static struct socket_request file(const char *key, struct meta meta)
{
    struct history_edit edit = {.key = T(key), .kind = HISTORY_EDIT_BYTES, .data = T("new")};
    return publish("/app", edit, meta);
}

static struct socket_request folder(const char *key, enum history_edit_kind kind, uint32_t mode)
{
    return publish("/app", (struct history_edit){.key = T(key), .is_directory = true, .kind = kind},
                   (struct meta){.type = META_DIRECTORY, .has_mode = true, .mode = mode});
}

/* Publishes /app/copy with content from the piece id. */
static struct socket_request from_piece(enum history_edit_kind kind, uint64_t id)
{
    struct buf list = {0};
    piece_list_append(&list, &(uint64_t){0}, &(struct piece_extent){.id = id, .size = 100});
    struct history_edit edit = {
        .key = T("/app/copy"), .kind = kind, .data = keep(&list), .piece = id};
    return publish("/app", edit, (struct meta){.has_owner = true, .uid = OWNER, .gid = OWNER});
}

static uint64_t first_piece(const char *key)
{
    struct socket_request request = range(key, "");
    struct piece_extent extent;
    request.range.want_lists = true;
    expect(&admin, key, request, ERR_OK);
    CHECK(response.result.range.count && response.result.range.items[0].is_in_pieces);
    struct piece_cursor cursor = {.list = cursor_of(response.result.range.items[0].value)};
    CHECK(piece_cursor_next(&cursor, &extent));
    return extent.id;
}

static struct meta stored_meta(const char *key)
{
    struct meta meta;
    expect(&admin, key, range(key, ""), ERR_OK);
    CHECK(response.result.range.count);
    CHECK(!meta_decode(arena_copy(&arena, response.result.range.items[0].value), &arena, &meta));
    return meta;
}

#define ALLOWED(request) expect(&ci, #request, request, ERR_OK)
#define REFUSED(request) expect(&ci, #request, request, ERR_DENIED)

/* ---- tests ---- */

static void test_kinds(void)
{
    ALLOWED((struct socket_request){.kind = SOCKET_STATUS});
    holds("the status has no text", response.status.size == 0);
    REFUSED((struct socket_request){.kind = SOCKET_STOP});
    REFUSED(((struct socket_request){.kind = SOCKET_COMPACT, .compact.revision = 2}));
    for (int action = SOCKET_MOUNT_ADOPT; action <= SOCKET_MOUNT_REMOUNT; action++)
        REFUSED(((struct socket_request){.kind = SOCKET_MOUNT, .mount.action = action}));
    for (int action = SOCKET_MEMBER_LIST; action < SOCKET_MEMBER_REPORTS; action++)
        REFUSED(((struct socket_request){.kind = SOCKET_MEMBER, .member.action = action}));
    for (int kind = HISTORY_LOG; kind <= HISTORY_LIST; kind++)
        expect(&ci, "a query", query(kind, "/app"),
               kind == HISTORY_LOG || kind == HISTORY_DIFF ? ERR_OK : ERR_DENIED);
    REFUSED(change(HISTORY_PIN, "/app", 0, 0));
    REFUSED(change(HISTORY_UNPIN, "/app", 0, 0));
    REFUSED(change(HISTORY_RESTORE, "/app", newest() - 1, newest()));
    REFUSED(change(HISTORY_UNGUARD, "/app", 0, newest()));
    REFUSED(put(T("/app/a"), T("x"), 0));
    REFUSED(put(T(ROLLOUT_FOLDERS_KEY), T(""), 0));
    REFUSED(put(T(ROLLOUT_RECORD_PREFIX "/app/"), T(""), 0));
    REFUSED(delete_key(T(ROLLOUT_CHANGED_PREFIX "/app/")));
    REFUSED(txn((struct kv_op){.kind = KV_OP_RANGE, .range.key = T("/secret/large")}));
    REFUSED(txn((struct kv_op){.kind = KV_OP_RENAME,
                               .rename = {T("/secret/large"), T("/app/x"), .is_link = true}}));
}

static void test_reads(void)
{
    static const char *const outside[][2] = {{"/secret/large", ""},
                                             {"/app", ""},
                                             {"/app2/a", ""},
                                             {"/app/", "/z"},
                                             {FLEET_KEY_KEY, ""},
                                             {KV_META_PREFIX "/secret/large", ""},
                                             {KV_META_PREFIX "/app", ""},
                                             {KV_DIR_PREFIX "/secret", ""},
                                             {KV_DIR_PREFIX, ""},
                                             {ROLLOUT_RECORD_PREFIX "/secret/", ""},
                                             {KV_NOTE_KEY, ""},
                                             {FLEET_HOST_PREFIX, KV_FLEET_END},
                                             {PUBLISHER_PREFIX, KV_FLEET_END},
                                             {KV_PIECE_PREFIX, KV_FLEET_END}};
    for (size_t i = 0; i < ARRAY_COUNT(outside); i++)
        expect(&ci, outside[i][0], range(outside[i][0], outside[i][1]), ERR_DENIED);
    ALLOWED(range("/app/linked", ""));
    ALLOWED(range(KV_META_PREFIX "/app/linked", ""));
    ALLOWED(range(KV_DIR_PREFIX "/app", ""));
    uint64_t own = first_piece("/app/large"), other = first_piece("/secret/large");
    ALLOWED(piece(own, "/app/large"));
    holds("the piece is read", response.result.range.count == 1);
    REFUSED(piece(own, ""));
    REFUSED(piece(other, "/app/large"));
    REFUSED(piece(other, "/secret/large"));
    ALLOWED(locks("/app/large"));
    REFUSED(locks("/secret/large"));
    REFUSED(query(HISTORY_DIFF, ""));
    REFUSED(query(HISTORY_DIFF, "/app2"));
    REFUSED(query(HISTORY_LOG, "/secret"));
    struct socket_request log = query(HISTORY_LOG, "");
    expect(&admin, "a change outside", put(T("/secret/new"), T("x"), 0), ERR_OK);
    ALLOWED(log);
    holds("the log of the root has only changes of the prefix",
          response.history.count && response.history.points[0].revision < newest());
    log.query.want_notes = true;
    REFUSED(log);
}

/* Returns true if text is anywhere in the raw bytes of the last response. */
static bool mentions(const struct client *client, const char *text)
{
    return memmem(client->in.data, client->in.size, text, strlen(text)) != NULL;
}

static void test_records(void)
{
    const struct socket_request requests[] = {
        range(FLEET_HOST_PREFIX, KV_FLEET_PREFIX "host0"),
        {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_REPORTS}};
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        expect(&admin, "all hosts", requests[i], ERR_OK);
        holds("the member has both groups", mentions(&admin, "vault") && mentions(&admin, "web"));
        ALLOWED(requests[i]);
        holds("only hosts of the prefix are shown",
              !mentions(&ci, "vault") && mentions(&ci, "web"));
    }
}

/* Stores the record of a rollout whose texts are all cause. The widest prefix of its hosts is
 * outer_size bytes shorter than its folder. The policy has ended, so the leader leaves the record
 * alone. */
static void put_rollout(const char *key, const char *cause, uint32_t outer_size)
{
    struct rollout_record record = {
        .policy = {.steps = {{.kind = ROLLOUT_STEP_PERCENT, .number = 100}}, .step_count = 1},
        .state = ROLLOUT_ENDED,
        .confirmed = 2,
        .progress.outer_size = outer_size,
        .results = {{.outcome = ROLLOUT_FAILED, .first = 2, .target = 2, .outer_size = outer_size}},
        .result_count = 1};
    char *texts[] = {record.cause, record.results[0].cause, record.progress.failed_hosts,
                     record.progress.late_hosts, record.progress.excused_hosts};
    struct buf value = {0};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        (void)snprintf(texts[i], ROLLOUT_TEXT_SIZE, "%s", cause);
    rollout_record_encode(&record, &value);
    expect(&admin, key, put(T(key), keep(&value), 0), ERR_OK);
}

static void test_rollouts(void)
{
    put_rollout(ROLLOUT_RECORD_PREFIX "/", "classified", 0);
    put_rollout(ROLLOUT_RECORD_PREFIX "/secret/", "classified", 0);
    /* A host of the first has the prefix /, and so may quote any file. Those of the second have at
     * most /app/. */
    put_rollout(ROLLOUT_RECORD_PREFIX "/app/wide/", "classified", strlen("app/wide/"));
    put_rollout(ROLLOUT_RECORD_PREFIX "/app/narrow/", "public", strlen("narrow/"));
    expect(&admin, "hosts", put(T(ROLLOUT_ADMITTED_PREFIX "/"), T("classified"), 0), ERR_OK);
    expect(&admin, "a guard", put(T(ROLLOUT_GUARD_PREFIX "/"), T("classified"), 0), ERR_OK);
    ALLOWED(range(ROLLOUT_PREFIX, ROLLOUT_END));
    /* Those of /, /app/wide/ and /app/narrow/. */
    holds("the rollouts that overlap are shown", response.result.range.count == 3);
    holds("only texts of hosts within the prefix are shown",
          mentions(&ci, "public") && !mentions(&ci, "classified") && !mentions(&ci, "secret"));
    /* The leader deletes the malformed guard, which would make a revision later. */
    expect(&admin, "its end", delete_key(T(ROLLOUT_GUARD_PREFIX "/")), ERR_OK);
}

/* The ids of a publisher begin with bits of its own id (mvcc/history/publisher.h), so flipping bit 50
 * leaves its range. The lease foreign is in that range, but admin has granted it. A time to live of
 * 0 revokes a lease. */
static void test_pieces(void)
{
    uint64_t id = publisher_number(ci.publisher, UINT64_C(1) << 60);
    int64_t own = (int64_t)id, foreign = own + 1;
    uint64_t secret = first_piece("/secret/large");
    REFUSED(lease(SOCKET_LEASE_REPACK, own, 20));
    REFUSED(lease(SOCKET_LEASE_STAGE, own ^ INT64_C(1) << 50, 20));
    REFUSED(lease(SOCKET_LEASE_STAGE, own, 3600));
    ALLOWED(lease(SOCKET_LEASE_STAGE, own, PUBLISHER_LEASE_MAX_S));
    ALLOWED(lease(SOCKET_LEASE_RENEW, own, 20));
    expect(&admin, "another lease", lease(SOCKET_LEASE_STAGE, foreign, 600), ERR_OK);
    REFUSED(lease(SOCKET_LEASE_RENEW, foreign, 20));
    REFUSED(lease(SOCKET_LEASE_STAGE, foreign, 0));
    REFUSED(stage(id, foreign));
    REFUSED(stage(id, 0));
    REFUSED(stage(id ^ UINT64_C(1) << 50, own));
    ALLOWED(stage(id, own));
    ALLOWED(stage(id + 1, own));
    expect(&ci, "a list with a foreign piece", from_piece(HISTORY_EDIT_LIST, secret), ERR_CONFLICT);
    expect(&ci, "a copy of it", from_piece(HISTORY_EDIT_PIECE, secret), ERR_CONFLICT);
    ALLOWED(from_piece(HISTORY_EDIT_LIST, id));
    expect(&ci, "a published piece", from_piece(HISTORY_EDIT_LIST, id), ERR_CONFLICT);
    ALLOWED(lease(SOCKET_LEASE_STAGE, own, 0));
    ALLOWED(lease(SOCKET_LEASE_STAGE, own, PUBLISHER_LEASE_MAX_S));
    expect(&ci, "the id of a deleted piece", stage(id + 1, own), ERR_EXISTS);
}

/* Publishes the mode given, expects the mode stored, and undoes the change. */
static void check_mode_after(const char *what, uint32_t given, uint32_t stored)
{
    struct meta meta = stored_meta(KV_META_PREFIX "/app/setuid");
    struct history_edit edit = {.key = T("/app/setuid"), .kind = HISTORY_EDIT_ATTRIBUTES};
    meta.mode = given;
    ALLOWED(publish("/app", edit, meta));
    kv_rev published = response.revision;
    holds(what, stored_meta(KV_META_PREFIX "/app/setuid").mode == stored);
    ALLOWED(change(HISTORY_RESTORE, "/app", published - 1, published));
}

static void test_modes_of_setuid_file(void)
{
    check_mode_after("a narrower mode stays set-ID", 04750, 04750);
    check_mode_after("a wider mode does not", 04775, 0775);
    check_mode_after("nor does one that is partly wider", 04770, 0770);
}

static void test_changes(void)
{
    const struct meta plain = {0};
    struct meta_xattr capability = {XATTR_CAPABILITY, T("x")};
    REFUSED(publish("/secret", (struct history_edit){.key = T("/secret/large")}, plain));
    REFUSED(publish("", (struct history_edit){.key = T("/app/large")}, plain));
    expect(&ci, "an edit outside the scope", file("/secret/x", plain), ERR_INVALID);
    REFUSED(file("/app", plain));
    REFUSED(folder("/app", HISTORY_EDIT_DELETE, 0755));
    REFUSED(folder("/app/d", HISTORY_EDIT_ATTRIBUTES, 02755));
    ALLOWED(folder("/app/d", HISTORY_EDIT_ATTRIBUTES, 0755));
    REFUSED(file("/app/x", (struct meta){.has_owner = true, .gid = OWNER}));
    REFUSED(file("/app/x", (struct meta){.has_owner = true, .uid = OWNER}));
    REFUSED(file("/app/x", (struct meta){.has_mode = true, .mode = 04755}));
    REFUSED(file("/app/x", (struct meta){.xattrs = &capability, .xattr_count = 1}));
    ALLOWED(file("/app/x", plain));
    holds("a new file has the folder's owner", stored_meta(KV_META_PREFIX "/app/x").uid == OWNER);
    REFUSED(file("/app/x", plain)); /* now it exists, and the record must keep its owner */
    ALLOWED(file("/app/linked", stored_meta(KV_META_PREFIX "/app/linked")));
    expect(&admin, "the other link", range("/secret/linked", ""), ERR_OK);
    holds("it is unchanged", bytes_equal(response.result.range.items[0].value, T("old\n")));
    test_modes_of_setuid_file();
    ALLOWED(file("/app/setuid", stored_meta(KV_META_PREFIX "/app/setuid")));
    kv_rev published = response.revision;
    holds("new content is not set-ID", stored_meta(KV_META_PREFIX "/app/setuid").mode == 0755);
    /* It may restore only the state just before its own change, and only in its prefix. */
    REFUSED(change(HISTORY_RESTORE, "/app", published - 2, published));
    REFUSED(change(HISTORY_RESTORE, "/secret", published - 1, published));
    ALLOWED(change(HISTORY_RESTORE, "/app", published - 1, published));
}

/* A child sends the change first. That makes the connection useless to its parent, which therefore
 * repeats the change, after the folder has returned to its old state. */
static void test_retry(void)
{
    struct socket_request request = file("/app/once", (struct meta){0});
    int status;
    (void)fflush(stdout);
    pid_t child = fork();
    if (child == 0)
        _exit(client_call(&ci, &request, &response, NULL) != ERR_OK);
    CHECK(waitpid(child, &status, 0) == child && status == 0);
    expect(&admin, "the first attempt", range("/app/once", ""), ERR_OK);
    CHECK(response.result.range.count == 1);
    kv_rev published = response.result.range.items[0].mod_revision;
    expect(&admin, "the undo", delete_key(T("/app/once")), ERR_OK);
    ALLOWED(request);
    holds("the retry has the revision of the first attempt",
          response.revision == published && response.result.txn.succeeded);
    expect(&admin, "the file", range("/app/once", ""), ERR_OK);
    holds("the retry has changed nothing", response.result.range.count == 0);
}

static void set_expiry(kv_time expires)
{
    struct publisher record;
    struct buf value = {0};
    char space[PUBLISHER_KEY_SIZE];
    struct bytes key = publisher_key(PUBLISHER_PREFIX, ci.publisher, space);
    expect(&admin, "the credential", range(space, ""), ERR_OK);
    CHECK(response.result.range.count &&
          publisher_decode(response.result.range.items[0].value, &record));
    record.expires = expires;
    publisher_encode(&record, &value);
    expect(&admin, "its expiry", put(key, keep(&value), 0), ERR_OK);
}

/* A call that is open when the credential expires cannot keep its staged pieces alive. */
static void test_leftovers(void)
{
    uint64_t id = publisher_number(ci.publisher, UINT64_C(1) << 61);
    struct socket_request staged = {.kind = SOCKET_RANGE, .range.key = piece_key(id, &arena)};
    ALLOWED(lease(SOCKET_LEASE_STAGE, (int64_t)id, PUBLISHER_LEASE_MAX_S));
    ALLOWED(stage(id, (int64_t)id));
    set_expiry(1); /* long ago */
    REFUSED(lease(SOCKET_LEASE_RENEW, (int64_t)id, 20));
    REFUSED(lease(SOCKET_LEASE_STAGE, (int64_t)id + 1, 20));
    set_expiry(0); /* never */
    ALLOWED(lease(SOCKET_LEASE_STAGE, (int64_t)id, 0));
    expect(&admin, "the piece", staged, ERR_OK);
    holds("it has ended with its lease", response.result.range.count == 0);
}

/* Each request has a connection of its own, which was opened before the revocation. */
static void test_revocation(void)
{
    uint64_t id = publisher_number(ci.publisher, UINT64_C(1) << 60);
    const struct socket_request requests[] = {
        range("/app/linked", ""),
        query(HISTORY_DIFF, "/app"),
        {.kind = SOCKET_STATUS},
        {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_REPORTS},
        lease(SOCKET_LEASE_RENEW, (int64_t)id, 20),
        stage(id + 2, (int64_t)id),
        file("/app/late", (struct meta){0})};
    struct client connected[ARRAY_COUNT(requests)];
    char space[PUBLISHER_KEY_SIZE];
    struct err err;
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++)
        CHECK(publish_link_open(&connected[i], &credential, NULL, &err) == ERR_OK);
    expect(&admin, "the revocation",
           delete_key(publisher_key(PUBLISHER_PREFIX, ci.publisher, space)), ERR_OK);
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        expect(&connected[i], "a request after the revocation", requests[i], ERR_DENIED);
        client_close(&connected[i]);
    }
}

int main(int argc, char **argv)
{
    struct buf text = {0};
    struct err err;
    CHECK(argc == 3);
    if (client_open(&admin, argv[1], &err) || join_source_load(argv[2], &text, &err) ||
        publish_credential_parse(buf_bytes(&text), &credential, &err) ||
        publish_link_open(&ci, &credential, NULL, &err)) {
        printf("%s\n", err.text);
        return EXIT_FAILURE;
    }
    buf_release(&text);
    test_kinds();
    test_reads();
    test_records();
    test_rollouts();
    test_pieces();
    test_changes();
    test_retry();
    test_leftovers();
    test_revocation();
    client_close(&ci);
    client_close(&admin);
    arena_release(&arena);
    return failures ? EXIT_FAILURE : EXIT_SUCCESS;
}
