/* Keeps a file set equal to a prefix of a mirror, and stores its contents as objects.
 *
 * Invariants
 *   - Names and modes are those of a mount (proto/layout.h), within 0777. Hard links are copies.
 *   - The file of the rules is in the set, whatever the scope.
 *   - Swap files of editors are left out. For an unfinished file (proto/meta.h), the set keeps the
 *     previous file at that path. If there is none, the path is left out.
 *   - An update reads only the keys that have changed. It reads all keys if it is the first update,
 *     if the kv has reset its observer (the exporter), or if a changed key has a name that is
 *     longer than NAME_SIZE_MAX.
 *   - The first update skips each value that the cache shows to be the same as in
 *     export_options.previous. So it does not replace the object of such a value if the object is
 *     damaged.
 *   - The exporter holds a bounded amount of content in memory, and writes only in export_work.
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
    /* Only prefix, file_mode, directory_mode and owner.opens_guarded are used. */
    struct layout layout;
    const struct scope *scope; /* only these paths and their parents; NULL: everything */
    struct objects *objects;
    /* The last result before a restart. Its files stay in the set while their new versions are
     * unfinished. The exporter takes a reference. */
    struct file_set *previous;
    struct digest_cache *cache; /* may be NULL */
    /* Requests export_work on a thread that may use the objects, and then export_resume. */
    void (*offload)(void *context);
    /* The update has ended; err is NULL if it has succeeded. INVALID: the state has a special file,
     * or an impossible name or link. Other errors come from the disk or the kv. A failed update may
     * be repeated. */
    void (*updated)(void *context, const struct err *err);
    /* Called when an update that reads all keys leaves out the unfinished file at path. The file
     * may have had a finished version that the exporter has not seen. May be NULL. */
    void (*left_out)(void *context, const char *path);
    /* Reports whether a file exists at path, which is outside the scope. Before a path is looked
     * up, it is reported as absent; a second call follows if the file exists. A NULL path reports
     * all paths as absent. May be NULL. */
    void (*outside)(void *context, const char *path, bool exists);
    void *context;
};

struct exporter *export_new(const struct export_options *options);
/* No update may be running; an update ends soon after its mirror stops. The kv must still exist.
 * Accepts NULL. */
void export_free(struct exporter *self);

/* Begins an update, one at a time. If the kv changes meanwhile, it begins again. No
 * callback runs within this call. It does not flush the objects. */
void export_update(struct exporter *self);
void export_work(struct exporter *self);
void export_resume(struct exporter *self);
/* Makes the next update read everything, which also replaces damaged objects. */
void export_reset(struct exporter *self);

/* Returns the result of the last successful update; borrowed. objects_collect must keep the objects
 * of this set, and must not run during an update. */
struct file_set *export_files(const struct exporter *self);
/* Returns true if not all users may enter the folder of the prefix, as of the last update. */
bool export_is_top_private(const struct exporter *self);
/* If files equals export_files, the exporter uses files from now on, so that the entries are in
 * memory only once. */
void export_share(struct exporter *self, struct file_set *files);

#endif
