/* The hosts' protocol and the fleet's records have the bytes of release 0.3, and match the schema.
 *
 * Each case encodes a value, compares the result with the output of 0.3's encoder, decodes it, and
 * encodes it again.
 */
#include "cluster/fleet/host_protocol.h"
#include "cluster/fleet/report_table.h"
#include "proto/message_pb.h"
#include "proto/schema/feed.pb-c.h"
#include "proto/schema/fleet.pb-c.h"
#include "proto/schema/hosts.pb-c.h"
#include "proto/schema/report.pb-c.h"
#include "tests/test.h"

enum { GOLDEN_SIZE_MAX = 512, NOW_MS = 1000000 };

#define HOST_KEY BYTES_LITERAL(FLEET_HOST_PREFIX "0123456789abcdef0123456789abcdef")

static const struct host_report full_report = {
    .cluster_id = UINT64_MAX,
    .revision = 300,
    .through = 301,
    .hook = {HOOK_FAILED, 298, 299, true, 124, "timed out", HOOK_ON_CHANGE, 0},
    .version = "0.3.0",
    .problem = "disk full"};

static const struct feed_position full_position = {7, {300, -2}, 1700000000000000000, true, 0, {0}};

static struct buf encoded;

/* Compares encoded with the golden bytes, and clears it. The result lives until the next call. */
static struct bytes expect_bytes(const char *hex)
{
    static uint8_t golden[GOLDEN_SIZE_MAX];
    char actual[2 * GOLDEN_SIZE_MAX + 1];
    size_t size = encoded.size;
    assert_true(size <= sizeof golden);
    hex_format(buf_bytes(&encoded), actual);
    assert_string_equal(actual, hex);
    assert_true(hex_parse(hex, golden, size));
    buf_release(&encoded);
    return bytes_of(golden, size);
}

/* As expect_bytes. protobuf-c must also know every field, and reproduce the bytes. */
static struct bytes expect(const ProtobufCMessageDescriptor *type, const char *hex)
{
    struct arena arena = {0};
    ProtobufCMessage *message = message_unpack(type, expect_bytes(hex), &arena);
    assert_non_null(message);
    assert_int_equal(message->n_unknown_fields, 0);
    message_append(message, &encoded);
    arena_release(&arena);
    return expect_bytes(hex);
}

/* ---- records ---- */

static void check_host(struct fleet_host host, const char *hex)
{
    fleet_host_encode(&host, &encoded);
    struct kv_item item = {.key = HOST_KEY, .value = expect(&fleet__host__descriptor, hex)};
    assert_true(fleet_host_decode(&item, &host));
    fleet_host_encode(&host, &encoded);
    expect_bytes(hex);
}

static void check_invitation(struct fleet_invitation invitation, const char *hex)
{
    fleet_invitation_encode(&invitation, &encoded);
    struct kv_item item = {.value = expect(&fleet__invitation__descriptor, hex)};
    assert_true(fleet_invitation_decode(&item, &invitation));
    fleet_invitation_encode(&invitation, &encoded);
    expect_bytes(hex);
}

