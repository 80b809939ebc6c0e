/* Requests about the history of files: queries that read it, and changes that restore, pin or
 * publish a folder, or undo a command. They are submitted as KV_HISTORY_QUERY and KV_HISTORY_CHANGE
 * (kv.h), or over the member's socket. Keys are the users' keys; a folder is named by its key
 * without its last '/'.
 *
 * Queries work at every feature level, and on revisions that earlier releases wrote. They check no
 * permissions: the caller does. Changes need LEVEL_MOUNTS and a privileged request.
 *
 * A pin is a copy of one folder that compaction does not delete. Its revision (kv_is_pin) is
 * accepted wherever a range, lookup or list takes one: it shows that folder, the records of the
 * folders above it, and nothing else. All its keys have that revision as their create and mod
 * revision. After the pin is released, such reads fail with COMPACTED.
 *
 * A guard is the record of a "publish --rollback", with which the leader rolls the folder back if
 * the command is gone (rollout.h). The floor is the oldest revision that compaction has left.
 *
 * Pure.
 */
#ifndef PROTO_HISTORY_H
#define PROTO_HISTORY_H

#include "proto/author.h"
#include "proto/meta.h"

#define HISTORY_TIMES_MAX 64  /* in one query */
#define HISTORY_PAGE_MAX 1024 /* revisions or differences in one result */
#define HISTORY_PINS_MAX 4096 /* in a cluster */
#define HISTORY_MESSAGE_SIZE_MAX 1024
#define HISTORY_EDITS_SIZE_MAX ((size_t)1024 * 1024) /* in the change itself */
#define HISTORY_TEXT_SIZE_MAX ((size_t)64 * 1024)
#define HISTORY_GUARD_SIZE_MAX ((size_t)256 * 1024)

struct feed_page;
struct feed_query;

enum history_scope_kind {
    HISTORY_TREE,       /* the file or folder at key, and everything below it */
    HISTORY_FILE,       /* only the file at key */
    HISTORY_EVERYTHING, /* all users' keys: the root of a mount with an empty prefix */
};

struct history_scope {
    enum history_scope_kind kind;
    struct bytes key; /* empty for the folder "/", and for HISTORY_EVERYTHING */
};

/* ---- changes ---- */

/* Each change is one log entry, and makes at most one revision. Errors:
 *   COMPACTED, FUTURE  the revision; COMPACTED also if content that it needs was erased
 *   NOT_FOUND          the pin does not exist; the source has nothing at the key
 *   EXISTS             PIN: the folder has a pin of this name. RESTORE, PUBLISH: a folder above the
 *                      key is now a file
 *   CONFLICT           the scope is not as it was at unchanged_since; a staged piece is gone; UNDO:
 *                      an overlap
 *   INVALID            a name that when_is_pin_name rejects; a key outside the source pin; an edit
 *   TOO_BIG            PUBLISH: a file above the setting max_file_size
 *   TOO_WIDE           more keys or bytes than the settings rename_keys and rename_bytes allow;
 *                      more than HISTORY_PINS_MAX pins
 *   NO_SPACE, DENIED, NOT_CAPABLE, and the errors of any write (kv.h) */
