/* LevelDB maps its tables, so a sector that cannot be read is a SIGBUS. The handler puts a page of
 * zeros there. The checksum of the block then fails, and the read ends with CORRUPT like any other
 * of damaged bytes.
 *
 * Filter and index of a table are checked only when it is opened. Zeros there would hide rows, so
 * the process ends. */
#ifndef MVCC_TABLE_FAULT_H
#define MVCC_TABLE_FAULT_H

/* Installs the handler for the process. It names the table on standard error. Any other SIGBUS
 * still ends the process. */
void table_fault_catch(void);

#endif
