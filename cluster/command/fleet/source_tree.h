/* The local folder that a publish reads.
 *
 * A scan notes the identity, size and change time of every file. Reads and source_tree_verify fail
 * if they have changed, so whatever succeeds has seen one state of the folder.
 *
 * Errors: IO, with the path in the text; INVALID for a fifo, socket or device, and for a followed
 * link that leads to nothing or into a loop.
 */
#ifndef CLUSTER_COMMAND_FLEET_SOURCE_TREE_H
#define CLUSTER_COMMAND_FLEET_SOURCE_TREE_H

#include <sys/stat.h>

#include "cluster/fleet/rollout/exclusions.h"

struct source_entry {
    const char *path;   /* relative; empty for the folder itself */
    struct stat status; /* of the target, if links are followed */
    size_t parent;      /* the index of its folder, which is lower; 0 for the folder itself */
    bool has_children;
};

/* Fill in the first three fields, and zero the others. */
struct source_tree {
    const char *root; /* may be a symbolic link */
    const struct exclusions *exclusions;
    bool follows_links;           /* below the root; then no entry is a link */
    struct source_entry *entries; /* sorted by path; the first is the folder itself */
    size_t count, capacity;
    size_t file_count; /* of entries that are no folders */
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
/* Returns true if not all users can read file, or enter the folders between it and the root. The
 * root does not count, because it is often a private temporary folder. */
bool source_tree_is_closed(const struct source_tree *tree, const struct source_entry *file);
/* Returns true if nothing below the root is readable by all users. */
bool source_tree_is_closed_by_umask(const struct source_tree *tree);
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