enum history_action {
    /* Makes the scope equal to its state at revision, which may be that of a pin.
     *   - Only what differs is written. Values above 1 KiB are referenced, not copied.
     *   - A file that exists in both states keeps its inode number, unless its type or its hard
     *     links differ. Hard links within the scope are restored. The content of names outside
     *     the scope never changes.
     *   - Missing folders above the key are created with their old attributes.
     *   - From LEVEL_RESTORE_TIMES on, times are treated as with has_new_times. Below it, files get
     *     their old modification times. Existing folders keep theirs.
     *   - Without skips_leases, a key is attached to its old lease if that lease still exists.
     *   - The paths of edits stay as they are, and do not count for unchanged_since. No folder
     *     above them is deleted. */
    HISTORY_RESTORE = 1,
    /* Copies the folder at revision (0: the newest) into a new pin. */
    HISTORY_PIN,
    HISTORY_UNPIN,
    /* Applies edits (history_edit.h) that the client has computed from the scope at
     * unchanged_since. A file keeps its inode number unless it changes its type or has hard links;
     * its other names never change. What does not fit into the change is staged before, as pieces
     * with a lease (pieces.h), which no mount shows. */
    HISTORY_PUBLISH,
    /* From LEVEL_ROLLOUTS on: deletes the folder's guard if the publish of the revision
     * unchanged_since has stored it. Otherwise it changes nothing. */
    HISTORY_UNGUARD,
    /* From LEVEL_UNDO on: reverts what the revisions have changed in the scope, and at the paths of
     * edits: a file's path stands for everything at and below it, a folder's only for the folder.
     *   - Each file or folder returns to its state before the first of the revisions that changed
     *     it. Content and attributes count separately, so others may have changed one of the two.
     *   - At an overlap with other changes (enum history_obstacle), nothing is written.
     *   - Files get the time of the new revision as their modification time. Times never differ.
     *   - Keys that have a lease, or had one, stay as they are.
     *   - Renames are undone by renames, which take the changes of others along, unless the
     *     revisions have also changed what they moved (mvcc/history/undo.h).
     *   - An editor's swap file never returns and never overlaps, unless the scope or a path names
     *     it. It is deleted with its folder.
     *   - A change in place is undone through all hard links; a removed link rejoins its file.
     *   - rename_keys limits the files that it writes, and those that it deletes; likewise folders.
     */
    HISTORY_UNDO,
    /* From LEVEL_ERASURES on: erases the content of the versions that edits lists (erasure.h), if
     * revision has superseded them. The scope does not count. */
    HISTORY_ERASE,
};

static inline bool history_action_is_reversal(unsigned action)
{
    return action == HISTORY_UNDO || action == HISTORY_RESTORE;
}

struct history_change {
    enum history_action action;
    struct history_scope scope;
    kv_rev revision;
    struct bytes name; /* PIN, UNPIN */
    /* If the source has nothing at the key, RESTORE deletes the scope, and PIN (level 9) keeps
     * that absence. */
    bool may_be_empty;
    /* RESTORE, PUBLISH */
    kv_rev unchanged_since; /* not 0: applies only if the scope is as it was at this revision */
    struct bytes message;   /* for the note */
    struct bytes edits;     /* RESTORE, UNDO: only key and is_directory count */
    struct bytes undone;    /* UNDO: the revisions (revision_set.h) */
    /* RESTORE, PUBLISH, PIN. The member sets it from LEVEL_UNDO on. A key that has a lease, now or
     * in the source, stays as it is and does not count for unchanged_since. A restore keeps the
     * folders above it. A pin records which of its keys had a lease. */
    bool skips_leases;
    /* RESTORE, only in plans, and never encoded: a file whose content is erased in the source stays
     * as it is, instead of failing the change. */
    bool skips_erased;
    /* RESTORE, from LEVEL_ROLLOUTS on: each file that is written gets the time of the new revision
     * as its modification time, and a file that differs only in that time is not written. This
     * marks a rollback, which the quota never refuses. */
    bool has_new_times;
    /* RESTORE, from LEVEL_ROLLOUTS on: also does HISTORY_UNGUARD. CONFLICT unless that guard
     * exists, and revision is its base. */
    bool ends_guard;
    /* PUBLISH */
    bool are_edits_staged; /* edits is a list of whole pieces, which contain them */
    /* From LEVEL_ROLLOUTS on. Not empty: if the publish changes anything, this becomes the folder's
     * guard (rollout.h) in the same revision. Its base is the revision before. */
    struct bytes guard;
    /* The new guard keeps the base of the guard that it replaces, unless that base is compacted.
     * For a publishing credential, the folder must also be unchanged since that guard. */
    bool continues_guard;
};

/* ---- queries ---- */

