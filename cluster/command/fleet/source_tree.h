/* The local folder that a publish reads.
 *
 * A scan notes the identity, size and change time of every file. Reads and source_tree_verify fail
 * if they have changed, so whatever succeeds has seen one state of the folder.
 *
 * Errors: IO, with the path in the text; INVALID for a fifo, socket or device, and for a followed
 * link that leads to nothing or into a loop. A path that is skipped causes none.
 */
#ifndef CLUSTER_COMMAND_FLEET_SOURCE_TREE_H
#define CLUSTER_COMMAND_FLEET_SOURCE_TREE_H

#include <sys/stat.h>

#include "cluster/command/fleet/git_ignored.h"

struct source_entry {
    const char *path;   /* relative; empty for the folder itself */
    struct stat status; /* of the target, if links are followed */
    size_t parent;      /* the index of its folder, which is lower; 0 for the folder itself */
    bool has_children;
    const struct err *problem; /* why a skipped entry could not be published, or NULL */
};

/* Fill in the first five fields, and zero the others. */
struct source_tree {
    const char *root; /* may be a symbolic link */
    const struct exclusions *exclusions;
    const struct exclusions *admitted; /* these paths do not count as ignored by git */
    bool skips_ignored;
    bool follows_links;           /* below the root; then no entry is a link */
    struct source_entry *entries; /* sorted by path; the first is the folder itself */
    size_t count, capacity;
    size_t skipped_count; /* of the ignored entries, which follow the others, and are sorted too */
    size_t file_count;    /* of entries that are no folders, and are not skipped */
    struct arena arena;
    bool is_open;
    int root_fd; /* saves the kernel the lookup of root for each file */
};

enum err_code source_tree_scan(struct source_tree *tree, struct err *err) MUST_USE;
/* Fails if anything differs from the scan. */
enum err_code source_tree_verify(const struct source_tree *tree, struct err *err) MUST_USE;
void source_tree_release(struct source_tree *tree);

/* Returns the entry with this relative path, or NULL. */
const struct source_entry *source_tree_find(const struct source_tree *tree, struct bytes path);
const struct source_entry *source_tree_find_skipped(const struct source_tree *tree,
                                                    struct bytes path);
/* Marks those of paths that tree skips, or would skip if it had them. */
enum err_code source_tree_find_ignored(const struct source_tree *tree, struct git_path *paths,
                                       size_t count, struct err *err) MUST_USE;
/* Returns true if none of readers, which has S_IROTH or S_IRGRP or both, can read file, or enter the
 * folders between it and the root. The root does not count, because it is often a private temporary
 * folder. */
bool source_tree_is_closed(const struct source_tree *tree, const struct source_entry *file,
                           mode_t readers);
bool source_tree_may_read(const struct source_tree *tree, const struct source_entry *entry);
/* Returns true if a link is absolute or passes above the root, also by way of other links. Its copy
 * would then lead to something that is not copied. */
bool source_tree_link_leads_out(const struct source_tree *tree, const struct source_entry *link);

/* Replaces ret by size bytes of a file from offset on, or by the whole target of a link. */
enum err_code source_tree_read(const struct source_tree *tree, const struct source_entry *entry,
                               uint64_t offset, size_t size, struct buf *ret,
                               struct err *err) MUST_USE;
/* Replaces ret by all of a file or link, and saves a system call: it may leave it to
 * source_tree_verify to notice a change. So compare the result, but do not upload it. */
enum err_code source_tree_peek(const struct source_tree *tree, const struct source_entry *entry,
                               struct buf *ret, struct err *err) MUST_USE;
/* Sets the extended attributes of ret, in arena. Security labels belong to a host, and are left
 * out. */
enum err_code source_tree_read_xattrs(const struct source_tree *tree,
                                      const struct source_entry *entry, struct arena *arena,
                                      struct meta *ret, struct err *err) MUST_USE;

#endif
