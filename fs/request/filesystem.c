#include "fs/request/filesystem.h"

#include <stdlib.h>

#include "fs/kernel/invalidate.h"
#include "fs/kernel/invisible.h"
#include "fs/kernel/notify.h"
#include "fs/kernel/pager.h"
#include "fs/open/conflict.h"
#include "fs/open/handle.h"
#include "fs/open/handles.h"
#include "fs/open/rescue.h"
#include "fs/lock/op_lock.h"
#include "fs/request/dir.h"
#include "fs/request/requests.h"
#include "fs/request/state_internal.h"
#include "fs/special/control.h"
#include "fs/special/stream.h"
#include "fs/tree/cache.h"
#include "fs/tree/lookup_cache.h"
#include "fs/tree/process.h"
#include "fs/tree/unfinished.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

enum err_code fs_options_check(const struct fs_options *options, struct err *err)
{
    struct bytes prefix = bytes_of_text(options->prefix);
    struct bytes snapshot = bytes_of_text(options->snapshot_name);
    if (!layout_prefix_is_valid(prefix))
        return err_set(err, ERR_INVALID, "prefix \"%s\" must end with \"/\", or be empty",
                       options->prefix);
    if (bytes_starts_with(prefix, bytes_of_text(KV_SYSTEM_PREFIX)))
        return err_set(err, ERR_INVALID,
                       "prefix \"%s\" is reserved for the keys of concordfs itself; choose another",
                       options->prefix);
    if (!bytes_equal(snapshot, bytes_of_text(LAYOUT_SNAPSHOT)))
        return err_set(err, ERR_INVALID, "the snapshot directory must be named \"%s\"",
                       LAYOUT_SNAPSHOT);
    if (options->timeo_ms <= 0)
        return err_set(err, ERR_INVALID, "timeo must be above 0");
    return ERR_OK;
}

struct layout fs_options_layout(const struct fs_options *options)
{
    return (struct layout){.prefix = bytes_of_text(options->prefix),
                           .uid = options->uid,
                           .gid = options->gid,
                           .file_mode = 0666 & ~options->fmask,
                           .directory_mode = 0777 & ~options->dmask,
                           .owner = options->owner};
}

enum err_code fs_open(struct fs **ret, const struct fs_options *options, struct kv *kv,
                      struct fs_loop *loop, struct trace *trace, struct err *err)
{
    enum err_code code = fs_options_check(options, err);
    if (code != ERR_OK)
        return code;
    CHECK(options->read_only || !(options->owner.has_uid || options->owner.has_gid));
    struct fs *fs = mem_xzalloc(sizeof(*fs));
    fs->options = *options;
    fs->kv = kv;
    fs->loop = loop;
    fs->trace = trace;
    fs->hooks.dispatch = op_dispatch;
    fs->hooks.author_of = process_author;
    fs_tree_open(fs);
    invalidate_init(fs);
    control_init(fs);
    fs->request_state = mem_xzalloc(sizeof *fs->request_state);
    fs->request_state->directories = IDS_ABOVE_32_BITS;
    fs->layout = fs_options_layout(options);
    fs->layout.cluster_id = fs_status(fs)->origin_id;
    fs->layout.start = fs->status.clock;
    unfinished_open(fs);
    if ((code = handles_open(fs, err)) != ERR_OK || (code = locks_open(fs, err)) != ERR_OK) {
        fs_close(fs);
        return code;
    }
    *ret = fs;
    return ERR_OK;
}

static const struct mount_metrics *get_metrics(struct kv_observer *observer)
{
    struct fs *fs = container_of(observer, struct fs, observer);
    fs->metrics.conflicts = conflicts_count(fs);
    fs->metrics.conflicts_evicted = conflicts_evicted(fs);
    return &fs->metrics;
}

static bool may_compact(struct kv_observer *observer, kv_rev revision)
{
    struct fs *fs = container_of(observer, struct fs, observer);
    if (revision > fs->handles->rescued_revision)
        cache_on_change(fs);
    return rescue_may_compact(observer, revision);
}

static void on_erased(struct kv_observer *observer)
{
    struct fs *fs = container_of(observer, struct fs, observer);
    fs->handles->rescued_revision = 0;
    cache_on_change(fs);
}

enum err_code fs_attach(struct fs *fs, struct kernel *kernel, struct err *err)
{
    fs->kernel = kernel;
    pager_open(fs);
    enum err_code code = notify_open(fs, err);
    if (code == ERR_OK)
        invalidate_start(fs);
    fs->observer.may_compact = may_compact;
    fs->observer.erased = on_erased;
    fs->observer.metrics = get_metrics;
    return code;
}

/* A read-only mount lets the kernel cache names that a writable one does not, so those are expired
 * when it becomes writable. */
void fs_set_read_only(struct fs *fs, bool read_only)
{
    bool has_cached = fs_caches_local_names(fs) || (fs->options.read_only && fs_needs_lookups(fs));
    fs->options.read_only = read_only;
    if (has_cached && !read_only)
        invisible_expire_file_names(fs);
}

/* The kernel keeps the names and pages of the past, and an open file keeps its node at its
 * revision. Both get new nodes. */
void fs_forget_versions(struct fs *fs)
{
    CHECK(fs->options.read_only);
    contents_outdate(fs->handles);
    lookup_cache_clear(fs);
    cache_on_change(fs);
    for (uint32_t slot = 0; slot < fs->nodes.ids.slot_count; slot++) {
        struct node *node = fs->nodes.ids.slots[slot].item;
        uint8_t room[NAME_SIZE_MAX];
        struct bytes name;
        if (!node || node->removed ||
            (node->kind != NODE_PAST && (node->kind != NODE_LIVE || !node_is_open(node))))
            continue;
        if (node->kind == NODE_PAST && node->parent->kind == NODE_SNAPSHOTS)
            notify_entry(fs, node->parent->id, node_name(node));
        else if (notify_name_of(node, room, &name))
            notify_entry(fs, node->parent->id, name);
        node_remove(&fs->nodes, node);
    }
    records_commit(&fs->nodes.records, NULL);
}

void fs_stop(struct fs *fs)
{
    if (fs->stopping)
        return;
    handles_commit_all(fs);
    fs_abandon(fs);
}

void fs_abandon(struct fs *fs)
{
    if (fs->stopping)
        return;
    fs->stopping = true;
    invalidate_stop(fs);
    unfinished_stop(fs);
    streams_stop(fs);
    handles_stop(fs);
    locks_stop(fs);
    LIST_FOR_EACH_SAFE(link, &fs->ops) {
        struct fs_op *op = container_of(link, struct fs_op, link);
        if (op->cancel)
            op->cancel(op);
    }
}

void fs_detach(struct fs *fs)
{
    pager_close(fs);
}

bool fs_is_idle(const struct fs *fs)
{
    return list_is_empty(&fs->ops) && handles_are_idle(fs) && locks_are_idle(fs) &&
           streams_are_idle(fs) && unfinished_is_idle(fs);
}

void fs_close(struct fs *fs)
{
    if (!fs)
        return;
    CHECK(list_is_empty(&fs->ops));
    pager_close(fs);
    notify_close(fs);
    streams_close(fs);
    control_close(fs);
    if (fs->locks)
        locks_close(fs);
    if (fs->handles)
        handles_close(fs);
    invalidate_release(fs);
    unfinished_close(fs);
    dirs_close(fs);
    dir_cache_release(fs);
    lookup_cache_clear(fs);
    op_pool_release(fs);
    free(fs->request_state);
    fs_tree_close(fs);
    free(fs);
}
