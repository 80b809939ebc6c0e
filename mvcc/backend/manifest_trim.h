/* Bounds the MANIFEST and the LOG of an open store. LevelDB appends to both with each flush and
 * compaction, and begins new ones only when it opens the store.
 *
 * LevelDB calls fdatasync after each edit of its MANIFEST, on the only thread that writes it. A
 * program that has this file defines that function. If the MANIFEST has doubled, the call goes on:
 *
 *     1  write and sync a temporary file that has the same version in one edit
 *     2  rename it to the MANIFEST
 *     3  make LevelDB's descriptor refer to it
 *     4  sync the folder
 *     5  empty the LOG, which LevelDB never reads
 *
 * Invariants
 *   - Until step 4 has ended, both files are durable and have the same version. So it does not
 *     matter which one a crash leaves, or a reader opens. LevelDB deletes a leftover of step 1.
 *   - Both files end at the same offset in a block (log_reader.h), which LevelDB remembers.
 *   - A failure in step 1 or 2, as on a full disk, changes nothing. A later one fails the sync,
 *     after which LevelDB deletes no file and refuses writes.
 *   - A damaged MANIFEST is not replaced.
 *
 * Threads: any.
 */
#ifndef MVCC_MANIFEST_TRIM_H
#define MVCC_MANIFEST_TRIM_H

#define MANIFEST_TRIM_SIZE_MIN 65536 /* about 500 flushes */

struct manifest_trim;

/* Begins to trim the store that LevelDB has opened in folder. manifest is a path too. */
struct manifest_trim *manifest_trim_new(const char *folder, const char *manifest);
/* Call it after LevelDB has closed the store. Accepts NULL. */
void manifest_trim_free(struct manifest_trim *trim);

#endif
