#include "cluster/platform/remains.h"

#include "cluster/platform/founding.h"
#include "mvcc/home/content.h"
#include "wal/recover.h"

#define BOOTSTRAP_INDEX 1 /* of the entry with the first membership */

static enum err_code refuse(const struct datadir *folder, const char *found, struct err *err)
{
    return err_set(err, ERR_INVALID,
                   "\"%s\" has no file \"identity\" but holds %s: put the file back, or move the "
                   "folder aside and then join or restore a backup",
                   folder->path, found);
}

/* The bootstrap of a restore continues at the index of the backup. */
static bool is_beyond_bootstrap(const struct replay *log, const struct datadir *folder)
{
    return log->count || log->state.vote ||
           (log->mark.index > BOOTSTRAP_INDEX && !founding_has_unfinished_restore(folder));
}

enum err_code remains_check_log(const struct datadir *folder, struct err *err)
{
    if (folder->has_identity)
        return ERR_OK;
    struct recover log;
    enum err_code code = recover_read_any(&log, folder->disk, DATADIR_WAL, err);
    if (code == ERR_NOT_FOUND)
        return ERR_OK;
    if (code == ERR_CORRUPT || code == ERR_CONFLICT || code == ERR_INVALID)
        return refuse(folder, "a log that cannot be read", err);
    if (code != ERR_OK)
        return code;
    bool is_used = is_beyond_bootstrap(&log.replay, folder);
    recover_release(&log);
    return is_used ? refuse(folder, "the log of a member", err) : ERR_OK;
}

enum err_code remains_check(const struct datadir *folder, struct err *err)
{
    enum err_code code = remains_check_log(folder, err);
    if (code != ERR_OK || folder->has_identity || founding_has_unfinished_restore(folder))
        return code;
    const char *found = NULL;
    code = content_find(folder->anchor->route, BOOTSTRAP_INDEX, &found, err);
    return code == ERR_OK && found ? refuse(folder, found, err) : code;
}