/* For the records whose decoders take only the value. */
#define CHECK_RECORD(name, hex, ...)                                                               \
    do {                                                                                           \
        struct fleet_##name decoded;                                                               \
        fleet_##name##_encode(&(struct fleet_##name){__VA_ARGS__}, &encoded);                      \
        assert_true(fleet_##name##_decode(expect(&fleet__##name##__descriptor, hex), &decoded));   \
        fleet_##name##_encode(&decoded, &encoded);                                                 \
        expect_bytes(hex);                                                                         \
    } while (0)

static void records_keep_their_bytes(void **state)
{
    (void)state;
    check_host((struct fleet_host){.name = "a", .group = "b"},
               "0a016112016222002a1000000000000000000000000000000000");
    struct fleet_host stopped = {.name = "a", .group = "b", .last_run = {5, 6, 7}};
    check_host(stopped, "0a016112016222002a1000000000000000000000000000000000");
    stopped.stop = FLEET_STOP_CLEAN;
    check_host(stopped,
               "0a016112016222002a10000000000000000000000000000000006801800105880106900107");
    check_host((struct fleet_host){.name = "web1",
                                   .group = "web",
                                   .mountpoint = "/etc/x",
                                   .prefix = BYTES_LITERAL("/x/"),
                                   .machine = {1, 2},
                                   .invitation = UINT64_MAX,
                                   .rights = 3,
                                   .enrolled = 400,
                                   .seen = INT64_MAX},
               "0a047765623112037765621a062f6574632f7822032f782f2a1001020000000000000000"
               "00000000000030ffffffffffffffffff01380340900348ffffffffffffffff7f");
    check_invitation((struct fleet_invitation){.group = "b"},
                     "0a2000000000000000000000000000000000000000000000000000000000000000001201"
                     "621a0020002800");
    check_invitation((struct fleet_invitation){.hash = {1, 2},
                                               .group = "web",
                                               .prefix = BYTES_LITERAL("/x/"),
                                               .uses = INT32_MAX,
                                               .expires = 400},
                     "0a2001020000000000000000000000000000000000000000000000000000000000001203"
                     "7765621a032f782f20ffffffff07289003");
    CHECK_RECORD(revocation, "08001000", 0);
    CHECK_RECORD(revocation, "08ffffffffffffffffff01109003", UINT64_MAX, 400);
    CHECK_RECORD(adoption, "08001000", 0);
    CHECK_RECORD(adoption, "08ffffffffffffffffff01109003", UINT64_MAX, 400);
    CHECK_RECORD(key, "0a200100000000000000000000000000000000000000000000000000000000000000",
                 .current = {{1}});
    CHECK_RECORD(key,
                 "0a2001000000000000000000000000000000000000000000000000000000000000001220"
                 "0200000000000000000000000000000000000000000000000000000000000000",
                 .current = {{1}}, .next = {{2}}, .has_next = true);
    CHECK_RECORD(member, "08001200", 0);
    CHECK_RECORD(member, "08ac021207613a312c623a321801", 300, BYTES_LITERAL("a:1,b:2"), true);
    CHECK_RECORD(mount, "08011200", .member_id = 1);
    CHECK_RECORD(mount, "08ac0212032f782f", 300, BYTES_LITERAL("/x/"));
}

/* ---- the call ---- */

static void check_request(struct host_request request, const char *hex)
{
    host_request_encode(&request, &encoded);
    assert_true(host_request_decode(expect(&concordfs__host_request__descriptor, hex), &request));
    host_request_encode(&request, &encoded);
    expect_bytes(hex);
}

static void check_response(struct host_response response, const char *hex)
{
    host_response_encode_head(&response, &encoded);
    buf_append(&encoded, response.feed);
    assert_true(
        host_response_decode(expect(&concordfs__host_response__descriptor, hex), &response));
    host_response_encode_head(&response, &encoded);
    buf_append(&encoded, response.feed);
    expect_bytes(hex);
}

static void the_call_keeps_its_bytes(void **state)
{
    (void)state;
    struct host_hello hello = {.version = FEED_VERSION,
                               .position = full_position,
                               .secret = {1, 2},
                               .machine = {3, 4},
                               .name = "web1",
                               .mountpoint = "/etc/x",
                               .was_displaced = true};
    check_request((struct host_request){0}, "");
    check_request((struct host_request){.has_report = true}, "1200");
    check_request(
        (struct host_request){.has_hello = true, .hello = {.version = FEED_VERSION, .name = "a"}},
        "0a2d0801120240011a1000000000000000000000000000000000221000000000000000000000"
        "0000000000002a0161");
    check_request(
        (struct host_request){
            .has_hello = true,
            .hello = {.version = FEED_VERSION, .name = "a", .role = {FLEET_KIND_SYNC, "/"}}},
        "0a320801120240011a1000000000000000000000000000000000221000000000000000000000"
        "0000000000002a016160026a012f");
    check_request((struct host_request){true, true, hello, full_report, 500, true},
                  "0a560801121e080710ac0218feffffffffffffffff01208080a8b1e39fe7cb17280140011a10"
                  "010200000000000000000000000000002210030400000000000000000000000000002a04"
                  "7765623132062f6574632f783801123a08ffffffffffffffffff0110ac0218ad02220530"
                  "2e332e302a096469736b2066756c6c300238aa0240ab024801507c5a0974696d6564206f"
                  "757418f4032001");
    check_response((struct host_response){0}, "");
    check_response((struct host_response){.retry = 7}, "2807");
    check_response((struct host_response){.ignores_invitation = true}, "3801");
    check_response((struct host_response){"web", false, false, BYTES_LITERAL("key/a:1"),
                                          BYTES_LITERAL("why"), 0, BYTES_LITERAL("\x4a\x00")},
                   "0a0377656212076b65792f613a311a0377687922024a00");
}

/* ---- pages of reports ---- */

static void encode_page(const struct report_table *table, const struct report_page *page)
{
    report_page_encode(page, NOW_MS, &encoded);
    report_table_read(table, 0, SIZE_MAX, NOW_MS, &(struct report_page){0}, &encoded);
}

static void pages_keep_their_bytes(void **state)
{
    (void)state;
    const char *hex = "0801100518062007280132020800320c0802120162200028c80130013a0608003000"
                      "38003a530802120269641a032f782f2203776562280130c8013801423a08ffffffffffff"
                      "ffffff0110ac0218ad022205302e332e302a096469736b2066756c6c300238aa0240ab02"
                      "4801507c5a0974696d6564206f7574";
    struct report_page page = {.is_request = true,
                               .cursor = {5, 6},
                               .token = 7,
                               .has_more = true,
                               .source_count = 2,
                               .sources = {{0, "", REPORT_NEVER, REPORT_NEVER, REPORT_NEVER},
                                           {2, "b", NOW_MS, NOW_MS - 200, NOW_MS - 1}}};
    struct report_table table, copy;
    report_table_init(&table, 1);
    report_table_init(&copy, 2);
    struct report_entry *entry = report_table_change(&table, 0, BYTES_EMPTY);
    entry->connected_ms = entry->seen_ms = NOW_MS;
    entry = report_table_change(&table, 2, BYTES_LITERAL("id"));
    buf_assign(&entry->prefix, BYTES_LITERAL("/x/"));
    memcpy(entry->group, "web", sizeof "web");
    entry->is_connected = true;
    entry->connected_ms = NOW_MS - 200;
    entry->seen_ms = NOW_MS - 1;
    entry->report = full_report;

    encode_page(&table, &page);
    struct bytes golden = expect(&report__page__descriptor, hex);
    assert_true(report_page_decode(golden, NOW_MS, &page));
    report_table_merge(&copy, golden, 0, NOW_MS);
    encode_page(&copy, &page);
    expect_bytes(hex);
    report_table_release(&table);
    report_table_release(&copy);
}

/* ---- the feed, whose code is not generated ---- */

static void positions_match_the_schema(void **state)
{
    (void)state;
    const char *hex = "080710ac0218feffffffffffffffff01208080a8b1e39fe7cb17280140014809500a";
    struct feed_position position = full_position;
    position.returned_from = (struct feed_point){9, 10};
    feed_position_encode(&position, &encoded);
    assert_true(feed_position_decode(expect_bytes(hex), &position));
    Feed__Position message = FEED__POSITION__INIT;
    message.cluster_id = position.cluster_id;
    message.revision = position.point.revision;
    message.time = position.point.time;
    message.adopted = position.adopted;
    message.wants_seed = position.wants_seed;
    message.takes_return_jumps = true;
    message.returned_from = position.returned_from.revision;
    message.returned_from_time = position.returned_from.time;
    message_append(&message.base, &encoded);
    expect_bytes(hex);
}

/* Encodes a PUT with generated code. Equal bytes show that the schema describes what the
 * handwritten encoder writes. All kinds of items have the same fields, so one kind is enough. */
static void encode_put(const struct feed_item *item)
{
    Feed__Message message = FEED__MESSAGE__INIT;
    Feed__Item put = FEED__ITEM__INIT, *items[] = {&put};
    put.revision = item->point.revision;
    put.time = item->point.time;
    put.create_revision = item->created.revision;
    put.create_time = item->created.time;
    put.key = message_field(item->key);
    put.to = message_field(item->to);
    put.value = message_field(item->value);
    put.value_kind = item->value_kind;
    put.version = item->version;
    put.piece_id = item->piece_id;
    put.offset = item->offset;
    put.barrier = item->barrier;
    put.is_exchange = item->is_exchange;
    put.cluster_id = item->source.cluster_id;
    put.origin_id = item->source.origin_id;
    put.prefix = message_field(item->source.prefix);
    put.is_guarded = item->source.is_guarded;
    put.adopted = item->source.adopted;
    put.remaining = item->remaining;
    put.level = item->source.level;
    put.rollout = item->source.rollout;
    put.is_jump = item->is_jump;
    put.is_ordinary = item->is_ordinary;
    put.reverted = item->reverted;
    put.is_pinned = item->source.is_pinned;
    put.scrubbed = item->source.scrubbed;
    put.erasure = item->source.erasure;
    put.test = item->test;
    put.returned_to = item->source.returned_to;
    put.returned_from = item->source.returned_from.revision;
    put.returned_from_time = item->source.returned_from.time;
    put.reserved = item->trial.reserved;
    put.confirmed = item->trial.confirmed;
    put.reconnect_odds = item->trial.reconnect_odds;
    message.n_put = 1;
    message.put = items;
    message_append(&message.base, &encoded);
}

static void check_put(struct feed_item item, const char *hex)
{
    item.kind = FEED_PUT;
    feed_item_encode(&item, &encoded);
    struct cursor cursor = cursor_of(expect_bytes(hex));
    assert_true(feed_item_next(&cursor, &item));
    encode_put(&item);
    expect_bytes(hex);
}

static void items_match_the_schema(void **state)
{
    (void)state;
    static const char *const kinds[] = {
        [FEED_SOURCE] = "source",    [FEED_SEED] = "seed",     [FEED_BEGIN] = "begin",
        [FEED_RENAME] = "rename",    [FEED_PIECE] = "piece",   [FEED_PUT] = "put",
        [FEED_DELETE] = "delete",    [FEED_FOLDER] = "folder", [FEED_END] = "end",
        [FEED_PROGRESS] = "progress"};
    assert_int_equal(feed__message__descriptor.n_fields, FEED_PROGRESS);
    for (unsigned i = 0; i < FEED_PROGRESS; i++) {
        const ProtobufCFieldDescriptor *field = &feed__message__descriptor.fields[i];
        assert_string_equal(field->name, kinds[field->id]);
    }
    check_put((struct feed_item){.is_exchange = true}, "32026801");
    check_put((struct feed_item){.source.level = 5}, "3203a00105");
    check_put((struct feed_item){.source.rollout = 7}, "3203a80107");
    check_put((struct feed_item){.is_jump = true}, "3203b00101");
    check_put((struct feed_item){.source.is_pinned = true}, "3203b80101");
    check_put((struct feed_item){.source.scrubbed = 7}, "3203c00107");
    check_put((struct feed_item){.source.erasure = 7}, "3203980207");
    check_put((struct feed_item){.test = 7}, "3203c80107");
    check_put((struct feed_item){.is_ordinary = true}, "3203f80101");
    check_put((struct feed_item){.reverted = 7}, "3203800207");
    check_put((struct feed_item){.source.returned_from = {7, 8}}, "3206880207900208");
    check_put((struct feed_item){.source.returned_to = 1, .trial = {2, 3, 4}},
              "320cd80101e00102e80103f00104");
    check_put(
        (struct feed_item){
            .source = {UINT64_MAX, 15, BYTES_LITERAL("/x/"), true, 18, 0, 0, 0, 0, false, 0, {0}},
            .point = {300, -2},
            .created = {3, 4},
            .key = BYTES_LITERAL("/x/a"),
            .to = BYTES_LITERAL("/x/b"),
            .value = BYTES_LITERAL("v"),
            .value_kind = FEED_VALUE_SAME,
            .version = 9,
            .piece_id = 10,
            .offset = 11,
            .barrier = 12,
            .remaining = 19,
            .is_exchange = true},
        "324908ac0210feffffffffffffffff01180320042a042f782f6132042f782f623a017640"
        "024809500a580b600c680170ffffffffffffffffff01780f8201032f782f880101900112"
        "980113");
}

/* ---- validation ---- */

/* The start of a valid record: a name (field 1), a group (2) and a machine id (5). The prefix,
 * which is field 4 with the tag 0x22, is required too; NO_PREFIX is an empty one. */
#define HOST_START                                                                                 \
    "\x0a\x01"                                                                                     \
    "a"                                                                                            \
    "\x12\x01"                                                                                     \
    "b"                                                                                            \
    "\x2a\x10"                                                                                     \
    "0123456789abcdef"
#define NO_PREFIX "\x22\x00"

static bool is_host(struct bytes value)
{
    struct fleet_host host;
    return fleet_host_decode(&(struct kv_item){.key = HOST_KEY, .value = value}, &host);
}

static void malformed_records_are_rejected(void **state)
{
    (void)state;
    assert_true(is_host(BYTES_LITERAL(HOST_START NO_PREFIX)));
    assert_true(is_host(BYTES_LITERAL(HOST_START NO_PREFIX "\xf8\x01\x01")));     /* unknown */
    assert_true(is_host(BYTES_LITERAL(HOST_START NO_PREFIX "\x30\x01\x30\x02"))); /* twice */
    /* A missing or second prefix must not give access to all keys. */
    assert_false(is_host(BYTES_LITERAL(HOST_START)));
    assert_false(is_host(BYTES_LITERAL(HOST_START "\x22\x01/" NO_PREFIX)));
    assert_false(is_host(BYTES_LITERAL(HOST_START "\x20\x00")));  /* another wire type */
    assert_false(is_host(BYTES_LITERAL(HOST_START "\x22\x02/"))); /* truncated */
    assert_false(is_host(BYTES_LITERAL(HOST_START NO_PREFIX "\x1a\x02/\x00"))); /* a NUL */
    assert_false(is_host(BYTES_LITERAL(
        HOST_START NO_PREFIX "\x40\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))); /* negative */
    assert_false(fleet_key_decode(BYTES_LITERAL("\x0a\x01k"), &(struct fleet_key){0}));
}

/* The member has to respond that it does not know the version, not that the hello is malformed. */
static void a_hello_of_another_version_is_not_decoded(void **state)
{
    (void)state;
    struct host_request request;
    /* Both hellos have a number in field 2, where version 1 expects a position. The first has the
     * version 99. */
    assert_true(host_request_decode(BYTES_LITERAL("\x0a\x04\x08\x63\x10\x01"), &request));
    assert_true(request.has_hello);
    assert_int_equal(request.hello.version, 99);
    assert_false(host_request_decode(BYTES_LITERAL("\x0a\x04\x08\x01\x10\x01"), &request));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_keep_their_bytes),
        cmocka_unit_test(the_call_keeps_its_bytes),
        cmocka_unit_test(pages_keep_their_bytes),
        cmocka_unit_test(positions_match_the_schema),
        cmocka_unit_test(items_match_the_schema),
        cmocka_unit_test(malformed_records_are_rejected),
        cmocka_unit_test(a_hello_of_another_version_is_not_decoded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
