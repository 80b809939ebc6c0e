/* Keeps a file set equal to a prefix of a mirror, and stores its contents as objects.
 *
 * Invariants
 *   - Names and modes are those of a mount (proto/layout.h), within 0777. Hard links are copies.
 *   - The file of the rules is in the set, whatever the scope.
 *   - Swap files of editors are left out. An unfinished file (proto/meta.h) is left out too, or
 *     the previous file of its path stays.
 *   - An update reads only the keys that have changed. The first one reads all, and so does one
 *     after a reset of the kv's observer, which the export is, or a change in a name above
 *     NAME_SIZE_MAX.
 *   - The first one skips the values that the cache knows to be those of previous. So it does not
 *     replace their objects if these are damaged.
 *   - It holds a bounded amount of content in memory, and writes only in export_work.
 *
 * Loop thread only, apart from export_work.
 */
#ifndef FS_SYNC_EXPORT_H
#define FS_SYNC_EXPORT_H

#include "fs/sync/digest_cache.h"
#include "fs/sync/objects.h"
#include "fs/sync/scope.h"
#include "proto/layout.h"

struct exporter;

/* Everything is borrowed until export_free. */
struct export_options {
    struct kv *kv;
    struct layout layout;      /* prefix, file_mode, directory_mode and owner.opens_guarded count */
    const struct scope *scope; /* the set has only this and its parents; NULL: everything */
    struct objects *objects;
    /* The last result before a restart, whose files stand in for unfinished ones. The export takes
     * a reference. */
    struct file_set *previous;
    struct digest_cache *cache; /* may be NULL */
    /* Requests export_work on a thread that may use the objects, and then export_resume. */
    void (*offload)(void *context);
    /* The update has ended; err is NULL if it has succeeded. INVALID: the state has a special file,
     * or an impossible name or link. Others are of the disk or the kv. It may be repeated. */
    void (*updated)(void *context, const struct err *err);
    /* A read of all keys leaves out the unfinished file at path, which may have had a finished
     * version. May be NULL. */
    void (*left_out)(void *context, const char *path);
    /* Reports whether there is a file at path, which is outside the scope. It is reported as absent
     * before it is looked up. With NULL for path, all are. May be NULL. */
    void (*outside)(void *context, const char *path, bool exists);
    void *context;
};

struct exporter *export_new(const struct export_options *options);
/* No update may be running; one ends soon after its mirror stops. The kv must still exist. Accepts
 * NULL. */
void export_free(struct exporter *self);

/* Begins an update, one at a time. If the kv changes meanwhile, it begins again. No
 * callback runs within this call. It does not flush the objects. */
void export_update(struct exporter *self);
void export_work(struct exporter *self);
void export_resume(struct exporter *self);
/* Makes the next update read everything, which also replaces damaged objects. */
void export_reset(struct exporter *self);

/* Returns the result of the last successful update; borrowed. objects_collect must keep it, and
 * must not run during an update. */
struct file_set *export_files(const struct exporter *self);
/* Returns true if not all users may enter the folder of the prefix, as of that update. */
bool export_is_top_private(const struct exporter *self);
/* Replaces that result by files if they are equal, so that they share their entries. */
void export_share(struct exporter *self, struct file_set *files);

#endif
