/* The free space of a data folder's disk, and the file that reserves some of it (home_room,
 * home_reserve and home_give_back in home.h).
 *
 * Errors as in home_files.h. Any thread.
 */
#ifndef MVCC_HOME_ROOM_H
#define MVCC_HOME_ROOM_H

#include <stdint.h>

#include "proto/base/err.h"

#define ROOM_RESERVE "reserve"
#define ROOM_RESERVE_UNFINISHED ROOM_RESERVE ".new" /* after a crash, the caller deletes it */

/* Returns the size of the disk and its free space, in bytes. */
enum err_code room_measure(const char *folder, uint64_t *ret_total, uint64_t *ret_free,
                           struct err *err) MUST_USE;
/* Returns the free space without waiting for the disk, or otherwise if that fails. On btrfs,
 * recently deleted files may count as used. */
uint64_t room_estimate(int folder, uint64_t otherwise);
/* Returns the number of free inodes; UINT64_MAX if they are not limited, or only by the bytes. */
uint64_t room_free_inodes(int folder);

/* Creates the reserve, unless it is complete. NO_SPACE: less than SPACE_LOW would remain. */
enum err_code room_reserve(const char *folder, struct err *err) MUST_USE;
/* Deletes the reserve durably, if it exists. */
enum err_code room_release_reserve(const char *folder, struct err *err) MUST_USE;
/* At a start: releases the reserve if space is low, or if the file is incomplete. */
enum err_code room_check_reserve(const char *folder, struct err *err) MUST_USE;

#endif
