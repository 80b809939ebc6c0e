/* The notifier: a thread that tells the kernel to forget, and replays inotify. No kernel request
 * waits for it, except in notify_await; it may wait for them. Calls below are for the loop thread unless they say otherwise.
 *
 * What is told of a node or name while the same waits to be told is told once. notifier.h has the order of the work.
 * A change is replayed only if its folder or its file is exposed (nodes.h). */
#ifndef FS_NOTIFY_H
#define FS_NOTIFY_H

#include "fs/tree/op.h"

enum err_code notify_open(struct fs *fs, struct err *err) MUST_USE;
void notify_close(struct fs *fs);       /* after kernel_abort or the unmount; joins the thread */

/* Queued; coalesced where they repeat. name is the encoded file name; borrowed. */
void notify_entry(struct fs *fs, uint64_t parent, struct bytes name);
void notify_attr(struct fs *fs, uint64_t node);
/* At most once an hour, asks the kernel to forget the nodes of removed files and of snapshots. Nobody looks their names up
 * again, so it would keep them, and the daemon with it, until the machine is short of memory. */
void notify_prune(struct fs *fs);

/* Where something happened elsewhere: a raw component below parent, and the node there, if one is known.
 * parent may be NULL: not known here, so nobody watches it; key spells the place in any case. */
struct notify_place {
    struct node *parent, *node;
    struct bytes key;
    bool is_directory;          /* what changed, came or went, according to the store */
    bool has_ended;             /* node's file */
    bool is_replacement;        /* a file that has this name afterwards has taken the place of another */
};
/* Replays for local watchers what happened at a place (kv_change bits; replay.h), or a rename of another
 * host. What nobody watches costs little. */
void notify_change(struct fs *fs, const struct notify_place *place, unsigned changes);
void notify_move(struct fs *fs, const struct notify_place *from, const struct notify_place *to,
                 bool is_exchange);
/* For this mount's change at fs->own_revision (local_events.h): raises a modify event at place and its node; replays
 * changes, or the end of the file, at its nodes other than place->node. */
void notify_saved(struct fs *fs, const struct notify_place *place);
void notify_other_nodes(struct fs *fs, const struct notify_place *place, unsigned changes);
/* Everything may have changed: each name and all attributes are forgotten, and whoever watches something
 * hears that its record did. */
void notify_everything(struct fs *fs);
/* settled(context) once all earlier invalidations have been done; watchers: also all earlier replays. From the
 * notifier's thread. */
void notify_settle(struct fs *fs, bool watchers, void (*settled)(void *context), void *context);
/* Whether the kernel believes nothing any more that has changed. Watchers may not have heard of it. */
bool notify_is_told(struct fs *fs);
/* Has an OPEN wait until the kernel has forgotten all that has changed so far, if fs_caches_local_names. Its caller then
 * finds no older state by another name. Returns false if it need not wait; otherwise step runs with OK or CANCELED. */
bool notify_await(struct fs_op *op, op_step step);
/* Returns true if op waits so. */
bool notify_is_awaited_by(const struct fs_op *op);
/* Returns the revision of the oldest change that kernel or watchers have yet to hear of; 0: there
 * is none. */
#define NOTIFY_EVERYTHING 1 /* after notify_everything; no change has this revision */
kv_rev notify_first_untold(struct fs *fs);
/* The changes up to revision were made before this daemon began, so its first look finds all their
 * watchers. Without this, daemons that crash before their second look would never get past them. */
void notify_set_past(struct fs *fs, kv_rev revision);
/* Has the notifier finish what is queued and then wait, or go on again. */
void notify_pause(struct fs *fs, bool pauses);
bool notify_is_paused(struct fs *fs);
/* Returns the id of the notifier's thread. */
pid_t notify_thread(const struct fs *fs);
/* A request that the notifier itself makes (its replay, told by pid) is marked, and answered from memory
 * where the replay wants that: true. Every op passes here first. */
bool notify_take(struct fs_op *op);

/* The encoded name of a node below its parent, as the kernel knows it; lies in room, or is static. False:
 * it has none of its own (the root, the inner pieces of a long component). */
bool notify_name_of(const struct node *node, uint8_t room[NAME_SIZE_MAX], struct bytes *ret);

#endif
