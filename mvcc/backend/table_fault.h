/* Turns damage in an open table of LevelDB into an error of the read. LevelDB maps its tables.
 *
 * It verifies the filter and the index of a table only when it opens the table. If the disk later
 * returned other bytes for them, rows would be hidden. In a program that has this file, they are
 * therefore copied into memory when the table is mapped.
 *
 * An unreadable sector in a data block raises SIGBUS. The handler maps a page of zeros in its
 * place. The block checksum then fails, and the read returns CORRUPT, as for any other damage.
 */
#ifndef MVCC_TABLE_FAULT_H
#define MVCC_TABLE_FAULT_H

/* Installs the handler for the process. It names the table on standard error. Any other SIGBUS
 * still ends the process. */
void table_fault_catch(void);

#endif
