/* State shared by all open files of a mount: the handle table, the images, their contents and the
 * retained conflicts. Also defines the handle, which is an open file description. Internal to this
 * folder and fs/request/op_file.c.
 *
 * Invariants
 *   H1  A handle is in its image's list and holds a reference to the image until RELEASE.
 *   H2  All handles of a file at the same version share one image, node->open->shared, except for
 * handles that rewrite the file. H3  At most one save of a file runs at a time (node->open->saver).
 *
 * Loop thread only.
 */
#ifndef FS_HANDLES_H
#define FS_HANDLES_H

#include <fcntl.h>

#include "fs/open/conflict.h"
#include "fs/open/flush.h"
#include "fs/open/handle.h"
#include "fs/open/image.h"
#include "fs/open/turns.h"
#include "fs/staging/ahead.h"
#include "fs/staging/share.h"
#include "fs/tree/process.h"
#include "fs/tree/tree.h"
#include "proto/base/hash_table.h"
#include "proto/base/rand.h"

/* of versions kept for readers; beyond it the longest unused is read again when it is needed */
#define CONTENT_BYTES_MAX (128LL * MIB)
#define UNUSED_CONTENTS_MAX 128 /* small versions kept for the next OPEN */
#define UNUSED_CONTENT_SIZE_MAX (64 * KIB)
#define HANDLES_MAX 65536 /* then ENFILE */
#define ESTALE_THREADS_MAX 1024

/* One version's bytes, shared by every image that stands on it; a small one stays for a while
 * without any. */
struct content {
    struct hash_link by_version;
    struct list used;   /* longest unused first */
    struct list unused; /* without references: the longest so first */
    struct bytes key;   /* owned */
    kv_rev mod_revision;
    bool is_read;     /* false: not yet, or dropped */
    bool is_kept;     /* the store deletes it, so it is never dropped (rescue.h) */
    bool is_outdated; /* its revision may have another value by now, so it is not found or read
                         again */
    struct rope rope;
    uint64_t bytes; /* of memory */
    uint32_t references;
};

struct estale {
    pid_t thread;
    int64_t at_ms;
    uint64_t request; /* fs->requests at that answer */
};

/* more than are made between an answer of the kv and the step that it runs */
#define RECENT_MOVES 32

struct recent_move {
    kv_rev revision; /* 0: none */
    struct buf from, to;
    bool exchange;
};

struct handles {
    struct fs *fs;
    struct list images;         /* all, oldest first */
    struct ids ids;             /* of handles */
    struct hash_table own;      /* handles by node and process */
    uint64_t opened;            /* so far: the order of opening */
    struct hash_table contents; /* by mod revision */
    struct list used_contents, unused_contents;
    size_t unused_content_count;
    uint64_t content_bytes;
    struct rope discarded; /* pieces of kept versions that are being freed */
    struct fs_timer discard_timer;
    struct shares shares; /* of unsaved content */
    struct uploads uploads;
    struct rescue *rescue;   /* that runs; NULL: none */
    kv_rev rescued_revision; /* compactions up to it take nothing from open files */
    struct process_door *processes;
    struct estale estale[ESTALE_THREADS_MAX];
    uint32_t estale_count;
    struct record estale_record;
    uint32_t saves;                                /* running */
    struct turns turns;                            /* saves that wait */
    struct conflicts *conflicts;                   /* conflict.c */
    struct recent_move recent_moves[RECENT_MOVES]; /* the oldest is at recent_next */
    uint32_t recent_next;
    struct rand rand; /* file ids */
};

struct lock_request {
    pid_t process;
    uint64_t handle; /* its number */
};

struct handle {
    struct list of_image, of_node;
    struct hash_link own;
    struct record record;
    uint64_t request;     /* the kernel's number of its OPEN or CREATE */
    uint64_t saw_unsaved; /* image->clean_saves + 1 when it last read unsaved data; 0: it has not */
    struct image *image;
    struct node *node; /* the kernel opened it there; referenced */
    uint64_t id;       /* what the kernel calls it */
    uint64_t number;   /* handles->opened */
    int flags;         /* of open(2) */
    bool readable, writable;
    bool wrote;   /* a WRITE came through it */
    bool changed; /* a WRITE, or a change of size */
    /* errno of a refused WRITE: later ones get it too, and what was written is not published; 0:
     * none */
    int refused;
    int unreported;        /* errno for the next close or fsync: its changes were discarded */
    kv_rev found_revision; /* of the newest version when it was opened; 0: not looked up */
    uint64_t fills;        /* of its node, when it was opened */
    bool saw_getattr;      /* from the thread that opened it */
    bool is_rewriter;      /* it was opened with O_TRUNC */
    bool is_lockers;       /* a process that has locked the file has it, or may have it */
    bool is_creator;       /* it has made the file */
    bool is_joined;        /* it moves with the other handles of programs that lock (coherence.h) */
    pid_t writer;          /* the thread of the last WRITE */
    pid_t locker;          /* the process that locked through it last; 0: none has */
    /* the last lock that was found not to concern it, which spares reading /proc again */
    struct lock_request stranger_to;
    int64_t checked_ms; /* when a save was last found possible (op_file.c) */
    bool reached_end;   /* by its last READ */
    struct ahead ahead;
    bool is_admitted;      /* its process may use the database that it is a file of (fs/lock) */
    bool has_moved;        /* to a version of another host; fs/lock clears it */
    int64_t asks_since_ms; /* since when it asks there for more; 0: it does not */
    struct caller caller;  /* that opened it */
    struct process opener;
    struct flush flush;
};

