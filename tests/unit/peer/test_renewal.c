/* Members whose certificates are renewed with new keys, on the simulated net.
 *
 * A member proves two keys: the "handshake" key of its certificate, and a "lasting" key, which
 * survives renewals through the keyring in its data folder. keys[id] is the one that the cluster
 * has recorded for member id. In most tests, member 2 renews and member 1 observes. */
#include "tests/unit/peer/certificates.h"
#include "tests/unit/peer/trust_fixture.h"

#include <sys/resource.h>
#include <unistd.h>
#include <utime.h>

#include "cluster/net/tls_identity.h"
#include "cluster/net/tls_pipe.h"
#include "cluster/peer/peer_internal.h"
#include "proto/level.h"

#define HOUR_S 3600
#define NO_LASTING_KEY 0 /* as in releases up to 0.5 */

static const struct tls_files one = {"one.crt", "one.key", "ca.crt"};
static const struct tls_files two = {"two.crt", "two.key", "ca.crt"};
static const struct tls_files earlier = {"earlier.crt", "earlier.key", "ca.crt"};

static char folder[] = "/tmp/concordfs-renewal-XXXXXX";
static struct certificate authority;
static time_t clock_shift_s;
/* The keyring of each data folder, in memory and as last saved. Folders 1 and 2 are the members'
 * own, and 3 is a copy or a new one. */
static struct keyring rings[4], saved[4];
static bool is_disk_full;

/* Replaces libc's function, also for OpenSSL. */
time_t time(time_t *ret) /* NOLINT(readability-inconsistent-declaration-parameter-name) */
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (ret)
        *ret = now.tv_sec + clock_shift_s;
    return now.tv_sec + clock_shift_s;
}

/* Each file gets another time, which the filesystem's coarse clock would not guarantee. */
static void install(const struct certificate *made, bool is_key, const char *path)
{
    static time_t count;
    certificate_write(made, is_key, path);
    assert_int_equal(utime(path, &(struct utimbuf){.modtime = ++count}), 0);
}

/* Writes a new certificate and key to files, valid for so many seconds. Returns the key. */
static struct member_key issue(const struct tls_files *files, long seconds)
{
    struct certificate made = certificate_make("member", "DNS:member", &authority, seconds);
    struct member_key key;
    install(&made, true, files->key);
    install(&made, false, files->certificate);
    key_of_public(made.key, &key);
    certificate_free(&made);
    return key;
}

static enum err_code save(struct keyring *ring, struct err *err)
{
    if (is_disk_full)
        return err_set(err, ERR_NO_SPACE, "the disk is full");
    saved[ring - rings] = *ring;
    return ERR_OK;
}

/* Starts or restarts member id with the saved keyring of data_folder, and returns its keys. */
static struct net_keys start(raft_id id, uint8_t data_folder, struct tls_member own)
{
    if (members[id].peers)
        end_peers(id);
    net_tls_free(nets[id]);
    rings[data_folder] = saved[data_folder];
    rings[data_folder].save = save;
    own.ring = data_folder == NO_LASTING_KEY ? NULL : &rings[data_folder];
    const struct net_tls_options options = {.below = sim_net_host(sim, id), .member = &own};
    assert_ok(net_tls_new(&nets[id], &options, NULL));
    member_start(id);
    return net_own_keys(nets[id]);
}

static void reconnect(void)
{
    trust(1, 2);
    sim_net_reset(sim, 1, 2);
    run_ms(3000);
}

/* Checks that both are connected, and that the certificate of member 2 has this key. */
static void assert_shows(struct member_key key)
{
    const struct net_keys proved = status_of(1, 2).keys;
    assert_talks(1, 2);
    assert_talks(2, 1);
    assert_true(member_key_equal(&proved.handshake, &key));
}

static void assert_refused(void)
{
    assert_false(status_of(1, 2).connected);
    assert_false(status_of(1, 2).heard);
}

