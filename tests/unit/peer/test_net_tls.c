/* Encrypted streams over the simulated net: what is written arrives, and only between those who
 * trust each other. */
#include "tests/unit/peer/certificates.h"

#include <stdlib.h>
#include <unistd.h>

#include "cluster/net/net_tls.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "tests/sim/door/sim_net.h"

/* One end of a stream, and what its callbacks have recorded. */
struct talker {
    struct net *net;
    struct net_stream *stream; /* NULL after closed */
    struct buf got;
    int connected, closed; /* numbers of callbacks */
    struct err why;
};

struct world {
    char folder[64];
    struct sim_net *sim;
    struct net *server, *client;
    struct net_listener *listener;
    struct talker here, there; /* the client's end and the server's */
    struct certificate authority, other_authority;
    int64_t now;
    char said[512]; /* the server's last line for the log */
};

/* ---- both ends ---- */

static void on_connected(void *context)
{
    ((struct talker *)context)->connected++;
}
static void on_read(void *context, struct bytes from)
{
    buf_append(&((struct talker *)context)->got, from);
}

static void on_closed(void *context, const struct err *why)
{
    struct talker *talker = context;
    talker->closed++;
    talker->why = *why;
    talker->stream = NULL;
}

static const struct net_events events = {
    .connected = on_connected, .read = on_read, .closed = on_closed};

static bool on_accepted(void *context, struct net_stream *stream, struct net_handler *ret_handler)
{
    struct world *world = context;
    world->there.stream = stream;
    *ret_handler = (struct net_handler){&events, &world->there};
    return true;
}

static void on_said(void *context, const char *line)
{
    struct world *world = context;
    snprintf(world->said, sizeof(world->said), "%s", line);
}

static void run(struct world *world)
{
    for (int64_t next;
         (next = sim_net_next_ns(world->sim)) != INT64_MAX && next < world->now + 60 * NS_PER_S;)
        sim_net_advance(world->sim, next);
}

/* ---- the files ---- */

static const char *in_folder(const struct world *world, const char *name)
{
    static char paths[8][128];
    static int next;
    char *path = paths[next++ % 8];
    snprintf(path, sizeof(paths[0]), "%s/%s", world->folder, name);
    return path;
}

/* A certificate and its key, in NAME.pem and NAME.key. */
static void issue(const struct world *world, const char *name, const char *hosts,
                  const struct certificate *by, long seconds)
{
    char file[64];
    struct certificate made = certificate_make(name, hosts, by, seconds);
    snprintf(file, sizeof(file), "%s.pem", name);
    certificate_write(&made, false, in_folder(world, file));
    snprintf(file, sizeof(file), "%s.key", name);
    certificate_write(&made, true, in_folder(world, file));
    certificate_free(&made);
}

static int setup(void **state)
{
    struct world *world = mem_xzalloc(sizeof(*world));
    strcpy(world->folder, "/tmp/concordfs-tls-XXXXXX");
    assert_non_null(mkdtemp(world->folder));
    world->sim = sim_net_new(7);
    world->authority = certificate_make("authority", NULL, NULL, 3600);
    world->other_authority = certificate_make("other", NULL, NULL, 3600);
    certificate_write(&world->authority, false, in_folder(world, "authority.pem"));
    certificate_write(&world->other_authority, false, in_folder(world, "other.pem"));
    issue(world, "server", "DNS:two", &world->authority, 3600);
    issue(world, "client", "DNS:one", &world->authority, 3600);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;
    if (world->listener)
        net_listener_close(world->server, world->listener);
    for (struct talker *talker = &world->here;; talker = &world->there) {
        if (talker->stream)
            net_close(talker->net, talker->stream);
        run(world);
        buf_release(&talker->got);
        if (talker == &world->there)
            break;
    }
    net_tls_free(world->client);
    net_tls_free(world->server);
    sim_net_free(world->sim);
    certificate_free(&world->authority);
    certificate_free(&world->other_authority);
    char *command = mem_xformat("rm -r '%s'", world->folder);
    assert_int_equal(system(command), 0);
    free(command);
    free(world);
    return 0;
}

