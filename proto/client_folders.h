/* The setting client_folders: the prefixes whose keys belong to etcd clients. A mount changes no
 * names there, so an application never gets a temporary, empty or revived key.
 *
 * Each prefix ends in '/'. Commas or white space separate them: "/service/, /registry/".
 *
 * Pure.
 */
#ifndef PROTO_CLIENT_FOLDERS_H
#define PROTO_CLIENT_FOLDERS_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

#define CLIENT_FOLDERS_SIZE 1024 /* with the final NUL */

/* INVALID: setting is too long, or is no list of prefixes. */
enum err_code client_folders_validate(struct bytes setting, struct err *err) MUST_USE;
/* Returns true if key lies below a prefix of a valid setting. */
bool client_folders_contain(struct bytes setting, struct bytes key);
/* Returns true also if key is the folder of a prefix, or a folder above it. */
bool client_folders_overlap(struct bytes setting, struct bytes key);

#endif
