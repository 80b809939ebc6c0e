/* Fixture for the tests of history in a mount: requests by path and user, and listings. It
 * extends files/fixture.h, which describes the simulated mount. Paths are relative to its root.
 * Each walk leaves the attributes of its last component in mount->attr. */
#ifndef TESTS_UNIT_HISTORY_FIXTURE_H
#define TESTS_UNIT_HISTORY_FIXTURE_H

#include <inttypes.h>
#include <stdarg.h>

#include "proto/when.h"
#include "tests/unit/fs/files/fixture.h"

#define ROOT 0
#define OWNER 1000  /* owns the files that kv_direct_other_put makes */
#define OTHER 54321 /* a user who owns nothing */
#define LISTED_MAX 400

#define WITH_HISTORY(test) cmocka_unit_test_setup_teardown(test, setup_files, teardown_files)

/* The result of a listing, in the order of READDIR. */
struct listed {
    size_t count; /* without "." and ".." */
    struct {
        char name[WHEN_NAME_SIZE];
        struct sim_entry entry;
    } at[LISTED_MAX];
};

/* Sends request for uid. Returns 0 or a negative errno; ret_answer may be NULL. */
static inline int send_as(struct sim_mount *mount, uid_t uid, struct kernel_request request,
                          struct kernel_answer *ret_answer)
{
    request.uid = request.gid = uid;
    request.pid = request.pid ? request.pid : P1;
    struct sim_call *call = sim_mount_send(mount, &request);
    sim_mount_settle(mount);
    assert_true(call->answered);
    if (ret_answer)
        *ret_answer = call->answer;
    return sim_mount_wait(mount, call);
}

/* Sends a request for name in the folder node, such as LOOKUP or MKDIR. Results as send_as. */
static inline int ask_name(struct sim_mount *mount, uid_t uid, enum kernel_kind kind, uint64_t node,
                           const char *name)
{
    const struct kernel_request request = {
        .kind = kind, .node = node, .name = bytes_of_text(name), .mode = 0755};
    return send_as(mount, uid, request, NULL);
}

/* Looks up each component of a path. Returns its node, or a negative errno. */
__attribute__((format(printf, 3, 4))) static inline int64_t walk(struct sim_mount *mount, uid_t uid,
                                                                 const char *format, ...)
{
    char path[256], *rest = path;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(path, sizeof(path), format, arguments);
    va_end(arguments);
    struct kernel_answer answer = {.entry.node = NODE_ROOT};
    for (const char *name; (name = strsep(&rest, "/")) != NULL;) {
        const struct kernel_request request = {
            .kind = KERNEL_LOOKUP, .node = answer.entry.node, .name = bytes_of_text(name)};
        int result = send_as(mount, uid, request, &answer);
        if (result)
            return result;
    }
    return (int64_t)answer.entry.node;
}

static inline uint64_t node_at(struct sim_mount *mount, const char *path)
{
    int64_t node = walk(mount, ROOT, "%s", path);
    assert_true(node > 0);
    return (uint64_t)node;
}

/* Reads the file at node, which may be an error of walk, into mount->data. */
static inline int read_as(struct sim_mount *mount, uid_t uid, int64_t node)
{
    struct kernel_answer answer = {0};
    const struct kernel_request request = {.kind = KERNEL_OPEN, .node = (uint64_t)node};
    int result = node < 0 ? (int)node : send_as(mount, uid, request, &answer);
    if (result)
        return result;
    const struct sim_file file = {request.node, answer.open.handle, O_RDONLY, P1};
    result = sim_read(mount, &file, 0, 100);
    sim_release(mount, &file);
    return result;
}

static inline void assert_content(struct sim_mount *mount, uid_t uid, int64_t node,
                                  const char *expected)
{
    assert_int_equal(read_as(mount, uid, node), 0);
    assert_bytes_equal(buf_bytes(&mount->data), bytes_of_text(expected));
}

static inline void set_mode(struct sim_mount *mount, const char *path, mode_t mode)
{
    const struct kernel_request request = {.kind = KERNEL_SETATTR,
                                           .node = node_at(mount, path),
                                           .set = KERNEL_SET_MODE,
                                           .attr.st_mode = mode};
    assert_int_equal(send_as(mount, ROOT, request, NULL), 0);
}

static inline kv_rev newest(struct sim_mount *mount)
{
    return store_revision(mount->direct.store);
}

/* Reads an open folder from request.offset to its end. */
static inline void list_rest(struct sim_mount *mount, uid_t uid, struct kernel_request request,
                             struct listed *ret)
{
    ret->count = 0;
    do {
        assert_int_equal(send_as(mount, uid, request, NULL), 0);
        for (struct bytes rest = buf_bytes(&mount->data); rest.size;) {
            struct sim_entry entry;
            const char *name = (const char *)rest.data + sizeof(entry);
            memcpy(&entry, rest.data, sizeof(entry));
            assert_true(ret->count < LISTED_MAX);
            ret->at[ret->count].entry = entry;
            snprintf(ret->at[ret->count].name, WHEN_NAME_SIZE, "%s", name);
            /* The next entry overwrites a name that begins with a dot. */
            ret->count += name[0] != '.';
            request.offset = entry.next;
            rest = bytes_skip(rest, sizeof(entry) + entry.name_size + 1);
        }
    } while (mount->data.size);
}

/* Opens a folder, and makes ret its first READDIR, with space for two names. */
static inline int open_folder(struct sim_mount *mount, uid_t uid, uint64_t node,
                              struct kernel_request *ret)
{
    struct kernel_answer answer = {0};
    int result =
        send_as(mount, uid, (struct kernel_request){.kind = KERNEL_OPENDIR, .node = node}, &answer);
    *ret = (struct kernel_request){.kind = KERNEL_READDIR,
                                   .node = node,
                                   .handle = answer.open.handle,
                                   .has_handle = true,
                                   .size = 150};
    return result;
}

static inline void close_folder(struct sim_mount *mount, struct kernel_request request)
{
    request.kind = KERNEL_RELEASEDIR;
    assert_int_equal(send_as(mount, ROOT, request, NULL), 0);
}

/* Lists path, which root has looked up, for uid. Returns the count, or a negative errno. */
static inline int list(struct sim_mount *mount, uid_t uid, const char *path, struct listed *ret)
{
    struct kernel_request request;
    int result = open_folder(mount, uid, node_at(mount, path), &request);
    if (result)
        return result;
    list_rest(mount, uid, request, ret);
    close_folder(mount, request);
    return (int)ret->count;
}

/* Returns the revision in the listed name at place, such as 7 for "2026-01-01T00:00:00Z_r7". */
static inline kv_rev listed_revision(const struct listed *listed, size_t place)
{
    return when_parse_name(bytes_of_text(listed->at[place].name)).revision;
}

#endif
