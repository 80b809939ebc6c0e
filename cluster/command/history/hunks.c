#include "cluster/command/history/hunks.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/file_io.h"

#define READ_SIZE 65536

/* ---- a whole text is added or removed; this saves a process for each such file ---- */

static struct bytes take_line(struct bytes *text)
{
    const uint8_t *end = text->size ? memchr(text->data, '\n', text->size) : NULL;
    struct bytes line = bytes_of(text->data, end ? (size_t)(end + 1 - text->data) : text->size);
    *text = bytes_skip(*text, line.size);
    return line;
}

static void append_whole(struct bytes text, uint8_t sign, struct buf *ret)
{
    char range[32] = "1";
    size_t count = 0;
    for (struct bytes rest = text; rest.size; take_line(&rest))
        count++;
    if (count > 1)
        snprintf(range, sizeof(range), "1,%zu", count);
    buf_append_format(ret, "@@ -%s +%s @@\n", sign == '-' ? range : "0,0",
                      sign == '-' ? "0,0" : range);
    while (text.size) {
        buf_append_u8(ret, sign);
        buf_append(ret, take_line(&text));
    }
    if (ret->data[ret->size - 1] != '\n')
        buf_append(ret, BYTES_LITERAL("\n\\ No newline at end of file\n"));
}

/* ---- diff(1) ---- */

/* Returns a file in memory that a child inherits, or -1 with errno. */
static int memory_file(struct bytes content)
{
    int fd = memfd_create("concordfs-diff", 0);
    int error = fd < 0 ? 0 : file_io_write_all(fd, content);
    if (!error)
        return fd;
    close(fd);
    errno = error;
    return -1;
}

static enum err_code run_diff(int before_fd, int after_fd, int output_fd, struct err *err)
{
    char program[] = "diff", options[] = "-au", locale[] = "LC_ALL=C", before[32], after[32];
    char *argv[] = {program, options, before, after, NULL}, *environment[] = {locale, NULL};
    posix_spawn_file_actions_t actions;
    pid_t child;
    int status;
    snprintf(before, sizeof(before), "/proc/self/fd/%d", before_fd);
    snprintf(after, sizeof(after), "/proc/self/fd/%d", after_fd);
    posix_spawn_file_actions_init(&actions);
    int error = posix_spawn_file_actions_adddup2(&actions, output_fd, STDOUT_FILENO);
    if (!error)
        error = posix_spawnp(&child, program, &actions, NULL, argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    if (error)
        return err_set(err, ERR_IO, "cannot run \"diff\" (package diffutils): %s", strerror(error));
    /* diff exits with 1 if the files differ. */
    if (waitpid(child, &status, 0) != child || !WIFEXITED(status) || WEXITSTATUS(status) > 1)
        return err_set(err, ERR_IO, "\"diff\" has failed");
    return ERR_OK;
}

static enum err_code append_output(int fd, struct buf *ret, struct err *err)
{
    struct buf output = {0};
    ssize_t got;
    do {
        buf_reserve(&output, READ_SIZE);
        got = pread(fd, output.data + output.size, READ_SIZE, (off_t)output.size);
        output.size += got > 0 ? (size_t)got : 0;
    } while (got > 0);
    enum err_code code =
        got < 0 ? err_set(err, ERR_IO, "cannot read the output of \"diff\": %s", strerror(errno))
                : ERR_OK;
    /* The first two lines have the names of the files in memory. */
    struct bytes hunks = buf_bytes(&output);
    take_line(&hunks);
    take_line(&hunks);
    buf_append(ret, hunks);
    buf_release(&output);
    return code;
}

bool hunks_is_binary(struct bytes content)
{
    return content.size && memchr(content.data, 0, content.size);
}

enum err_code hunks_append(struct bytes before, struct bytes after, struct buf *ret,
                           struct err *err)
{
    if (bytes_equal(before, after))
        return ERR_OK;
    if (before.size == 0 || after.size == 0) {
        append_whole(before.size ? before : after, before.size ? '-' : '+', ret);
        return ERR_OK;
    }
    enum { BEFORE, AFTER, OUTPUT, FILE_COUNT };
    const struct bytes contents[FILE_COUNT] = {before, after, BYTES_EMPTY};
    int fds[FILE_COUNT], count = 0;
    while (count < FILE_COUNT && (fds[count] = memory_file(contents[count])) >= 0)
        count++;
    enum err_code code = ERR_IO;
    if (count == FILE_COUNT)
        code = run_diff(fds[BEFORE], fds[AFTER], fds[OUTPUT], err);
    else
        err_set(err, code, "cannot create a file in memory: %s", strerror(errno));
    if (count == FILE_COUNT && code == ERR_OK)
        code = append_output(fds[OUTPUT], ret, err);
    while (count > 0)
        close(fds[--count]);
    return code;
}
