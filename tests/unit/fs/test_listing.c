/* Positions in listings: an offset is found again in any handle of the directory, live and past. */
#include "tests/unit/fs/op_file_fixture.h"

#include "tests/helpers/chance.h"

#define NAMES 2000

static void put_name(struct sim_mount *mount, const char *head, size_t number)
{
    char key[64];
    snprintf(key, sizeof(key), "/d/%s%05zu", head, number);
    kv_direct_other_put(&mount->direct, key, "x");
}

static uint64_t past_of(struct sim_mount *mount, uint64_t directory)
{
    char name[24];
    uint64_t snapshots, past;
    struct kv_status status;
    kv_status_get(&mount->direct.kv, &status);
    snprintf(name, sizeof(name), "%lld", (long long)status.revision);
    assert_int_equal(sim_lookup(mount, directory, ".snapshot", &snapshots), 0);
    assert_int_equal(sim_lookup(mount, snapshots, name, &past), 0);
    return past;
}

/* The number of a "stays-N", or -1. */
static long number_of(const char *name)
{
    return strncmp(name, "stays-", 6) != 0 || strlen(name) != 11 ? -1 : strtol(name + 6, NULL, 10);
}

/* Sends one READDIR for room bytes, and moves *offset past its last entry. For each "stays-N",
 * it increments seen[N], and stores the offset after it in offsets[N] unless offsets is NULL.
 * Returns false at the end. */
static bool read_on(struct sim_mount *mount, uint64_t node, uint64_t handle, off_t *offset,
                    size_t room, unsigned *seen, off_t *offsets)
{
    struct kernel_request request = {.kind = KERNEL_READDIR,
                                     .node = node,
                                     .handle = handle,
                                     .pid = P1,
                                     .has_handle = true,
                                     .offset = *offset,
                                     .size = room};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &request)), 0);
    struct bytes rest = buf_bytes(&mount->data);
    bool some = rest.size > 0;
    while (rest.size) {
        struct sim_entry entry;
        memcpy(&entry, rest.data, sizeof(entry));
        long number = number_of((const char *)rest.data + sizeof(entry));
        if (number >= 0)
            seen[number]++;
        if (number >= 0 && offsets)
            offsets[number] = entry.next;
        *offset = entry.next;
        rest = bytes_skip(rest, sizeof(entry) + entry.name_size + 1);
    }
    return some;
}

static void close_directory(struct sim_mount *mount, uint64_t node, uint64_t handle)
{
    struct kernel_request request = {
        .kind = KERNEL_RELEASEDIR, .node = node, .handle = handle, .has_handle = true, .pid = P1};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &request)), 0);
}

/* Lists everything; each name once. */
static void list_all(struct sim_mount *mount, uint64_t node, size_t count, off_t *offsets)
{
    unsigned *seen = calloc(count, sizeof(*seen));
    uint64_t handle = sim_opendir(mount, node, P1);
    off_t offset = 0;
    while (read_on(mount, node, handle, &offset, 30000, seen, offsets))
        continue;
    for (size_t i = 0; i < count; i++)
        assert_int_equal(seen[i], 1);
    free(seen);
    close_directory(mount, node, handle);
}

/* Lists from offset, which follows the name with number. Each later name must appear once.
 * Earlier ones may appear only if the directory changes. */
static void check_rest(struct sim_mount *mount, uint64_t node, uint64_t handle, size_t number,
                       off_t offset, bool changes)
{
    unsigned *seen = calloc(NAMES, sizeof(*seen));
    while (read_on(mount, node, handle, &offset, 9000, seen, NULL))
        continue;
    for (size_t i = 0; i < NAMES; i++) {
        if (i > number)
            assert_int_equal(seen[i], 1);
        else if (!changes)
            assert_int_equal(seen[i], 0);
    }
    free(seen);
}

/* Pages of a cached listing are dropped: the kernel asks new handles, and old ones, for any
 * offset. */
