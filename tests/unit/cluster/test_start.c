/* cluster/start: what a start is, by its options and the folder; what is kept for the next one. */
#include "tests/test.h"

#include <unistd.h>
#include "cluster/platform/textfile.h"
#include "cluster/start/start.h"
#include "proto/base/mem.h"
#include "tests/sim/door/sim_disk.h"

#define LIST "a=h1:1,b=h2:2"

static struct datadir folder;
static struct start start;
static struct rand chance;
static struct disk *own_disk;               /* of folder, while a test has another in its place */

static int make_folder(void **state)
{
    *state = test_folder_new();
    rand_init(&chance, 1);
    return datadir_open(&folder, *state, NULL);
}

static int remove_folder(void **state)
{
    datadir_close(&folder);
    test_folder_remove(*state);
    return 0;
}

static void decide(struct start_options options)
{
    struct err err = {0};
    enum err_code code = start_decide(&start, &options, &folder, &err);
    if (code != ERR_OK)
        print_message("%s\n", err.text);
    assert_ok(code);
    start_draw(&start, &chance);
    assert_ok(start_keep(&start, &folder, NULL));
}

static void refuse(struct start_options options, const char *wanted)
{
    struct err err = {0};
    assert_err(start_decide(&start, &options, &folder, &err), INVALID);
    if (!strstr(err.text, wanted))
        fail_msg("\"%s\" has no \"%s\"", err.text, wanted);
}

static void become_member(uint64_t cluster_id, const char *name)
{
    struct identity identity = {.cluster_id = cluster_id, .member_id = 5, .generation = 6};
    snprintf(identity.name, sizeof identity.name, "%s", name);
    assert_ok(datadir_set_identity(&folder, &identity, NULL));
    assert_ok(start_joined(&folder, NULL));
}

static void alone(void **state)
{
    (void)state;
    decide((struct start_options){.name = "any line"});
    assert_int_equal(start.kind, START_ALONE);
    assert_string_equal(start.name, "any line");
    assert_string_equal(start.listen, "");
    decide((struct start_options){.name = "x", .listen = "0.0.0.0:7", .advertise = "h:7"});
    assert_int_equal(start.kind, START_ALONE);
    become_member(1, "x");
    decide((struct start_options){0});
    assert_int_equal(start.kind, START_AGAIN);
    assert_string_equal(start.listen, "0.0.0.0:7");
    assert_string_equal(start.advertise, "h:7");
    refuse((struct start_options){.listen = "0.0.0.0:8"}, "--advertise");  /* the old one may be wrong */
    decide((struct start_options){.listen = "h:8"});
    assert_string_equal(start.advertise, "h:8");
    decide((struct start_options){.advertise = "g:8"});
    assert_string_equal(start.listen, "h:8");
    assert_string_equal(start.advertise, "g:8");
}

static void one_of_the_first(void **state)
{
    struct first_members first;
    (void)state;
    decide((struct start_options){.name = "b", .cluster = LIST});
    assert_int_equal(start.kind, START_FORM);
    assert_string_equal(start.listen, "h2:2");
    decide((struct start_options){.name = "b", .cluster = LIST, .listen = "0.0.0.0:2"});
    assert_string_equal(start.listen, "0.0.0.0:2");
    assert_string_equal(start.advertise, "h2:2");
    assert_ok(first_members_parse(LIST, &first, NULL));
    assert_int_equal(start.first.cluster_id, first.cluster_id);

    become_member(first.cluster_id, "b");
    decide((struct start_options){.name = "b", .cluster = "b=h2:2,a=h1:1"});   /* a unit file keeps it */
    assert_int_equal(start.kind, START_AGAIN);
    assert_string_equal(start.listen, "0.0.0.0:2");
    decide((struct start_options){.join = "h1:1", .listen = "h2:2"});
    assert_int_equal(start.kind, START_AGAIN);
    refuse((struct start_options){.cluster = "a=h1:1"}, "names another one");
    refuse((struct start_options){.cluster = "a"}, "--cluster: expected NAME=HOST:PORT");
    refuse((struct start_options){.cluster = LIST, .name = "a"}, "folder of member \"b\", not of \"a\"");
    decide((struct start_options){.name = "a"});                /* kept from the first start */
    assert_string_equal(start.name, "b");
}

