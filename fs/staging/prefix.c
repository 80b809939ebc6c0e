#include "fs/staging/prefix.h"

#include "fs/staging/fetch.h"
#include "proto/pieces.h"

struct prefix_check {
    struct rope whole, prefix;
    uint64_t equal, compared; /* both are equal up to here; so many bytes were fetched */
    struct bytes expected;    /* of prefix, at that offset */
    task_step step;
};

static void compare(struct fs_task *task, enum err_code code);

static void on_whole_fetched(struct fs_task *task, enum err_code code, struct bytes bytes)
{
    struct prefix_check *check = task->comparing;
    check->equal += bytes.size;
    check->compared += bytes.size;
    compare(task, code == ERR_OK && !bytes_equal(bytes, check->expected) ? ERR_CONFLICT : code);
}

static void on_prefix_fetched(struct fs_task *task, enum err_code code, struct bytes bytes)
{
    struct prefix_check *check = task->comparing;
    if (code != ERR_OK) {
        compare(task, code);
        return;
    }
    check->expected = arena_copy(&task->arena, bytes);
    fetch_range(task, &check->whole, check->equal, bytes.size, on_whole_fetched);
}

static void compare(struct fs_task *task, enum err_code code)
{
    struct prefix_check *check = task->comparing;
    check->equal = rope_equal_until(&check->prefix, &check->whole, check->equal);
    bool is_prefix = check->equal == check->prefix.size;
    if (code == ERR_OK && !is_prefix && check->compared < PREFIX_COMPARED_MAX) {
        uint64_t size = check->compared ? PIECE_SIZE : 4 * KIB; /* most rewrites differ early */
        fetch_range(task, &check->prefix, check->equal, size, on_prefix_fetched);
        return;
    }
    rope_release(&check->whole);
    rope_release(&check->prefix);
    check->step(task, code == ERR_OK && !is_prefix ? ERR_CONFLICT : code);
}

void prefix_check(struct fs_task *task, const struct rope *whole, const struct rope *prefix,
                  task_step step)
{
    struct prefix_check *check = task->comparing = ARENA_NEW(&task->arena, struct prefix_check);
    *check = (struct prefix_check){.step = step};
    rope_assign(&check->whole, whole);
    rope_assign(&check->prefix, prefix);
    compare(task, whole->size < prefix->size ? ERR_CONFLICT : ERR_OK);
}
