/* The commands of a mount as a text: mount options, one per line, with "\n" and "\\" as escapes.
 * Pure. */
#ifndef FS_PROGRAM_COMMANDS_TEXT_H
#define FS_PROGRAM_COMMANDS_TEXT_H

#include "fs/program/mount_options.h"

void commands_text_format(const struct mount_options *options, struct buf *ret);
/* Changes text, from which ret borrows. OUTDATED: an option or its value is unknown. */
enum err_code commands_text_parse(char *text, struct mount_options *ret, struct err *err) MUST_USE;

/* These do the same for the options that are KEPT_IN_VIEW. */
void commands_text_format_view(const struct mount_options *options, struct buf *ret);
enum err_code commands_text_parse_view(char *text, struct mount_options *ret,
                                       struct err *err) MUST_USE;

#endif