enum history_query_kind {
    /* Finds the last revision at or before each of times: one point for each. Where a leader's
     * clock was set back, several fit: see mvcc/history/times.h. Up to 0.8, any was returned. */
    HISTORY_TIMES = 1,
    /* Finds the revisions above the floor that changed the scope, newest first, beginning at
     * revision (0: the newest). The search is bounded: a result may have fewer than limit points,
     * or none, although older ones exist. Continue at result.next. It is complete if the scope has
     * had few keys (always for HISTORY_FILE), or if the changes are recent. */
    HISTORY_LOG,
    /* Compares the scope at revision with the scope at other (0: the newest), in the order of
     * keys. Both may be pins. Revision 0 is an empty tree, so the result lists the scope. */
    HISTORY_DIFF,
    /* Returns all differences that HISTORY_RESTORE of the scope and revision would remove, from the
     * current state (before) to the source (after), or the error that it would have. */
    HISTORY_PLAN,
    /* Without a name: lists the pins of the scope's folder and of all folders below it. With a
     * name: finds that pin in this folder, or else in the nearest folder above it that has one. No
     * match is an empty result. */
    HISTORY_PINS,
    /* Reads one page of the feed (feed.h). Only within the member's process. */
    HISTORY_FEED,
    /* Returns what an observer (kv.h) is told of the revisions after revision, up to other, without
     * locks and KV_CHANGED_TIME. A page has whole revisions; continue after result.next. Only
     * within the member's process. */
    HISTORY_EVENTS,
    /* Lists the names in the scope's folder at revision (0: the newest), which may be a pin. Each
     * is a difference from an empty tree; a folder that only has keys below it is one too. They
     * come in the order of names, and after is a name. NOT_FOUND: there is no such folder. */
    HISTORY_LIST,
    /* Returns the net effect of revisions on the scope, in the order of keys: each key that they
     * changed is compared between before the first and after the last of those that changed it.
     * The work is bounded: unless result.next is 0, that revision and the later ones are left out.
     * It is the same for each page. */
    HISTORY_EFFECT,
    /* As HISTORY_PLAN, for the HISTORY_UNDO of the scope, undone and edits. An overlap is not an
     * error, but a difference with an obstacle. */
    HISTORY_UNDO_PLAN,
    /* Fails as HISTORY_PIN of the scope and revision would because of its source or its size. The
     * result is empty. */
    HISTORY_PIN_PLAN,
    /* As HISTORY_EFFECT, for each of several runs of revisions. A run ends where the next revision
     * is not higher. The differences come in the order of the runs, and there are no pages. The
     * work is bounded: unless result.next is 0, the run that begins with it and all further ones
     * are left out. That may be the first run. */
    HISTORY_EFFECTS,
    /* Chooses the old versions at and below the paths of edits, or without edits those of the
     * scope (mvcc/history/erasure_plan.h). The result has erasure, and the pins that keep other
     * content of these files than the current one. With more, further versions follow once these
     * are erased. NOT_FOUND: a path has no history. */
    HISTORY_ERASE_PLAN,
    /* Reads one page of the search for text in the same paths (mvcc/history/erasure_search.h), among
     * the versions after revision. The result has erasure. NOT_FOUND: as above. */
    HISTORY_ERASE_SEARCH,
    /* As HISTORY_ERASE_PLAN, for exactly the versions that a search up to revision has found. The
     * pins are those that have one of them. */
    HISTORY_ERASE_FOUND_PLAN,
    /* These two have an answer for each path of edits, in that order. The result may end early, but
     * answers at least one. The scope does not count. Members of 2.0 fail with INVALID, or with
     * DENIED for a publishing credential.
     *
     * The content of the file at the revision with the same index in revisions, which may be a pin.
     * The answer is empty if there is no such file, or if the content is compacted or erased. */
    HISTORY_CONTENTS,
    /* The answer is empty unless a mount has published a lock on the file, or on the file whose
     * companion it is (companion.h). */
    HISTORY_LOCKS,
};

/* What a revision can do to the keys of a scope, besides modifying them. */
enum history_trait {
    HISTORY_CREATES = 1 << 0,
    HISTORY_DELETES = 1 << 1,
};

