#include "cluster/command/history/hunks.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/file_io.h"

#define READ_SIZE 65536
#define FD_NAME_SIZE 32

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

static void name_of_fd(int fd, char ret[FD_NAME_SIZE])
{
    snprintf(ret, FD_NAME_SIZE, "/proc/self/fd/%d", fd);
}

static enum err_code read_output(int fd, struct buf *ret, struct err *err)
{
    ssize_t got;
    do {
        buf_reserve(ret, READ_SIZE);
        got = pread(fd, ret->data + ret->size, READ_SIZE, (off_t)ret->size);
        ret->size += got > 0 ? (size_t)got : 0;
    } while (got > 0);
    return got < 0 ? err_set(err, ERR_IO, "cannot read the output of \"diff\": %s", strerror(errno))
                   : ERR_OK;
}

/* Runs diff, and stores its output in ret, which is empty. */
static enum err_code run_diff(char **argv, posix_spawn_file_actions_t *actions, struct buf *ret,
                              struct err *err)
{
    char locale[] = "LC_ALL=C", *environment[] = {locale, NULL};
    int output = memory_file(BYTES_EMPTY), status;
    pid_t child;
    if (output < 0)
        return err_set(err, ERR_IO, "cannot create a file in memory: %s", strerror(errno));
    int error = posix_spawn_file_actions_adddup2(actions, output, STDOUT_FILENO);
    if (!error)
        error = posix_spawnp(&child, argv[0], actions, NULL, argv, environment);
    enum err_code code;
    if (error)
        code = err_set(err, ERR_IO, "cannot run \"diff\" (package diffutils): %s", strerror(error));
    /* diff exits with 1 if the files differ. */
    else if (waitpid(child, &status, 0) != child || !WIFEXITED(status) || WEXITSTATUS(status) > 1)
        code = err_set(err, ERR_IO, "\"diff\" has failed");
    else
        code = read_output(output, ret, err);
    close(output);
    return code;
}

/* ---- one pair ---- */

static enum err_code append_hunks(int before_fd, int after_fd, struct buf *ret, struct err *err)
{
    char program[] = "diff", options[] = "-u", before[FD_NAME_SIZE], after[FD_NAME_SIZE];
    posix_spawn_file_actions_t actions;
    struct buf output = {0};
    name_of_fd(before_fd, before);
    name_of_fd(after_fd, after);
    posix_spawn_file_actions_init(&actions);
    enum err_code code =
        run_diff((char *[]){program, options, before, after, NULL}, &actions, &output, err);
    posix_spawn_file_actions_destroy(&actions);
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
    int before_fd = memory_file(before), after_fd = before_fd < 0 ? -1 : memory_file(after);
    enum err_code code =
        after_fd < 0 ? err_set(err, ERR_IO, "cannot create a file in memory: %s", strerror(errno))
                     : append_hunks(before_fd, after_fd, ret, err);
    if (after_fd >= 0)
        close(after_fd);
    if (before_fd >= 0)
        close(before_fd);
    return code;
}

/* ---- many pairs ----
 *
 * "diff --from-file=FOLDER A/7 A/9" compares FOLDER/7 with A/7, and FOLDER/9 with A/9. Here, FOLDER
 * has the descriptors of this process, and A those of diff. Descriptor 7 is the old text here, and
 * the new one there. So no folder is created, and a crash leaves nothing behind. */

/* With the labels below, each pair begins so. A hunk has no empty line. */
#define PAIR_HEADER "--- \n+++ \n\n"

/* Sets the hunks, if output has them for each pair. */
static void split_output(struct bytes output, struct text_pair *const *pairs, size_t count)
{
    const struct bytes header = BYTES_LITERAL(PAIR_HEADER);
    struct bytes found[HUNKS_PAIRS_MAX];
    for (size_t i = 0; i < count; i++) {
        if (!bytes_starts_with(output, header))
            return;
        output = bytes_skip(output, header.size);
        const uint8_t *end = memmem(output.data, output.size, header.data, header.size);
        found[i] = bytes_of(output.data, end ? (size_t)(end - output.data) : output.size);
        output = bytes_skip(output, found[i].size);
    }
    for (size_t i = 0; i < count && !output.size; i++)
        pairs[i]->hunks = found[i];
}

/* fds has the old and the new text of each pair. Returns the output in arena; empty: it failed. */
static struct bytes compare_all(int folder, const int *fds, size_t count, struct arena *arena)
{
    static const char *const fixed[] = {"diff", "-u", "--label=", "--label=\n", "--from-file"};
    char *argv[ARRAY_COUNT(fixed) + HUNKS_PAIRS_MAX + 2] = {0}, **word = argv;
    char names[HUNKS_PAIRS_MAX + 1][FD_NAME_SIZE];
    posix_spawn_file_actions_t actions;
    struct buf output = {0};
    struct err err;
    for (size_t i = 0; i < ARRAY_COUNT(fixed); i++)
        *word++ = (char *)fixed[i];
    name_of_fd(folder, *word++ = names[count]);
    posix_spawn_file_actions_init(&actions);
    int error = posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    for (size_t i = 0; i < count && !error; i++) {
        name_of_fd(fds[2 * i], *word++ = names[i]);
        error = posix_spawn_file_actions_adddup2(&actions, fds[2 * i + 1], fds[2 * i]);
    }
    bool has_run = !error && run_diff(argv, &actions, &output, &err) == ERR_OK;
    struct bytes copy = has_run ? arena_copy(arena, buf_bytes(&output)) : BYTES_EMPTY;
    posix_spawn_file_actions_destroy(&actions);
    buf_release(&output);
    return copy;
}

void hunks_compute_all(struct text_pair *const *pairs, size_t count, struct arena *arena)
{
    CHECK(count <= HUNKS_PAIRS_MAX);
    int fds[2 * HUNKS_PAIRS_MAX], folder = open("/proc/self/fd", O_RDONLY | O_DIRECTORY);
    size_t opened = 0;
    /* The standard descriptors of diff cannot be texts. They are free only if folder is one. */
    for (; folder > STDERR_FILENO && opened < 2 * count; opened++) {
        const struct text_pair *pair = pairs[opened / 2];
        if ((fds[opened] = memory_file(opened % 2 ? pair->after : pair->before)) < 0)
            break;
    }
    if (count && opened == 2 * count)
        split_output(compare_all(folder, fds, count, arena), pairs, count);
    while (opened > 0)
        close(fds[--opened]);
    if (folder >= 0)
        close(folder);
}