static int setup_members(void **state)
{
    setup_empty(state);
    memset(saved, 0, sizeof saved);
    issue(&one, 10L * HOUR_S);
    issue(&two, HOUR_S);
    keys[1] = start(1, 1, (struct tls_member){.files = one}).lasting;
    keys[2] = start(2, 2, (struct tls_member){.files = two}).lasting;
    for (raft_id id = 1; id <= 2; id++)
        net_set_recorded_key(nets[id], &keys[id]);
    reconnect();
    return 0;
}

/* ---- renewals ---- */

static void test_the_fingerprint_is_stable(void **state)
{
    char text[MEMBER_KEY_TEXT_SIZE];
    (void)state;
    struct lasting_key *key = lasting_key_new(&(struct key_secret){{1}});
    const struct member_key fingerprint = lasting_key_fingerprint(key);
    lasting_key_free(key);
    member_key_format(&fingerprint, text);
    assert_string_equal(text, "305ab5e545a6ba65c5267293341eb512");
}

static void test_renewals_on_a_faulty_net(void **state)
{
    struct sim_net_faults faults = good_net;
    (void)state;
    faults.fragment = 700;
    faults.reset = faults.corrupt = 50;
    for (int round = 0; round < 8; round++) {
        struct member_key key = issue(&two, HOUR_S);
        issue(&one, HOUR_S);
        if (round % 2)
            start(2, 2, (struct tls_member){.files = two});
        sim_net_set_faults(sim, &faults);
        reconnect();
        sim_net_set_faults(sim, &good_net);
        run_ms(5000);
        assert_shows(key);
    }
}

static void test_one_file_after_the_other(void **state)
{
    (void)state;
    for (int is_key_first = 0; is_key_first <= 1; is_key_first++) {
        struct member_key key = net_own_keys(nets[2]).handshake;
        struct certificate made = certificate_make("member", "DNS:member", &authority, HOUR_S);
        install(&made, is_key_first, is_key_first ? two.key : two.certificate);
        reconnect();
        assert_shows(key);
        install(&made, !is_key_first, is_key_first ? two.certificate : two.key);
        key_of_public(made.key, &key);
        reconnect();
        assert_shows(key);
        certificate_free(&made);
    }
}

static void test_a_failed_reload_is_repeated(void **state)
{
    struct rlimit limit;
    const struct member_key renewed = issue(&two, HOUR_S);
    (void)state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    /* With this limit, the renewed files cannot be opened. */
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    const struct net_keys shown = net_own_keys(nets[2]);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_false(net_keys_have(&shown, &renewed));
    clock_shift_s++;
    reconnect();
    assert_shows(renewed);
}

static void let_two_hours_pass(void)
{
    clock_shift_s += 2L * HOUR_S;
    for (raft_id id = 1; id <= 2; id++) {
        send_message(id, 3 - id, RAFT_MSG_HEARTBEAT, 0);
        flush(id);
    }
    run_ms(3000);
}

static void test_a_certificate_expires_on_an_open_connection(void **state)
{
    (void)state;
    struct member_key key = issue(&two, 3L * HOUR_S);
    let_two_hours_pass();
    assert_shows(key);
    let_two_hours_pass();
    assert_refused();
    key = issue(&two, HOUR_S);
    run_ms(3000);
    assert_shows(key);
}

/* ---- the keyring ---- */

static struct net_keys renew_and_restart(int times)
{
    while (times--) {
        issue(&two, HOUR_S);
        start(2, 2, (struct tls_member){.files = two});
    }
    return net_own_keys(nets[2]);
}

static void test_a_replay_loses_no_key(void **state)
{
    (void)state;
    for (int round = 0; round < 2 * NET_LASTING_KEYS_MAX; round++) {
        const struct member_key replaced = keys[2];
        keys[2] = renew_and_restart(1).lasting;
        renew_and_restart(1); /* before it learns of the change */
        net_set_recorded_key(nets[2], &keys[2]);
        net_set_recorded_key(nets[2], &replaced);
        const struct net_keys own = renew_and_restart(NET_LASTING_KEYS_MAX);
        assert_true(net_keys_have(&own, &replaced));
        assert_true(net_keys_have(&own, &keys[2]));
        net_set_recorded_key(nets[2], &keys[2]);
    }
}

