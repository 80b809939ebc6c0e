/* A set of records in a memfd, which survives the process that writes it.
 *
 * Records are added and removed in commits. A process that is killed at any instruction leaves the
 * state of its last commit. No record is overwritten: a new version takes another block.
 *
 *     header   magic, version, salt, the number of the last commit, the bytes in use
 *     block    the commits that added and removed it, size, checksum, content
 *
 * A block has one of a few sizes, and keeps it. The free lists are in the writer's memory, so it
 * never follows a pointer in the file. The file belongs to one host, and has its byte order.
 *
 * One thread.
 */
#ifndef FS_RESTART_TABLE_H
#define FS_RESTART_TABLE_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* Of the table, its records and the handover (fs/program/handover.h). Raise it for any change that
 * an earlier program would misread; later programs keep reading all earlier versions. */
#define TABLE_VERSION 1

struct table;

/* Errors: IO. */
enum err_code table_create(struct table **ret, struct err *err) MUST_USE;
/* Opens a copy of fd, and calls visit for each record. record is borrowed until the first
 * table_put. *ret_is_damaged: records may be missing. Errors: CORRUPT (the header), OUTDATED, IO.
 */
enum err_code table_open(struct table **ret, int fd,
                         void (*visit)(void *context, uint64_t place, struct bytes record),
                         void *context, bool *ret_is_damaged, struct err *err) MUST_USE;
void table_close(struct table *table); /* NULL is fine */
int table_fd(const struct table *table);

/* Replaces the record at place, which may be 0, unless it is equal. Returns its place. Returns 0 if
 * the file cannot grow: then the table is void, and cannot be opened any more. */
uint64_t table_put(struct table *table, uint64_t place, struct bytes record);
void table_remove(struct table *table, uint64_t place);
void table_commit(struct table *table);
bool table_is_void(const struct table *table);

#endif