struct history_query {
    enum history_query_kind kind;
    struct history_scope scope;
    bool serializable; /* as in struct kv_range */
    kv_rev revision, other;
    uint32_t limit;     /* of a page: 1 to HISTORY_PAGE_MAX; 0: the maximum */
    struct bytes after; /* DIFF with has_after: the key of the previous result's last difference */
    bool has_after;
    bool may_be_empty;      /* PLAN */
    bool want_obstacles;    /* PLAN: keys with a lease and erased files follow the differences */
    struct bytes undone;    /* UNDO_PLAN */
    struct bytes edits;     /* PLAN, UNDO_PLAN, CONTENTS, LOCKS, and those of erasures */
    bool want_notes;        /* LOG. EFFECTS: the result has priors */
    unsigned tested_traits; /* LOG: enum history_trait, for history_point.absent_traits */
    struct bytes name;      /* PINS */
    /* LOG with want_notes: if a publish has renamed a file to the scope, which had none before, the
     * note of that point gets the rename (mvcc/history/published_moves.h). */
    bool want_published_moves;
    struct bytes text, bookmark; /* ERASE_SEARCH; the bookmark is that of the previous page */
    struct bytes versions;       /* ERASE_FOUND_PLAN (erasure.h) */
    const kv_time *times;
    size_t time_count;
    /* EFFECT, EFFECTS, CONTENTS: 1 to HISTORY_PAGE_MAX. For EFFECT they ascend, and it has pages as
     * DIFF. */
    const kv_rev *revisions;
    size_t revision_count;
    /* TIMES, of one time: the result is final unless a clock is set back, because all entries up to
     * that time are applied first. That may cost an empty log entry. Fails with FUTURE if the
     * leader's clock has not reached the time. No barrier is needed, so set serializable too. */
    bool must_be_final;
    const struct feed_query *feed;
    bool want_digests; /* DIFF, only within the member's process */
    bool is_internal;  /* required for EVENTS; it is never encoded */
};

struct history_point {
    kv_rev revision; /* TIMES: 0 if history does not reach back to that time */
    kv_time time;    /* at which the revision was made */
    bool is_final;   /* TIMES: see must_be_final */
    /* LOG with want_notes: for note_decode (author.h). Empty: the author is unknown, because an
     * earlier release or an anonymous etcd client made the change, or a lease expired. */
    struct bytes note;
    /* LOG: those of tested_traits that the revision certainly lacks, which may save the reader a
     * HISTORY_DIFF. It is 0 for a large revision. */
    unsigned absent_traits;
};

/* The past of a file that a revision has created or deleted, by which a log recognises saves. A run
 * of one small revision has these for the files of the scope, and for one deleted file of any
 * scope, such as the source of a rename. */
struct history_prior {
    kv_rev revision;
    struct bytes key;
    struct history_point change; /* what HISTORY_LOG of the file finds before revision, or zeros */
    kv_rev create_revision;      /* of key, as it was before revision; 0: it did not exist */
    kv_time create_time;
};

/* A file or folder on one side of a comparison. */
struct history_state {
    bool exists;
    /* Its attributes. has_mtime is always set for files. Without has_mode or has_owner, the
     * defaults of a mount apply. */
    struct meta meta;
    uint64_t size;
    bool has_lease;
    bool is_erased;   /* its content. That differs from any content that is stored elsewhere */
    kv_rev erased_at; /* the revision whose note tells who did it; 0: the leader, for the quota */
};

enum history_aspect {
    HISTORY_EXISTENCE = 1 << 0, /* then no other bit is set */
    HISTORY_TYPE = 1 << 1,      /* or the device number */
    HISTORY_CONTENT = 1 << 2,   /* also for equal large files that were written separately */
    HISTORY_MODE = 1 << 3,
    HISTORY_OWNER = 1 << 4,
    HISTORY_XATTRS = 1 << 5, /* including ACLs */
    HISTORY_MTIME = 1 << 6,  /* only of files; also if only one side is unfinished (meta.h) */
    HISTORY_LINKS = 1 << 7,
};

/* Why a plan leaves a file or folder as it is. */
enum history_obstacle {
    HISTORY_NO_OBSTACLE,
    HISTORY_HAS_LEASE,
    /* The overlaps of an undo with the changes of others: */
    HISTORY_CHANGED_SINCE,
    HISTORY_CHANGED_BETWEEN, /* two of the revisions */
    HISTORY_IN_THE_WAY,  /* it is in a folder that would be deleted, or has a name that is needed */
    HISTORY_FOLDER_GONE, /* something would be created in this folder */
    HISTORY_LINK_CHANGED, /* it would rejoin a file that has changed under another name */
    /* No overlap: */
    HISTORY_IS_ERASED, /* the content that would return */
};

static inline bool history_is_overlap(enum history_obstacle obstacle)
{
    return obstacle > HISTORY_HAS_LEASE && obstacle < HISTORY_IS_ERASED;
}

/* A key that is both a file and a folder has two differences, in the same result. A folder that
 * exists only because etcd clients put keys below it has none. */