/* Host 2 listens with the server's certificate; clients need one where trusts_clients. */
static void serve(struct world *world, bool trusts_clients)
{
    struct err err;
    const struct tls_files files = {in_folder(world, "server.pem"), in_folder(world, "server.key"),
                                    trusts_clients ? in_folder(world, "authority.pem") : NULL};
    const struct net_tls_options options = {.below = sim_net_host(world->sim, 2),
                                            .server = &files,
                                            .say = on_said,
                                            .say_context = world};
    const struct net_acceptor acceptor = {on_accepted, world};
    assert_ok(net_tls_new(&world->server, &options, &err));
    assert_ok(net_listen(world->server, "two:1", &acceptor, &world->listener, &err));
    world->there.net = world->server;
}

/* Host 1 connects to that address with a certificate of that name (NULL: none). */
static void dial(struct world *world, const char *name, const char *authority)
{
    struct err err;
    char certificate[64], key[64];
    snprintf(certificate, sizeof(certificate), "%s.pem", name ? name : "");
    snprintf(key, sizeof(key), "%s.key", name ? name : "");
    const struct tls_files files = {name ? in_folder(world, certificate) : NULL,
                                    name ? in_folder(world, key) : NULL,
                                    in_folder(world, authority)};
    const struct net_tls_options options = {.below = sim_net_host(world->sim, 1), .client = &files};
    const struct net_handler handler = {&events, &world->here};
    assert_ok(net_tls_new(&world->client, &options, &err));
    world->here.net = world->client;
    assert_ok(net_connect(world->client, "two:1", &handler, &world->here.stream, &err));
}

/* Writes size bytes of a pattern that depends on first. assert_heard checks for the same
 * pattern. */
static void say(struct talker *talker, size_t size, uint8_t first)
{
    struct buf from = {0};
    buf_reserve(&from, size);
    for (size_t i = 0; i < size; i++)
        from.data[i] = (uint8_t)(first + i * i);
    from.size = size;
    assert_ok(net_write(talker->net, talker->stream, &from));
    buf_release(&from);
}

static void assert_heard(const struct talker *talker, size_t size, uint8_t first)
{
    assert_int_equal(talker->got.size, size);
    for (size_t i = 0; i < size; i++)
        assert_int_equal(talker->got.data[i], (uint8_t)(first + i * i));
}

/* ---- tests ---- */

static void test_what_is_written_arrives(void **state)
{
    struct world *world = *state;
    struct buf name = {0};
    const struct sim_net_faults pieces = {
        .delay_min_ns = 1000, .delay_max_ns = 9000, .fragment = 900};
    sim_net_set_faults(world->sim, &pieces);
    serve(world, true);
    dial(world, "client", "authority.pem");
    say(&world->here, 100000, 3); /* before the stream is there */
    run(world);
    assert_int_equal(world->here.connected, 1);
    assert_heard(&world->there, 100000, 3);
    say(&world->there, 3000000, 5);
    run(world);
    assert_heard(&world->here, 3000000, 5);
    net_tls_peer_name(world->there.stream, &name);
    assert_bytes_equal(buf_bytes(&name), BYTES_LITERAL("client"));
    buf_release(&name);
    net_close(world->here.net, world->here.stream);
    run(world);
    assert_int_equal(world->here.closed, 1);
    assert_int_equal(world->here.why.code, ERR_OK);
    assert_int_equal(world->there.closed, 1);
    assert_int_equal(world->there.why.code, ERR_CLOSING);
}

/* Checks that no stream reaches the acceptor, and that the server logs why. If why is NULL, it is
 * the client that refuses the certificate. */
static void assert_refused(struct world *world, const char *why)
{
    run(world);
    assert_null(world->there.stream);
    assert_int_equal(world->there.closed, 0);
    assert_int_equal(world->here.closed, 1);
    assert_int_not_equal(world->here.why.code, ERR_OK);
    assert_non_null(strstr(why ? world->said : world->here.why.text, why ? why : "certificate"));
}

static void test_a_client_without_a_certificate(void **state)
{
    serve(*state, true);
    dial(*state, NULL, "authority.pem");
    assert_refused(*state, "did not return a certificate");
}

