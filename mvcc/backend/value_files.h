/* The value files of one store: appending, syncing, reading and deleting. It does not know which
 * values are in use; see values.h.
 *
 * A file is a sequence of values without framing. Their places and checksums are in the pointers.
 * Only a file that this opening has created is appended to, so a torn tail is never reused.
 *
 * Threads: the calls under "writing" one at a time; all others from any thread, beside them.
 */
#ifndef MVCC_VALUE_FILES_H
#define MVCC_VALUE_FILES_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/list.h"

#define VALUE_FILE_NAME_SIZE 32
#define VALUE_FILES_OPEN_MAX 16 /* descriptors that are kept; others are open only while in use */

struct value_files;

struct value_pointer {
    uint64_t file, offset;
    uint32_t size, crc;
};

/* A file and its size. */
struct value_extent {
    uint64_t file, size;
};

void value_file_name(uint64_t file, char ret[VALUE_FILE_NAME_SIZE]);
/* Returns the number in the name of a value file; 0 for any other name. */
uint64_t value_file_number(const char *name);
/* Lists the value files of a folder in ascending order. The caller frees *ret. IO. */
enum err_code value_files_list(const char *folder, struct value_extent **ret, size_t *ret_count,
                               struct err *err) MUST_USE;

/* Opens the value files in folder. end is the file and offset beyond which no stored pointer leads;
 * value_files_trim deletes what lies beyond. IO. */
enum err_code value_files_open(struct value_files **ret, const char *folder,
                               struct value_extent end, struct err *err) MUST_USE;
/* Deletes retired files, and syncs nothing. Accepts NULL. */
void value_files_close(struct value_files *files);

/* ---- writing ---- */

/* Appends count values, which are not empty. IO, NO_SPACE: some may have been written, as garbage.
 */
enum err_code value_files_append(struct value_files *files, const struct bytes *values,
                                 size_t count, struct value_pointer *ret, struct err *err) MUST_USE;
/* Ends the current file. Returns a number above all existing files, and not above any later one. */
uint64_t value_files_cut(struct value_files *files);
/* Deletes what was beyond the end at the opening. Only the first success does anything. IO. */
enum err_code value_files_trim(struct value_files *files, struct err *err) MUST_USE;

/* ---- syncing ---- */

bool value_files_are_synced(const struct value_files *files);
/* Makes all finished appends durable. IO, NO_SPACE: each later call fails too. */
enum err_code value_files_sync(struct value_files *files, struct err *err) MUST_USE;

/* ---- reading and deleting ---- */

/* Reads and verifies pointer->size bytes. CORRUPT, IO. */
enum err_code value_files_read(struct value_files *files, const struct value_pointer *pointer,
                               uint8_t *to, struct err *err) MUST_USE;

#define VALUE_RUN_COUNT_MAX 32

/* Values that follow each other in one file, and where to read them to. Zeroed, it is empty. */
struct value_run {
    size_t count;
    struct value_pointer pointers[VALUE_RUN_COUNT_MAX];
    uint8_t *places[VALUE_RUN_COUNT_MAX];
};

/* Returns false, and adds nothing, if run is full or the value does not follow its last one. */
bool value_run_add(struct value_run *run, const struct value_pointer *pointer, uint8_t *to);
/* Reads the values with one system call, verifies each, and empties run. Returns false after any
 * failure; value_files_read then finds the cause. */
bool value_files_read_run(struct value_files *files, struct value_run *run) MUST_USE;

/* A reader takes a hold while it uses old pointers. A file that is retired after the hold was taken
 * is not deleted until the hold is released. */
struct value_hold {
    struct list link;
    uint64_t epoch;
};

/* Takes hold. like is NULL, or an earlier hold whose files this one keeps as well. */
void value_files_hold(struct value_files *files, struct value_hold *hold,
                      const struct value_hold *like);
void value_files_release(struct value_files *files, struct value_hold *hold);

/* Marks a file, to which no durable pointer leads, for deletion. */
void value_files_retire(struct value_files *files, uint64_t file);
bool value_files_has_retired(const struct value_files *files);
bool value_files_can_delete(struct value_files *files);
/* Deletes the retired files that are not held; not durably. IO: one of them stays. */
enum err_code value_files_delete(struct value_files *files, struct err *err) MUST_USE;

#endif
