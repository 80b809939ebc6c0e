/* The output of "sync --dry-run". A path gets one line, which its diff follows:
 *
 *     replaced nginx.conf<TAB>file 600 root:root -> file 600 www:www; no diff: private
 *
 * Such lines begin with a letter, and those of a diff never do. They are always escaped, so they
 * stay one line with one tab. Contents are not escaped. One thread at a time.
 */
#ifndef FS_PROGRAM_FORECAST_TEXT_H
#define FS_PROGRAM_FORECAST_TEXT_H

#include "fs/sync/forecast.h"

void forecast_text_append(const struct forecast_change *change, struct buf *ret);

#endif