/* The files are named from the working directory, which a later start does not have. */
static void what_clients_need_is_kept(void **state)
{
    char *options = mem_xformat("%s/../%s/lock", folder.path, strrchr(folder.path, '/') + 1);
    char *whole = mem_xformat("%s/lock", folder.path);
    (void)state;
    decide((struct start_options){.listen_client = "h:1", .certificate = options, .key = options});
    become_member(1, "x");
    decide((struct start_options){0});
    assert_string_equal(start.listen_client, "h:1");
    assert_string_equal(start.certificate, whole);
    assert_string_equal(start.key, whole);
    refuse((struct start_options){.key = "none"}, "given together");
    refuse((struct start_options){.client_authority = "/nowhere/ca.pem"}, "--client-ca: \"/nowhere/ca.pem\"");
    refuse((struct start_options){.certificate = "none", .key = "none", .client_authority = whole}, "needs --cert");
    refuse((struct start_options){.token = "jwt,sign-method=RS256,pub-key=here.pem"}, "absolute path");
    refuse((struct start_options){.password_cost = "ten"}, "--bcrypt-cost: \"ten\" is not a number");
    refuse((struct start_options){.token_ttl_s = "-1"}, "--auth-token-ttl: \"-1\" is not a number");
    decide((struct start_options){.listen_client = "none", .certificate = "none", .key = "none"});
    assert_string_equal(start.listen_client, "");
    assert_string_equal(start.certificate, "");
    refuse((struct start_options){.listen_client = "h:0"}, "port 0");
    free(options);
    free(whole);
}

static enum open_clients open_clients_after(struct start_options options)
{
    decide(options);
    assert_ok(start_keep(&start, &folder, NULL));
    decide((struct start_options){0});
    return start.open_clients;
}

static void open_clients_stays_until_it_is_denied(void **state)
{
    const struct start_options port = {.listen_client = "h:1"};
    (void)state;
    refuse((struct start_options){.open_clients = "yes"}, "needs --listen-client");
    refuse((struct start_options){.listen_client = "h:1", .open_clients = "false"}, "neither yes nor no");
    decide(port);
    become_member(1, "x");
    assert_int_equal(open_clients_after(port), OPEN_CLIENTS_NO);
    assert_int_equal(open_clients_after((struct start_options){.open_clients = "yes"}), OPEN_CLIENTS_YES);
    assert_int_equal(open_clients_after(port), OPEN_CLIENTS_YES);
    assert_int_equal(open_clients_after((struct start_options){.listen_client = "none"}), OPEN_CLIENTS_YES);
    assert_int_equal(open_clients_after((struct start_options){.open_clients = "no"}), OPEN_CLIENTS_NO);
    assert_int_equal(open_clients_after(port), OPEN_CLIENTS_NO);
}

static void store_options(const char *text)
{
    assert_ok(textfile_write(folder.disk, "options", bytes_of_text(text), NULL));
}

static void only_an_old_port_without_certificates_may_be_migrated(void **state)
{
    (void)state;
    decide((struct start_options){0});
    become_member(1, "x");
    store_options("concordfs options\nlisten-client h:1\n");
    assert_int_equal(open_clients_after((struct start_options){.listen_client = "h:1"}), OPEN_CLIENTS_AS_BEFORE);
    assert_int_equal(open_clients_after((struct start_options){.open_clients = "no"}), OPEN_CLIENTS_NO);
    store_options("concordfs options\n");
    assert_int_equal(open_clients_after((struct start_options){.listen_client = "h:1"}), OPEN_CLIENTS_NO);
    store_options("concordfs options\nlisten-client h:1\ncert /c\nkey /k\nclient-ca /ca\n");
    assert_int_equal(open_clients_after((struct start_options){.client_authority = "none"}), OPEN_CLIENTS_NO);
}

