/* Descriptions of changes and authors, as text. Everything appends to a buffer, and
 * escapes nothing for a terminal. User and group names are those of this host. */
#ifndef CLUSTER_COMMAND_HISTORY_DESCRIBE_H
#define CLUSTER_COMMAND_HISTORY_DESCRIBE_H

#include "cluster/command/arguments/location.h"
#include "cluster/command/history/reader.h"

/* Returns "created", "deleted", "modified", "renamed" or "exchanged". */
const char *describe_kind(enum change_kind kind);
/* Returns "file", "symlink", "directory", "fifo", "socket", "char-device" or "block-device". */
const char *describe_type(enum meta_type type);
/* Returns the permission bits, or the default of a mount. */
unsigned describe_mode(const struct history_state *state);
/* Returns the name of a user or group, or else its number, until the next call. Lookups may use
 * the network, so they are cached. */
const char *describe_account(uint32_t id, bool is_group);
struct bytes describe_program(const struct author *author);
/* Removes the first aspect that has a name, and returns the name; NULL if there is none. */
const char *describe_take_aspect(unsigned *aspects);

/* Appends the given aspects of a difference, except content and existence, separated by commas:
 * "mode 0644 -> 0600, owner root:root -> www:www". */
void describe_aspects(const struct history_difference *difference, unsigned aspects,
                      struct buf *ret);
/* Appends the path of key. That of a folder ends in '/'. */
void describe_path(const struct location *location, struct bytes key, bool is_directory,
                   struct buf *ret);
/* Appends the paths of change and what else there is to know: "old/ -> new/", "f (mtime)". */
void describe_change(const struct location *location, const struct file_change *change,
                     struct buf *ret);
/* Appends "root@b (login alice)  vim", or "unknown" if note is NULL. */
void describe_author(const struct note *note, struct buf *ret);
/* Returns true if each of the words, which spaces separate, is a part of that text, in any case. */
bool describe_author_matches(const struct note *note, const char *words);
/* Appends "root:www", or "default". */
void describe_owner(const struct meta *meta, struct buf *ret);
/* Appends what a restore or a publish has done, as in "restored revision 12"; otherwise nothing. */
void describe_action(const struct note *note, struct buf *ret);

/* ---- the summary of a command ---- */

/* One sentence about the changes of a command. It escapes nothing for a terminal. */

/* Appends the sentence without its subject, the program: "modified app.conf", "deleted 2,500 files
 * in etc/", "created 2 files, modified 1 file in app/". count is at least 1. */
void command_summarize(const struct location *location, const struct file_change *changes,
                       size_t count, struct buf *ret);
/* Returns the key of the deepest file or folder that contains all changes, with the old names of
 * renames. It borrows from changes. *ret_is_folder is false if that is the only changed file. */
struct bytes command_common_key(const struct file_change *changes, size_t count,
                                bool *ret_is_folder);

#endif
