/* The texts of a client mount: its remembered commands, its inner mounts, and -o owner=. */
#include <stdlib.h>

#include "fs/program/commands_text.h"
#include "fs/program/inner_mounts.h"
#include "fs/program/shown_owner.h"
#include "proto/base/check.h"

#define OWNER_SIZE_MAX 24 /* a longer input only costs a search for its account */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void rewrite_commands(struct bytes from, struct buf *ret)
{
    struct mount_options options = {0};
    char *text = bytes_to_text(from);
    if (commands_text_parse(text, &options, NULL) == ERR_OK)
        commands_text_format(&options, ret);
    free(text);
}

static void rewrite_inner_mounts(struct bytes from, struct buf *ret)
{
    struct inner_mounts mounts = {0};
    inner_mounts_parse(&mounts, "/mnt", from);
    inner_mounts_format(&mounts, "/mnt", ret);
    CHECK(!inner_mounts_problem(&mounts) == !ret->size);
    inner_mounts_release(&mounts);
}

/* What was parsed and formatted once must not change when that is done again. */
static void check_stable(void (*rewrite)(struct bytes from, struct buf *ret), struct bytes from)
{
    struct buf first = {0}, second = {0};
    rewrite(from, &first);
    rewrite(buf_bytes(&first), &second);
    CHECK(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    buf_release(&first);
    buf_release(&second);
}

static bool is_same_text(const char *left, const char *right)
{
    return left && right ? strcmp(left, right) == 0 : left == right;
}

/* No command can end its line and set another option. */
static void try_command(const char *command)
{
    struct mount_options options = {0};
    struct buf stored = {0};
    commands_text_format(&(struct mount_options){.on_change = command}, &stored);
    char *text = bytes_to_text(buf_bytes(&stored));
    CHECK(commands_text_parse(text, &options, NULL) == ERR_OK);
    CHECK(!command[0] || is_same_text(options.on_change, command));
    CHECK(!options.check && !options.probe && !options.check_uses_candidate);
    free(text);
    buf_release(&stored);
}

static void try_owner(const char *text)
{
    struct mount_options options = {.owner = text};
    const struct layout_owner *owner = &options.fs.owner;
    bool is_resolved = shown_owner_resolve(&options, NULL) == ERR_OK;
    CHECK(is_resolved == (owner->has_uid || owner->has_gid));
    /* An id of -1 means "no id" to the kernel, so it must never be accepted. */
    CHECK(!owner->has_uid || owner->uid != UINT32_MAX);
    CHECK(!owner->has_gid || owner->gid != UINT32_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes from = bytes_of(data, size);
    char *text = bytes_to_text(from);
    check_stable(rewrite_commands, from);
    check_stable(rewrite_inner_mounts, from);
    try_command(text);
    if (size <= OWNER_SIZE_MAX)
        try_owner(text);
    free(text);
    return 0;
}