/* A member whose disk is full can upgrade only if its file needs no change. */
static void the_options_of_1_2_keep_their_bytes(void **state)
{
    static const char stored[] =
        "concordfs options\nlisten h:1\nadvertise h:2\nlisten-client h:3,h:4\nopen-clients yes\n"
        "advertise-client https://h:5\nlisten-metrics h:6\nlisten-hosts h:7\nadvertise-hosts h:8\n"
        "watch-progress 5000\ncert /a b\nkey /c\nclient-ca /d\npeer-cert /e\npeer-key /f\npeer-ca /g\n"
        "peer-cert-link /h\npeer-key-link /i\npeer-ca-link /j\nauth-token simple\nbcrypt-cost 4\n"
        "auth-token-ttl 60\nfirst-cluster 18446744073709551615\nlearner\n";
    struct buf kept = {0};
    (void)state;
    become_member(1, "x");
    store_options(stored);
    decide((struct start_options){0});
    assert_ok(textfile_read(folder.disk, "options", &kept, NULL));
    buf_append_u8(&kept, 0);
    assert_string_equal((const char *)kept.data, stored);
    buf_release(&kept);
}

static void keep_peer_files(const char *path, const char *resolved, const char *link)
{
    decide((struct start_options){.peer_certificate = path, .peer_key = path, .peer_authority = path});
    assert_ok(start_keep(&start, &folder, NULL));
    decide((struct start_options){0});
    assert_string_equal(start.peer_certificate, resolved);
    assert_string_equal(start.peer_key, resolved);
    assert_string_equal(start.peer_authority, resolved);
    assert_string_equal(start.peer_certificate_link, link);
    assert_string_equal(start.peer_key_link, link);
    assert_string_equal(start.peer_authority_link, link);
}

static void links_to_certificates_are_kept(void **state)
{
    char *first = mem_xformat("%s/lock", folder.path), *second = mem_xformat("%s/options", folder.path);
    char *link = mem_xformat("%s/..data", folder.path);
    (void)state;
    decide((struct start_options){.listen = "h:1"});
    become_member(1, "x");
    assert_int_equal(symlink(second, link), 0);
    keep_peer_files(first, first, "");
    keep_peer_files(link, first, link);     /* as in an upgrade after the link has moved */
    keep_peer_files(NULL, first, link);
    keep_peer_files(link, second, link);
    keep_peer_files("none", "", "");
    assert_int_equal(unlink(link), 0);
    free(first);
    free(second);
    free(link);
}

static void a_list_of_one_is_a_cluster_of_its_own(void **state)
{
    (void)state;
    decide((struct start_options){.name = "a", .cluster = "a=h1:1"});
    assert_int_equal(start.kind, START_ALONE);
    assert_string_equal(start.advertise, "h1:1");
    become_member(77, "a");                                     /* drawn, like that of one without a list */
    decide((struct start_options){.name = "a", .cluster = "a=h1:1"});
    assert_int_equal(start.kind, START_AGAIN);
    assert_false(start.has_later_list);
    decide((struct start_options){.cluster = LIST});            /* b may have joined, which the node checks */
    assert_true(start.has_later_list);
    refuse((struct start_options){.cluster = "a=h9:9,b=h2:2"}, "names another one");
    refuse((struct start_options){.cluster = "b=h1:1"}, "names another one");
}

static void a_joiner_asks_for_the_same_again(void **state)
{
    struct start_options options = {.name = "d", .listen = "h4:4", .join = "h1:1", .learner = true};
    (void)state;
    decide(options);
    raft_id id = start.joining.id;
    uint64_t generation = start.joining.generation;
    assert_int_equal(start.kind, START_JOIN);
    assert_true(id && generation > MEMBER_RESERVED && start.learner);
    decide((struct start_options){0});                          /* not even --join is needed */
    assert_int_equal(start.kind, START_JOIN);
    assert_int_equal(start.joining.id, id);
    assert_int_equal(start.joining.generation, generation);
    assert_string_equal(start.joining.at, "h1:1");
    assert_string_equal(start.name, "d");
    assert_string_equal(start.advertise, "h4:4");
    assert_true(start.learner);
    decide((struct start_options){.join = "h2:2", .name = "dd"});     /* another door, another name */
    assert_int_equal(start.joining.id, id);
    assert_string_equal(start.joining.at, "h2:2");
    assert_string_equal(start.name, "dd");
    refuse((struct start_options){.cluster = LIST, .name = "a"}, "began to join the cluster of \"h2:2\"");
    become_member(9, "dd");
    decide((struct start_options){0});
    assert_int_equal(start.kind, START_AGAIN);
    assert_true(start.learner);
}