static void test_a_client_of_another_authority(void **state)
{
    struct world *world = *state;
    issue(world, "stranger", "DNS:one", &world->other_authority, 3600);
    serve(world, true);
    dial(world, "stranger", "authority.pem");
    assert_refused(world, "unable to get local issuer certificate");
}

static void test_an_expired_certificate(void **state)
{
    struct world *world = *state;
    issue(world, "late", "DNS:one", &world->authority, -60);
    serve(world, true);
    dial(world, "late", "authority.pem");
    assert_refused(world, "certificate has expired");
}

static void test_a_server_of_another_authority(void **state)
{
    serve(*state, false);
    dial(*state, NULL, "other.pem");
    assert_refused(*state, NULL);
}

static void test_a_server_with_another_name(void **state)
{
    struct world *world = *state;
    issue(world, "server", "DNS:three", &world->authority, 3600);
    serve(world, false);
    dial(world, NULL, "authority.pem");
    run(world);
    assert_int_equal(world->here.closed, 1);
    assert_non_null(strstr(world->here.why.text, "ostname mismatch"));
}

/* A replaced certificate file is used from the next stream on. An invalid one is logged, and the
 * previous certificate stays in use. */
static void test_a_renewed_certificate(void **state)
{
    struct world *world = *state;
    issue(world, "server", "DNS:three", &world->authority, 3600);
    serve(world, false);
    issue(world, "server", "DNS:two", &world->authority, 3700);
    dial(world, NULL, "authority.pem");
    run(world);
    assert_int_equal(world->here.connected, 1);
    net_close(world->here.net, world->here.stream);
    run(world);
    net_tls_free(world->client);
    FILE *file = fopen(in_folder(world, "server.pem"), "w");
    fputs("nothing", file);
    fclose(file);
    dial(world, NULL, "authority.pem");
    run(world);
    assert_int_equal(world->here.connected, 2);
    assert_non_null(strstr(world->said, "server.pem"));
}

static void test_bad_files_are_named(void **state)
{
    struct world *world = *state;
    struct err err;
    struct net *net;
    struct tls_files files = {in_folder(world, "server.pem"), in_folder(world, "client.key"), NULL};
    const struct net_tls_options options = {.below = sim_net_host(world->sim, 2), .server = &files};
    assert_err(net_tls_new(&net, &options, &err), INVALID);
    assert_non_null(strstr(err.text, "client.key"));
    files =
        (struct tls_files){in_folder(world, "missing.pem"), in_folder(world, "client.key"), NULL};
    assert_err(net_tls_new(&net, &options, &err), IO);
    assert_non_null(strstr(err.text, "missing.pem"));
    files = (struct tls_files){in_folder(world, "server.pem"), NULL, NULL};
    assert_err(net_tls_new(&net, &options, &err), INVALID);
}

/* Bytes that are no TLS end the stream, and a client that only connects waits alone. */
static void test_what_is_no_tls(void **state)
{
    struct world *world = *state;
    struct err err;
    const struct net_handler handler = {&events, &world->here};
    serve(world, false);
    world->here.net = sim_net_host(world->sim, 1);
    assert_ok(net_connect(world->here.net, "two:1", &handler, &world->here.stream, &err));
    run(world);
    assert_null(world->there.stream);
    say(&world->here, 100, 1);
    run(world);
    assert_int_equal(world->here.closed, 1);
    assert_non_null(strstr(world->said, "refused"));
}

static int64_t slow_clock_ms;

/* Time passes so quickly that a turn starts only one handshake. */
static int64_t slow_now_ms(void)
{
    return slow_clock_ms += 10;
}

static void on_want_turn(void *context)
{
    (void)context;
}

static void join_queue(struct world *world, struct talker *client)
{
    struct err err;
    assert_ok(net_connect(world->client, "two:1", &(struct net_handler){&events, client},
                          &client->stream, &err));
    run(world);
}