static void test_an_unsaved_key_is_not_offered(void **state)
{
    const struct member_key renewed = issue(&two, HOUR_S);
    (void)state;
    is_disk_full = true;
    reconnect();
    is_disk_full = false;
    assert_shows(renewed);
    struct net_keys proved = status_of(1, 2).keys;
    assert_false(member_key_is_set(&proved.lasting));
    reconnect();
    proved = status_of(1, 2).keys;
    assert_true(member_key_is_set(&proved.lasting));
}

static void test_a_repeated_join_names_the_recorded_key(void **state)
{
    const struct net_keys proved = renew_and_restart(1);
    const struct member_key named = trust_key_of_joiner(members[1].peers, &proved);
    (void)state;
    assert_true(member_key_equal(&named, &keys[2]));
}

/* ---- upgrades ---- */

static void test_a_revoked_copy_stays_out_when_the_level_rises(void **state)
{
    (void)state;
    saved[3] = saved[2];
    keys[2] = issue(&two, HOUR_S);
    reconnect();
    assert_shows(keys[2]);
    const struct net_keys proved = status_of(1, 2).keys;
    keys[2] = peers_key_to_record(&proved, LEVEL_LASTING_KEYS);
    start(2, 3, (struct tls_member){.files = two});
    reconnect();
    assert_refused();
}

static void test_recording_the_lasting_key_keeps_connections(void **state)
{
    const struct net_keys own = net_own_keys(nets[2]);
    (void)state;
    keys[2] = peers_key_to_record(&own, LEVEL_SAFEGUARDS);
    assert_true(member_key_equal(&keys[2], &own.handshake));
    reconnect();
    keys[2] = peers_key_to_record(&own, LEVEL_LASTING_KEYS);
    assert_true(member_key_equal(&keys[2], &own.lasting));
    peers_set_key(members[1].peers, 2, &keys[2]);
    assert_true(status_of(1, 2).encrypted);
    assert_shows(own.handshake);
}

static void test_a_moved_link_keeps_the_recorded_key(void **state)
{
    (void)state;
    keys[1] = start(1, NO_LASTING_KEY, (struct tls_member){.files = one}).handshake;
    keys[2] = issue(&earlier, HOUR_S / 2);
    const struct net_keys renewed =
        start(2, 2, (struct tls_member){.files = two, .resolved = earlier});
    net_set_recorded_key(nets[2], &keys[2]);
    assert_int_equal(unlink(earlier.key), 0);
    reconnect();
    assert_shows(keys[2]);
    assert_true(net_tls_validity(nets[2]).certificate.end_s <= time(NULL) + HOUR_S / 2);

    start(1, 1, (struct tls_member){.files = one});
    keys[2] = renewed.lasting;
    net_set_recorded_key(nets[2], &keys[2]);
    reconnect();
    assert_shows(renewed.handshake);
}

/* ---- refusals ---- */

static void test_a_certificate_alone_is_refused(void **state)
{
    static const uint8_t data_folders[] = {3, NO_LASTING_KEY};
    (void)state;
    keys[1] = net_own_keys(nets[1]).handshake;
    for (size_t i = 0; i < ARRAY_COUNT(data_folders); i++) {
        start(2, data_folders[i], (struct tls_member){.files = two});
        members[2].why = 0;
        reconnect();
        assert_refused();
        assert_int_equal(members[2].why, PEER_REFUSED_KEY);
    }
}

static void test_a_lasting_key_alone_is_refused(void **state)
{
    struct certificate made = certificate_make("member", "DNS:member", NULL, HOUR_S);
    (void)state;
    install(&made, true, two.key);
    install(&made, false, two.certificate);
    certificate_free(&made);
    reconnect();
    assert_refused();
}

