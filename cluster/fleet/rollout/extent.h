/* An extent records which files and subfolders of a folder differ between two states. If nothing
 * differs below a host's prefix, the host's result says nothing about the change, and must not
 * count as a success of the change. Rollouts also compare extents, to recognize a change that is
 * repeated or taken back.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_EXTENT_H
#define CLUSTER_FLEET_ROLLOUT_EXTENT_H

#include "proto/rollout.h"

enum extent_kind {
    EXTENT_NOTHING,
    EXTENT_SCRATCH, /* only swap files and unfinished files */
    EXTENT_FILES,
    EXTENT_UNKNOWN, /* the states could not be compared: any part may differ */
};

/* A fragment is a file that is unfinished only in the later state: it was saved while its writer
 * may still have had it open. */
enum extent_fragment {
    EXTENT_FRAGMENT_NONE,
    EXTENT_FRAGMENT_NEW,
    EXTENT_FRAGMENT_REPLACEMENT, /* of a nonempty file */
};

struct history_difference;
enum extent_fragment extent_fragment_of(const struct history_difference *difference);

/* Zeroed memory has no differences yet. */
struct change_extent {
    enum extent_kind kind;
    bool is_complete;              /* the last page was added */
    enum extent_fragment fragment; /* the highest kind that was found */
    struct buf fragment_key;       /* the first file of that kind */
    uint64_t removals;             /* a digest of the names of removed nonempty files; 0: none */
    struct buf last;               /* the key of the last difference */
    struct buf swap_files;         /* their paths, as history_change.edits */

    /* private; sorted when complete */
    struct buf prefixes;       /* hashes of the folders that have a difference */
    struct buf file_prefixes;  /* the same for extent_changes_files */
    struct buf last_file;      /* the key of the last difference in file_prefixes */
    struct buf edited, leased; /* files that differ in more than their times, except swap files */
};

/* Adds the next page of a HISTORY_DIFF query with want_digests for folder. page is NULL if the
 * query has failed. */
void extent_add(struct change_extent *extent, struct bytes folder,
                const struct history_result *page);
/* Afterwards it is like zeroed memory. */
void extent_release(struct change_extent *extent);

/* ---- The rest needs complete extents. For EXTENT_UNKNOWN, each predicate is true. ---- */

/* Returns true if anything below prefix differs. prefix is a host's, and overlaps the folder. */
bool extent_touches(const struct change_extent *extent, struct bytes prefix);
/* Returns true if more differs below prefix than times, link counts and swap files. */
bool extent_changes_files(const struct change_extent *extent, struct bytes prefix);
/* Returns true if more differs than times, swap files and keys with a lease. */
bool extent_has_edits(const struct change_extent *extent);
/* Returns true if a swap file or a key with a lease differs. */
bool extent_has_transients(const struct change_extent *extent);

/* These three are about the edited files, or if there are none, about the keys with a lease. A
 * summary has their number, a digest, and a few samples: hashes of a path and of its new
 * content. */
void extent_summarize(const struct change_extent *extent, struct rollout_change *ret);
bool extent_has_sample(const struct change_extent *extent, struct rollout_sample sample);
/* Returns false if extent certainly lacks a part of change. */
bool extent_contains(const struct change_extent *extent, const struct rollout_change *change);

/* What has become of the edits of an extent in a later state. An edit of the content is taken back
 * if the old content is there again. An edit of only attributes is taken back if these attributes
 * have their old values. */
enum extent_fate {
    EXTENT_KEPT,
    EXTENT_OVERWRITTEN,      /* none is taken back, but one has been changed again */
    EXTENT_PARTLY_WITHDRAWN, /* some are taken back, or an extent is unknown */
    EXTENT_WITHDRAWN,        /* all are taken back, apart from backups such as FILE.bak */
};

/* Both extents begin at the same state. */
enum extent_fate extent_fate_in(const struct change_extent *extent,
                                const struct change_extent *later);
/* Both extents begin at the same state. Returns true if a file is edited in both. */
bool extent_shares_edits(const struct change_extent *extent, const struct change_extent *other);

#endif
