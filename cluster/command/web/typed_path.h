/* Finds the key that a user means by a path on the page.
 *
 * The text is a key if the history knows one of that name. Otherwise it may be a path as a shell on
 * the member's host has it: absolute, below "~", or relative to the root of the member's mount.
 */
#ifndef CLUSTER_COMMAND_WEB_TYPED_PATH_H
#define CLUSTER_COMMAND_WEB_TYPED_PATH_H

#include "cluster/client/client.h"

/* Appends the key; a final '/' stays. If the history knows the text in neither way, it appends the
 * text and returns false. Needs no quorum. */
bool typed_path_find_key(struct client *client, struct bytes text, struct buf *ret);

#endif