static void test_a_replaced_lasting_key_is_refused(void **state)
{
    (void)state;
    keys[2].bytes[0]++;
    trust(1, 2);
    assert_refused();
    reconnect();
    assert_refused();
}

struct end {
    SSL *ssl;
    struct tls_pipe pipe;
};

static void shake_hands(struct tls_identity *identity, struct end ends[2])
{
    for (int i = 0; i < 2; i++) {
        ends[i] = (struct end){.ssl = tls_identity_begin(identity)};
        tls_pipe_connect(&ends[i].pipe, ends[i].ssl);
    }
    /* The ends take turns. The first call of each still waits for the other, and returns -1. */
    for (int step = 0; step < 4; step++) {
        struct end *self = &ends[step % 2], *other = &ends[1 - step % 2];
        self->pipe.in = buf_bytes(&other->pipe.out);
        assert_int_equal(step % 2 ? SSL_accept(self->ssl) : SSL_connect(self->ssl),
                         step < 2 ? -1 : 1);
        buf_clear(&other->pipe.out);
    }
}

/* All four ends have the same certificate, as the pods of a StatefulSet may. */
static void test_a_proof_holds_only_at_the_other_end(void **state)
{
    const struct tls_member own = {.ring = &rings[1], .files = one};
    struct tls_identity *identity;
    struct end ends[4];
    (void)state;
    assert_ok(tls_identity_new(&identity, &own, NULL, NULL, NULL));
    shake_hands(identity, ends);
    shake_hands(identity, ends + 2);
    for (size_t from = 0; from < ARRAY_COUNT(ends); from++) {
        struct keyring_proofs proof;
        struct net_keys proved;
        tls_identity_prove(identity, ends[from].ssl, &proof);
        for (size_t to = 0; to < ARRAY_COUNT(ends); to++)
            /* The connections are ends 0 and 1, and 2 and 3, so from ^ 1 is the other end. */
            assert_int_equal(tls_identity_verify(ends[to].ssl, &proof, &proved), to == (from ^ 1));
    }
    for (size_t i = 0; i < ARRAY_COUNT(ends); i++) {
        SSL_free(ends[i].ssl);
        buf_release(&ends[i].pipe.out);
    }
    tls_identity_free(identity);
}

static int setup_folder(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    authority = certificate_make("authority", NULL, NULL, 100L * HOUR_S);
    install(&authority, false, one.authority);
    return 0;
}

static int teardown_folder(void **state)
{
    const char *const names[] = {one.certificate,     one.key,      two.certificate, two.key,
                                 earlier.certificate, one.authority};
    (void)state;
    certificate_free(&authority);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        (void)unlink(names[i]);
    return rmdir(folder);
}

#define RENEWAL_TEST(test) cmocka_unit_test_setup_teardown(test, setup_members, teardown_keys)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RENEWAL_TEST(test_the_fingerprint_is_stable),
        RENEWAL_TEST(test_renewals_on_a_faulty_net),
        RENEWAL_TEST(test_one_file_after_the_other),
        RENEWAL_TEST(test_a_failed_reload_is_repeated),
        RENEWAL_TEST(test_a_certificate_expires_on_an_open_connection),
        RENEWAL_TEST(test_a_replay_loses_no_key),
        RENEWAL_TEST(test_an_unsaved_key_is_not_offered),
        RENEWAL_TEST(test_a_repeated_join_names_the_recorded_key),
        RENEWAL_TEST(test_a_revoked_copy_stays_out_when_the_level_rises),
        RENEWAL_TEST(test_recording_the_lasting_key_keeps_connections),
        RENEWAL_TEST(test_a_moved_link_keeps_the_recorded_key),
        RENEWAL_TEST(test_a_certificate_alone_is_refused),
        RENEWAL_TEST(test_a_lasting_key_alone_is_refused),
        RENEWAL_TEST(test_a_replaced_lasting_key_is_refused),
        RENEWAL_TEST(test_a_proof_holds_only_at_the_other_end),
    };
    return cmocka_run_group_tests(tests, setup_folder, teardown_folder);
}