static void check_seeks(struct sim_mount *mount, uint64_t node, struct rand *rand)
{
    static off_t offsets[NAMES];
    list_all(mount, node, NAMES, offsets);
    uint64_t handle = sim_opendir(mount, node, P1);
    for (int round = 0; round < 40; round++) {
        size_t number = rand_below(rand, NAMES);
        if (rand_chance(rand, 1, 3)) {
            close_directory(mount, node, handle);
            handle = sim_opendir(mount, node, P1);
        }
        if (rand_chance(rand, 1, 4)) {
            unsigned *seen = calloc(NAMES, sizeof(*seen));
            off_t start = 0;
            read_on(mount, node, handle, &start, 9000, seen, NULL);
            free(seen);
        }
        check_rest(mount, node, handle, number, offsets[number], false);
    }
    close_directory(mount, node, handle);
}

static void test_any_offset_in_any_handle(void **state)
{
    struct sim_mount *mount = *state;
    struct rand rand;
    uint64_t d;
    rand_init(&rand, 1);
    for (size_t i = 0; i < NAMES; i++)
        put_name(mount, "stays-", i);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &d), 0);
    uint64_t past = past_of(mount, d);
    check_seeks(mount, d, &rand);
    check_seeks(mount, past, &rand);
    kv_direct_other_delete(&mount->direct, "/d/stays-00000");
    check_seeks(mount, past, &rand);
}

/* In a live directory, while names come and go: nothing that stays is left out. */
static void test_seeks_while_names_come_and_go(void **state)
{
    struct sim_mount *mount = *state;
    struct rand rand;
    static off_t offsets[NAMES];
    uint64_t d;
    rand_init(&rand, 2);
    for (size_t i = 0; i < NAMES; i++)
        put_name(mount, "stays-", i);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &d), 0);
    uint64_t handle = sim_opendir(mount, d, P1), other;
    static unsigned seen[NAMES];
    off_t offset = 0;
    while (read_on(mount, d, handle, &offset, 30000, seen, offsets))
        continue;
    for (int round = 0; round < 40; round++) {
        static const char *const heads[] = {"a", "stays-00", "stays-015", "z"};
        const char *head = heads[rand_below(&rand, 4)];
        char key[64];
        for (size_t i = 0; i < 40; i++)
            put_name(mount, head, 100000 + rand_below(&rand, 1000));
        snprintf(key, sizeof(key), "/d/%s%05d", head, 100000 + (int)rand_below(&rand, 1000));
        kv_direct_other_delete(&mount->direct, key);
        size_t number = rand_below(&rand, NAMES);
        check_rest(mount, d, handle, number, offsets[number], true);
        other = sim_opendir(mount, d, P1);
        check_rest(mount, d, other, number, offsets[number], true);
        close_directory(mount, d, other);
    }
    close_directory(mount, d, handle);
}

/* Sections of several chunks; a listing asks for each name once. */
static void test_many_names(void **state)
{
    struct sim_mount *mount = *state;
    enum { MANY = 40000 };
    static off_t offsets[MANY];
    static unsigned seen[MANY];
    uint64_t d;
    for (size_t i = 0; i < MANY; i++)
        put_name(mount, "stays-", i);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &d), 0);
    uint64_t before = mount->direct.requests;
    list_all(mount, d, MANY, offsets);
    /* One request returns DIR_CHUNK_NAMES names, which is 256. */
    assert_true(mount->direct.requests - before < MANY / 256 + 5);
    uint64_t handle = sim_opendir(mount, d, P1);
    for (size_t number = MANY - 1; number > 3001; number -= 3001) {
        off_t offset = offsets[number - 1];
        memset(seen, 0, sizeof(seen));
        assert_true(read_on(mount, d, handle, &offset, 9000, seen, NULL));
        assert_int_equal(seen[number - 1], 0);
        assert_int_equal(seen[number], 1);
    }
    close_directory(mount, d, handle);
}

int main(void)
{
    const struct CMUnitTest tests[] = {WITH_MOUNT(test_any_offset_in_any_handle),
                                       WITH_MOUNT(test_seeks_while_names_come_and_go),
                                       WITH_MOUNT(test_many_names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
