/* What mounts read from the store about a file: its list of pieces, the locks of another host, an
 * ACL. And the edits that they send. */
#include "fs/lock/set.h"
#include "proto/acl.h"
#include "proto/base/check.h"
#include "proto/piece_edit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_pieces(struct bytes list)
{
    struct piece_cursor cursor = {.list = cursor_of(list)};
    struct piece_extent extent;
    struct buf again = {0};
    uint64_t last_id = 0, size = 0;
    for (; piece_cursor_next(&cursor, &extent); size += extent.size)
        piece_list_append(&again, &last_id, &extent);
    CHECK(size <= FILE_SIZE_LIMIT && piece_list_size(buf_bytes(&again)) == size);
    buf_release(&again);
}

/* The first byte is the size of a base, which a patch follows. If that patch applies, a patch that
 * is computed from its result must give the same list. */
static void check_patch(struct bytes input)
{
    struct buf list = {0}, patch = {0}, again = {0};
    struct piece_edit edit;
    if (piece_edit_decode(input, &edit))
        CHECK(edit.patch.size + edit.pieces.size < input.size);
    if (input.size == 0 || input.data[0] >= input.size)
        return;
    struct bytes base = bytes_of(input.data + 1, input.data[0]);
    if (piece_patch_apply(base, bytes_skip(input, 1 + base.size), &list)) {
        CHECK(piece_list_size(buf_bytes(&list)) > 0);
        base = piece_list_size(base) ? base : BYTES_EMPTY;
        piece_patch_make(base, buf_bytes(&list), &patch);
        CHECK(piece_patch_apply(base, buf_bytes(&patch), &again));
        CHECK(bytes_equal(buf_bytes(&again), buf_bytes(&list)));
    }
    buf_release(&list);
    buf_release(&patch);
    buf_release(&again);
}

static void check_locks(struct bytes list)
{
    struct lock_set set = {0}, back = {0};
    struct buf again = {0};
    lock_set_decode(&set, list, 1, 1);
    for (size_t i = 0; i < set.count; i++)
        lock_encode(&set.items[i], &again);
    lock_set_decode(&back, buf_bytes(&again), 1, 1);
    CHECK(back.count == set.count);
    if (set.count)
        /* A request can only deadlock if some lock blocks it. */
        CHECK(!lock_set_would_deadlock(&set, set.items) || lock_set_blocker(&set, set.items));
    buf_release(&again);
    lock_set_release(&set);
    lock_set_release(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct bytes input = bytes_of(data, size);
    check_pieces(input);
    check_patch(input);
    check_locks(input);
    /* After a chmod, any ACL yields the new mode. */
    CHECK(acl_mode(acl_with_mode(input, 0640, &arena), 0640) == 0640);
    arena_release(&arena);
    return 0;
}
