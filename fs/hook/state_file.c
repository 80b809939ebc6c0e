#include "fs/hook/state_file.h"

#include <errno.h>

#include "proto/base/file_io.h"

int state_file_read(const char *folder, struct buf *ret)
{
    int error = file_io_load(folder, STATE_FILE_NAME, ret);
    return error == ENOENT ? 0 : error;
}

int state_file_write(const char *folder, struct bytes content, bool replaces)
{
    return replaces ? file_io_replace(folder, STATE_FILE_NAME, content)
                    : file_io_append(folder, STATE_FILE_NAME, content);
}
