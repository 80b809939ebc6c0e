/* What a host receives from a member, applied to a copy; and what a member receives from a host. */
#include "mvcc/mirror/copy.h"
#include "proto/base/check.h"
#include "proto/host_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Whatever was received, the copy shows no key outside of its prefix. */
static void read_everything(struct copy *copy)
{
    struct kv_request request = {
        .kind = KV_RANGE,
        .range = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0"), .limit = 8}};
    enum err_code code = store_read(copy_store(copy), &request, READ_SHORT_STEPS);
    for (size_t i = 0; !code && i < request.result.range.count; i++)
        CHECK(bytes_starts_with(request.result.range.items[i].key, BYTES_LITERAL("/p")));
    kv_request_release(&request);
}

/* Applies message to a new copy, and then reads and compacts that. A new copy expects a seed. With
 * is_seed, the items belong to it; otherwise a FEED_END completes it first, and they are ordinary
 * changes. With is_checked, the copy has the settings that a host with --check uses. */
static void apply(struct bytes message, bool is_seed, bool is_checked)
{
    struct copy_label label = {.source = {.cluster_id = 1, .prefix = BYTES_LITERAL("/p/")},
                               .point = {.revision = 5}};
    struct cursor items = cursor_of(message);
    struct feed_item item = {.kind = FEED_END};
    struct copy *copy;
    CHECK(copy_create(&copy, backend_memory_lone(), &label, NULL) == ERR_OK);
    if (is_checked) {
        copy_keep_piece_ids(copy, true);
        copy_keep_history(copy);
    }
    enum err_code code = is_seed ? ERR_OK : copy_apply(copy, &item, NULL);
    while (!code && feed_item_next(&items, &item))
        code = copy_apply(copy, &item, NULL);
    read_everything(copy);
    kv_rev revision = copy_label(copy)->point.revision;
    if (!code && !copy_is_in_revision(copy) && revision > store_compact_revision(copy_store(copy)))
        code = copy_compact(copy, revision, NULL);
    while (!code && store_compact_pending(copy_store(copy)))
        code = copy_compact_step(copy, NULL);
    copy_close(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes from = bytes_of(data, size);
    struct feed_position position;
    struct host_report report;
    apply(from, true, size % 2);
    apply(from, false, size % 2);
    if (feed_position_decode(from, &position))
        CHECK(position.point.revision >= 0 && !kv_is_pin(position.point.revision));
    if (host_report_decode(from, &report))
        CHECK(strlen(report.hook.message) < sizeof report.hook.message);
    /* Whatever list was decoded, it must not miss a deletion that is added to it. */
    struct undone_keys undone = undone_keys_decode(from);
    undone_keys_note(&undone, &(struct feed_item){.key = BYTES_LITERAL("key")}, 1);
    CHECK(undone_keys_may_have(&undone, BYTES_LITERAL("key"), 0));
    return 0;
}
