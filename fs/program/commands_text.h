/* The commands of a mount as a text: mount options, one per line, with "\n" and "\\" as escapes.
 * Pure. */
#ifndef FS_PROGRAM_COMMANDS_TEXT_H
#define FS_PROGRAM_COMMANDS_TEXT_H

#include "fs/program/mount_options.h"

void commands_text_format(const struct mount_options *options, struct buf *ret);
/* Changes text, from which ret borrows. Lines of later releases are skipped. */
void commands_text_parse(char *text, struct mount_options *ret);

#endif