struct history_difference {
    struct bytes key;
    bool is_directory;
    unsigned aspects; /* enum history_aspect */
    struct history_state before, after;
    kv_rev first, last;             /* EFFECT, EFFECTS: the revisions that changed the key */
    enum history_obstacle obstacle; /* only in plans */
    /* UNDO_PLAN. Not empty: this is renamed to key, with everything below it; aspects is 0. */
    struct bytes from;
    bool is_exchange;
    uint64_t digest; /* with want_digests: a hash of what is compared of the content afterwards */
};

/* Returns true for a key that has a lease afterwards, or had one when it was deleted. */
static inline bool history_ends_with_lease(const struct history_difference *difference)
{
    return difference->after.exists ? difference->after.has_lease : difference->before.has_lease;
}

struct history_pin {
    struct history_scope scope;
    struct bytes name;
    kv_rev revision; /* reads the pin */
    kv_rev source;   /* the revision that was copied */
    kv_time time;    /* of source; 0: unknown */
    kv_time created;
};

struct history_event {
    struct kv_changed changed;  /* of a rename only the revision */
    const struct kv_move *move; /* NULL unless a rename begins */
};

/* Lives in the request's arena. Errors of queries: COMPACTED, FUTURE, INVALID, and those of any
 * read (kv.h). */
struct history_result {
    kv_rev floor, newest; /* the readable revisions; floor is 0 if nothing was ever compacted */
    kv_time floor_time;   /* 0: unknown */
    size_t count;         /* of the array that belongs to the query */
    struct history_point *points;
    struct history_difference *differences;
    struct history_pin *pins;
    struct feed_page *feed;
    struct history_event *events;
    struct history_prior *priors; /* EFFECTS: in the order of the runs */
    size_t prior_count;
    struct bytes *answers; /* CONTENTS, LOCKS */
    size_t answer_count;
    struct bytes erasure; /* a plan or a page of erasure.h */
    kv_rev next;          /* LOG: the revision of the next query; 0: no older change exists */
    bool more;            /* DIFF, LIST, EFFECT, ERASE_PLAN */
};

/* Returns the scope of a folder whose names begin with directory, which is empty or ends in '/'.
 * It borrows from directory. */
struct history_scope history_scope_of_directory(struct bytes directory);
/* Returns the scope of the folder that has key. It borrows from key. */
struct history_scope history_parent_of(struct bytes key);
/* Returns true if key is folder, or below it. */
bool history_is_within(struct bytes key, struct bytes folder);
bool history_scope_contains(const struct history_scope *scope, struct bytes key);
bool history_scope_equal(const struct history_scope *left, const struct history_scope *right);
/* Returns a copy of the pins of a result, with their names and keys, in arena. */
struct history_pin *history_pins_copy(const struct history_pin *pins, size_t count,
                                      struct arena *arena);
/* Returns how many of count revisions, at least one, are the first run of HISTORY_EFFECTS. */
size_t history_run_size(const kv_rev *revisions, size_t count);
/* Returns the aspects in which two states of a file, or of a folder, differ, except the content. */
unsigned history_attribute_aspects(const struct history_state *before,
                                   const struct history_state *after);

/* Both return INVALID or TOO_BIG. Members also run the second when they apply the entry, and must
 * all get the same result, so it does not check whether the name of a pin reads as a time. */
enum err_code history_query_validate(const struct history_query *query, struct err *err) MUST_USE;
enum err_code history_change_validate(const struct history_change *change,
                                      struct err *err) MUST_USE;
/* Returns the lowest feature level (level.h) at which change may be in the log. */
unsigned history_change_level(const struct history_change *change);

/* ---- encoding (schema/history.proto). Decoders return false for malformed input. ---- */

/* A change is part of a log entry, so unknown fields are malformed. ret borrows from from. */
void history_change_encode(const struct history_change *change, struct buf *ret);
bool history_change_decode(struct bytes from, struct history_change *ret) MUST_USE;
/* Decoded queries and results live in arena. */
void history_query_encode(const struct history_query *query, struct buf *ret);
bool history_query_decode(struct bytes from, struct arena *arena,
                          struct history_query *ret) MUST_USE;
void history_result_encode(const struct history_result *result, struct buf *ret);
bool history_result_decode(struct bytes from, struct arena *arena,
                           struct history_result *ret) MUST_USE;

#endif