static void options_that_cannot_be(void **state)
{
    (void)state;
    refuse((struct start_options){.join = "h:1", .cluster = LIST}, "one of them, not both");
    refuse((struct start_options){.join = "h:1", .name = "d"}, "--join needs --listen");
    refuse((struct start_options){.join = "h", .name = "d", .listen = "h:1"}, "--join: ");
    refuse((struct start_options){.join = "h:1", .name = "a b", .listen = "h:1"}, "invalid member name");
    refuse((struct start_options){.join = "h:1", .name = "d", .listen = "[::]:1"}, "every address");
    refuse((struct start_options){.learner = true}, "--learner needs --join");
    refuse((struct start_options){.cluster = LIST, .name = "c"}, "none of that name");
    refuse((struct start_options){.cluster = LIST, .name = "a", .advertise = "x:1"},
           "not the address of \"a\"");
    refuse((struct start_options){.listen = "h"}, "--listen: ");
    refuse((struct start_options){.listen = "h:0"}, "port 0");
    refuse((struct start_options){.listen = "h:1", .advertise = "0.0.0.0:1"}, "--advertise: ");
    refuse((struct start_options){.advertise = "h:1"}, "--advertise needs --listen");
}

static void damaged_files_are_refused(void **state)
{
    char *path = datadir_path(&folder, "options");
    struct err err;
    struct start_options none = {0};
    (void)state;
    decide((struct start_options){.name = "x", .listen = "h:1"});
    FILE *file = fopen(path, "r+");
    assert_non_null(file);
    assert_int_equal(fputc('C', file), 'C');
    assert_int_equal(fclose(file), 0);
    assert_err(start_decide(&start, &none, &folder, &err), CORRUPT);
    assert_non_null(strstr(err.text, path));
    free(path);
}

#define IN_FOLDER(test) cmocka_unit_test_setup_teardown(test, make_folder, remove_folder)

/* A disk that is full must not keep a member from starting: what stands is not written again, and what a kill
 * left without a durable name becomes durable. */
static void what_stands_is_not_written_again(void **state)
{
    const struct start_options options = {.name = "d", .listen = "h4:4", .join = "h1:1"};
    struct sim_disk *disk = sim_disk_new(1);
    (void)state;
    folder.disk = sim_disk_door(disk);
    decide(options);
    uint64_t changes = sim_disk_changes(disk);
    uint64_t synced = sim_disk_calls_of(disk, SIM_DISK_FOLDER);
    decide(options);
    assert_int_equal(sim_disk_changes(disk), changes);
    assert_true(sim_disk_calls_of(disk, SIM_DISK_FOLDER) > synced);
    decide((struct start_options){.join = "h2:2"});
    assert_true(sim_disk_changes(disk) > changes);
    sim_disk_free(disk);
}

static int use_other_disk(void **state)
{
    int made = make_folder(state);
    own_disk = folder.disk;
    return made;
}

static int give_disk_back(void **state)
{
    folder.disk = own_disk;
    return remove_folder(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_FOLDER(alone), IN_FOLDER(one_of_the_first), IN_FOLDER(what_clients_need_is_kept),
        IN_FOLDER(open_clients_stays_until_it_is_denied),
        IN_FOLDER(only_an_old_port_without_certificates_may_be_migrated),
        IN_FOLDER(the_options_of_1_2_keep_their_bytes),
        IN_FOLDER(alone), IN_FOLDER(one_of_the_first), IN_FOLDER(links_to_certificates_are_kept),
        IN_FOLDER(a_list_of_one_is_a_cluster_of_its_own),
        IN_FOLDER(a_joiner_asks_for_the_same_again),
        IN_FOLDER(options_that_cannot_be), IN_FOLDER(damaged_files_are_refused),
        cmocka_unit_test_setup_teardown(what_stands_is_not_written_again, use_other_disk, give_disk_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