/* ---- handle.c ---- */

/* image is of a file that was at its place at revision: it may have been renamed since. */
void handle_follow_since(struct image *image, kv_rev revision);
/* Opens a handle at node on image, and takes a reference on both. NULL: there are too many. */
struct handle *handle_new(struct node *node, struct image *image, int flags,
                          const struct caller *caller);
/* Opens the handle that an earlier daemon had. stored has its fields, without links. */
struct handle *handle_restore(struct node *node, struct image *image, const struct handle *stored);
/* Makes handle show another image, which it takes a reference on. */
void handle_show(struct handle *handle, struct image *image);
void handle_free(struct handle *handle);
/* Gives a rewrite an image of its own, on the same version. */
void handle_rewrite(struct handle *handle);
/* RELEASE: closes the handle; the last one closes its image. */
void handle_close(struct handle *handle);
/* The handle with this id; NULL: it was closed. */
struct handle *handle_by_id(const struct handles *handles, uint64_t id);
/* The handle that the request names; NULL: there is no such one on this node. */
struct handle *handle_of(const struct fs_op *op);
/* Whether no other handle shows the same image. */
static inline bool handle_is_alone(const struct handle *handle)
{
    return handle->of_image.next == handle->of_image.previous;
}
/* Returns true if a write with flags is saved as an append. A rewrite stays one if O_APPEND is set
 * later, as make does with its output. */
static inline bool handle_saves_appends(const struct handle *handle, int flags)
{
    return flags & O_APPEND && (handle->flags & O_APPEND || !handle->image->is_apart);
}
/* The handles of node that the thread's process has opened, one after the other, in any order;
 * after NULL the first one. Callers that are not visible from here (thread 0) count as one
 * process. */
struct handle *handle_next_own(const struct node *node, pid_t thread, const struct handle *handle);
/* Recomputes node->pinned_revision; of all nodes of its file. */
void image_update_pins(struct node *node);
void image_update_all_pins(const struct node *node);

/* ---- catch_up.c: moving handles to newer versions ---- */

/* Notes a READ: whether it reached the end of the file, and got something. */
void handle_note_read(struct handle *handle, bool reached_end, bool has_data);
/* Moves handle along appends, or to the newest version when it follows the file; step runs then,
 * always with OK. Uses op->keep. False: nothing is to be done, and step is not called. */
bool handle_catch_up(struct fs_op *op, struct handle *handle, op_step step);

/* ---- estale.c: ESTALE is answered to a thread once, because the kernel retries once ---- */

bool estale_may_answer(struct handles *handles, pid_t thread);
/* Whether this thread got ESTALE, has walked to node since, and has not arrived yet: it looks for
 * the file that stood there then. */
bool estale_walked_since(struct handles *handles, pid_t thread, const struct node *node);
/* Whether this thread got ESTALE, and has not arrived yet. */
bool estale_is_walking(struct handles *handles, pid_t thread);
void estale_forget(struct handles *handles, pid_t thread);

/* ---- content.c ---- */

struct content *content_get(struct handles *handles, struct bytes key, kv_rev mod_revision);
void content_unref(struct handles *handles, struct content *content);
void contents_release(struct handles *handles); /* those without references; no other is there */
/* Outdates all versions. An open one stays readable only if all its bytes are in memory. */
void contents_outdate(struct handles *handles);
void content_fill(struct handles *handles, struct content *content, const struct rope *rope);
/* Keeps the version in item while it has references: a list in memory, a value in share. NO_SPACE,
 * IO. */
enum err_code content_keep(struct handles *handles, struct content *content,
                           const struct kv_item *item, struct share *share) MUST_USE;
/* Returns image->content, which is made if there is none. */
struct content *content_of(struct image *image);
/* Prepares the read of content's key at revision, which may be compacted. */
void content_prepare_read(const struct content *content, struct fs_task *task, kv_rev revision);
/* Returns the item in the response to that read; NULL: it is not the version of content. */
const struct kv_item *content_item(const struct content *content, const struct fs_task *task);
/* Makes ret the content of an item that was read with want_lists. */
void content_decode(struct handles *handles, const struct kv_item *item, struct rope *ret);
void content_touch(struct handles *handles, struct content *content);
/* Has the image's version read; step gets OK with image->content->rope there. One that is there
 * already is used at once: false, and step is not called. COMPACTED: it is gone. */
bool content_load(struct fs_op *op, struct image *image, op_step step);

#endif
