/* Handles read errors in LevelDB table files. LevelDB maps these files, so an unreadable sector
 * raises SIGBUS. The handler maps a page of zeros in its place. The block checksum then fails, and
 * the read returns CORRUPT, as for any other damaged data.
 *
 * The filter and index of a table are verified only when the table is opened. Zeros there would
 * hide rows, so a fault in them terminates the process.
 */
#ifndef MVCC_TABLE_FAULT_H
#define MVCC_TABLE_FAULT_H

/* Installs the handler for the process. It names the table on standard error. Any other SIGBUS
 * still ends the process. route leads to the data folder (proto/base/anchor.h), and is borrowed
 * while a store is open. */
void table_fault_catch(const char *route);

#endif
