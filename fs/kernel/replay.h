/* inotify for changes made elsewhere: the kernel's notes cause no event, so the notifier repeats on
 * the mount what happened, as system calls of its own, and the loop answers the requests of these
 * calls from memory: nothing is changed, nobody is asked. What local watchers see is what a local
 * change shows:
 *
 *   content changed   open, truncate to the same size, close: OPEN, MODIFY, CLOSE_WRITE. A file with
 *                     an execute bit gets only its time set, because an open for writing would make
 *                     someone's exec fail
 *   record changed    chmod to the same mode: ATTRIB. Between an open and a close if the
 *                     modification time has changed, as with touch: OPEN, ATTRIB, CLOSE_WRITE
 *   name came         creat, mkdir, mknod or symlink: CREATE; for a file, then as above
 *   name went         unlink or rmdir: DELETE; a watch on the file itself: ATTRIB, DELETE_SELF
 *   renamed           rename: MOVED_FROM, MOVED_TO with one cookie; a watch on a replaced file:
 *                     ATTRIB, DELETE_SELF
 *   replaced          renamed from a temporary name, and then the name came. If the new file is
 *                     unfinished, the name went instead of being renamed
 *   link switched     as if replaced
 *
 * An unfinished file (fs/open/mark.h) causes no CLOSE_WRITE.
 *
 * It is replayed by path for watchers of the directory, and of the file at the node that the name
 * had. Watches on other nodes of the file (nodes.h) are reached by the node's handle, or by a
 * temporary name in .fs. Without CAP_DAC_READ_SEARCH, they may not hear of a remote removal. A
 * change of a name is replayed in the directory that had the name, even if that was removed since.
 * It leaves alone what has that name by now (aside.h).
 *
 * Never: for what nobody watches (watchers.h says who does, and what looking costs), unless there
 * may be unknown watchers or a directory has moved; for what this mount changed itself, which the
 * kernel has told already, except as local_events.h says. Never an error: a replay that fails is an
 * event that nobody hears. Where the one who mounted is not root, he must be allowed to do what is
 * replayed.
 *
 * Nothing outside of the mount is ever touched, whatever others put in place of a directory
 * meanwhile: the system calls are made beneath a descriptor of the mount's root (beneath.h). That
 * is opened for each replay, because the mount cannot be taken away while it is open. The notifier
 * may wait for the loop, never the other way round.
 *
 * What a replay costs is its system calls: some five requests, 0.1 to 0.3 ms, of the notifier's
 * thread.
 */
#ifndef FS_REPLAY_H
#define FS_REPLAY_H

#include "fs/tree/op.h"

struct replay;
struct watchers;

/* Loop thread. */
struct replay *replay_new(struct fs *fs);
void replay_free(struct replay *replay);        /* the notifier has been joined; NULL is fine */
/* Called for every request. One of the notifier's own threads is marked (op->task.is_replay) and, where the
 * answer is to be what the replay needs, answered: true. */
bool replay_take(struct replay *replay, struct fs_op *op);

/* ---- the notifier's thread ---- */

enum replay_origin {
    REPLAY_REMOTE,
    REPLAY_LOCAL_SAVE,                          /* MODIFY, at path and at node */
    REPLAY_OTHER_NODE,                          /* a local change, or a link that was replaced; only at node */
    REPLAY_EARLIER_NODE,                        /* a remote change, only at node, unless it has got there already */
};

struct replay_change {
    enum replay_origin origin;
    unsigned changes;                           /* enum kv_change; a NAME is found to have come or gone */
    bool is_move, is_exchange;
    bool moves_folder;                          /* one that is exposed (nodes.h) */
    bool is_directory;                          /* what changed, came or went */
    bool to_is_directory;                       /* a move: what was replaced, or exchanged */
    uint64_t ino, node;                         /* st_ino and nodeid of what stands or stood there; 0:
                                                   unknown, so nobody watches it */
    bool has_ended;                             /* its file: what stands there now is another one */
    bool is_replacement;                        /* the same, for a file or link, even if node is unknown */
    bool may_be_replaced;                       /* changes were missed, so only ino can tell */
    uint64_t to_ino, to_node;                   /* a move: of what was replaced, or exchanged; 0: nothing */
    uint64_t directory_ino, to_directory_ino;   /* 0: not known here, so nobody watches it */
    uint64_t directory_node, to_directory_node; /* nodeids of the directories of the paths; 0: unknown */
    struct bytes path, to_path;                 /* below the mountpoint, encoded; each ends in a NUL that
                                                   does not count. to: a move's alone */
    struct bytes key, to_key;
};

static inline bool replay_is_local(const struct replay_change *change)
{
    return change->origin == REPLAY_LOCAL_SAVE || change->origin == REPLAY_OTHER_NODE;
}

/* Adds later to change, which is at the same path, if both are about the same file as far as is known. Neither is a
 * move. Any thread. */
bool replay_merge(struct replay_change *change, const struct replay_change *later);
/* Returns true if a path of change is at or below one of move. */
bool replay_is_moved_by(const struct replay_change *change, const struct replay_change *move);

/* Before anything else of this section, once. */
void replay_begin(struct replay *replay);
/* Returns true if /proc may not show all watches. */
bool replay_has_unknown_watchers(const struct replay *replay);
/* Whether somebody watches it, as far as is known; always true with unknown watchers, and for the move of a
 * directory that is exposed. */
bool replay_is_watched(const struct replay *replay, const struct replay_change *change);
/* Searches for the watchers of the mount, on any thread; makes the result the known watchers. */
struct watchers *replay_search(const struct replay *replay);
void replay_give_watchers(struct replay *replay, struct watchers *watchers);
/* When the next search is due, by fs_now_ms. */
int64_t replay_look_due_ms(const struct replay *replay);
void replay_run(struct replay *replay, const struct replay_change *change);

#endif
