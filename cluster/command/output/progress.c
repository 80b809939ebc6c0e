#include "cluster/command/output/progress.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "cluster/command/output/style.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/readable.h"

#define ERASE_ROW "\r\033[K"
#define ERASE_ROW_ABOVE "\033[A\033[K"
#define MARGIN 3 /* the echo "^C" must not begin another row */
#define INTERVAL_MS 100

static atomic_int shown_rows;

static void write_out(struct bytes text)
{
    (void)!write(STDERR_FILENO, text.data, text.size);
}

bool progress_is_shown(void)
{
    return style_has_escapes(STDERR_FILENO);
}

/* Also runs in a signal handler. */
void progress_clear(void)
{
    int rows = atomic_exchange(&shown_rows, 0);
    for (int i = 0; i < rows; i++)
        write_out(i ? BYTES_LITERAL(ERASE_ROW_ABOVE) : BYTES_LITERAL(ERASE_ROW));
}

/* SA_RESETHAND has restored the default action, so the repeated signal ends the process. */
static void on_signal(int number)
{
    progress_clear();
    (void)raise(number);
}

static void clear_on_signal(int number)
{
    struct sigaction action;
    if (sigaction(number, NULL, &action) != 0 || action.sa_handler != SIG_DFL)
        return;
    action =
        (struct sigaction){.sa_handler = on_signal, .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
    sigaction(number, &action, NULL);
}

/* Returns the beginning of escaped text that fits into a row; whole words, if possible. */
static struct bytes first_row(struct bytes text, size_t columns)
{
    size_t size = 0, words_size = 0;
    for (size_t used = MARGIN; size < text.size;) {
        struct bytes character =
            bytes_of(text.data + size, bytes_utf8_size(bytes_skip(text, size)));
        used += style_width(character);
        if (size && used > columns)
            return bytes_of(text.data, words_size ? words_size : size);
        size += character.size;
        if (character.data[0] == ' ')
            words_size = size;
    }
    return text;
}

static void draw(struct bytes line)
{
    size_t columns = style_screen_of(STDERR_FILENO).columns;
    struct buf escaped = {0};
    style_append(COLOR_NONE, line, &escaped);
    for (struct bytes rest = buf_bytes(&escaped); rest.size;) {
        struct bytes row = first_row(rest, columns);
        write_out(shown_rows ? BYTES_LITERAL("\r\n") : BYTES_LITERAL(ERASE_ROW));
        shown_rows++;
        write_out(row);
        rest = bytes_skip(rest, row.size);
    }
    buf_release(&escaped);
}

void progress_show(struct bytes line)
{
    static struct buf shown;
    if (!progress_is_shown() || (shown_rows && bytes_equal(line, buf_bytes(&shown))))
        return;
    clear_on_signal(SIGINT);
    clear_on_signal(SIGTERM);
    progress_clear();
    draw(line);
    buf_assign(&shown, line);
}

void progress_show_bytes(const char *action, uint64_t done, uint64_t total)
{
    static int64_t due_ms;
    struct buf line = {0};
    if (deadline_left_ms(due_ms) && done != total)
        return;
    due_ms = deadline_after_ms(INTERVAL_MS);
    buf_append_format(&line, "%s: %s", action, readable_size(done).text);
    if (total && done <= total)
        buf_append_format(&line, " of %s (%u %%)", readable_size(total).text,
                          (unsigned)(100 * done / total));
    progress_show(buf_bytes(&line));
    buf_release(&line);
}

/* ---- input ---- */

struct input {
    FILE *file;
    const char *action;
    uint64_t done, total;
};

/* Nothing is shown before the first bytes, because the writer of a pipe may ask for a password. */
static ssize_t read_input(void *context, char *to, size_t size)
{
    struct input *input = context;
    ssize_t count = read(fileno(input->file), to, size);
    if (count > 0) {
        input->done += (uint64_t)count;
        progress_show_bytes(input->action, input->done, input->total);
    }
    return count;
}

static int close_input(void *context)
{
    FILE *file = ((struct input *)context)->file;
    free(context);
    progress_clear();
    return fclose(file);
}

FILE *progress_wrap_input(FILE *file, const char *action)
{
    struct stat status;
    if (!progress_is_shown() || fstat(fileno(file), &status) != 0 || S_ISCHR(status.st_mode) ||
        S_ISBLK(status.st_mode))
        return file;
    struct input *input = mem_xzalloc(sizeof *input);
    *input = (struct input){.file = file, .action = action, .total = (uint64_t)status.st_size};
    FILE *stream =
        fopencookie(input, "r", (cookie_io_functions_t){.read = read_input, .close = close_input});
    CHECK(stream);
    return stream;
}