static void test_the_queue_serves_clients_that_will_wait(void **state)
{
    struct world *world = *state;
    struct talker clients[4] = {0};
    struct err err;
    const struct tls_files files = {in_folder(world, "server.pem"), in_folder(world, "server.key"),
                                    NULL};
    const struct net_tls_options options = {.below = sim_net_host(world->sim, 2),
                                            .server = &files,
                                            .want_turn = on_want_turn,
                                            .now_ms = slow_now_ms};
    assert_ok(net_tls_new(&world->server, &options, &err));
    assert_ok(net_listen(world->server, "two:1", &(struct net_acceptor){on_accepted, world},
                         &world->listener, &err));
    world->there.net = world->server;
    dial(world, NULL, "authority.pem");
    run(world);
    for (size_t i = 0; i < 3; i++)
        join_queue(world, &clients[i]);

    net_close(world->client, world->here.stream); /* the first has given up */
    run(world);
    net_tls_turn(world->server);
    run(world);
    assert_int_equal(clients[0].connected, 1);
    assert_int_equal(clients[1].connected + clients[2].connected, 0);

    /* Clients 1 and 2 have now waited so long that a newcomer is served before them. */
    slow_clock_ms += TLS_BUSY_HANDSHAKE_MAX_MS / 2;
    join_queue(world, &clients[3]);
    net_tls_turn(world->server);
    run(world);
    assert_int_equal(clients[3].connected, 1);
    assert_int_equal(clients[1].connected + clients[2].connected, 0);

    for (size_t i = 0; i < ARRAY_COUNT(clients); i++)
        net_close(world->client, clients[i].stream);
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++) {
        run(world);
        net_tls_turn(world->server);
    }
    run(world);
}

/* Stored fingerprints are hashes of OpenSSL's encoding. */
static void assert_fingerprint(const struct talker *talker, EVP_PKEY *key)
{
    struct net_keys proved;
    uint8_t *encoded = NULL, hash[INVITATION_HASH_SIZE];
    int size = i2d_PUBKEY(key, &encoded);
    key_hash(bytes_of(encoded, (size_t)size), hash);
    OPENSSL_free(encoded);
    assert_non_null(talker->stream);
    assert_true(net_peer_keys(talker->net, talker->stream, &proved));
    assert_memory_equal(proved.handshake.bytes, hash, MEMBER_KEY_SIZE);
}

static void test_a_member_without_files_knows_other_key_types(void **state)
{
    struct world *world = *state;
    EVP_PKEY *keys[] = {EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"), EVP_EC_gen("P-384"),
                        EVP_RSA_gen(2048)};
    struct tls_member member = {.secret = &(struct key_secret){{1}}};
    struct net_tls_options options = {.below = sim_net_host(world->sim, 2), .member = &member};
    struct err err;
    assert_ok(net_tls_new(&world->server, &options, &err));
    assert_ok(net_listen(world->server, "two:1", &(struct net_acceptor){on_accepted, world},
                         &world->listener, &err));
    world->there.net = world->server;
    options.below = sim_net_host(world->sim, 1);
    member.files.certificate = in_folder(world, "client.pem");
    member.files.key = in_folder(world, "client.key");
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        struct certificate made = certificate_make("one", "DNS:one", &world->authority, 3600);
        EVP_PKEY_free(made.key);
        made.key = keys[i];
        assert_int_equal(X509_set_pubkey(made.x509, made.key), 1);
        assert_true(X509_sign(made.x509, world->authority.key, EVP_sha256()) > 0);
        certificate_write(&made, false, member.files.certificate);
        certificate_write(&made, true, member.files.key);
        net_tls_free(world->client);
        assert_ok(net_tls_new(&world->client, &options, &err));
        world->here.net = world->client;
        assert_ok(net_connect(world->client, "two:1", &(struct net_handler){&events, &world->here},
                              &world->here.stream, &err));
        run(world);
        assert_fingerprint(&world->there, made.key);
        net_close(world->client, world->here.stream);
        run(world);
        certificate_free(&made);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_what_is_written_arrives),
        TEST(test_a_client_without_a_certificate),
        TEST(test_a_client_of_another_authority),
        TEST(test_an_expired_certificate),
        TEST(test_a_server_of_another_authority),
        TEST(test_a_server_with_another_name),
        TEST(test_a_renewed_certificate),
        TEST(test_bad_files_are_named),
        TEST(test_what_is_no_tls),
        TEST(test_the_queue_serves_clients_that_will_wait),
        TEST(test_a_member_without_files_knows_other_key_types),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
