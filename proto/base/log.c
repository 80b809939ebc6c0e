#include "proto/base/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/bytes.h"

/* A line is written with one call, so that lines of several threads do not mix. Only a line that is
 * longer than data takes several. */
struct line {
    size_t size;
    char data[4096];
};

static void line_write(struct line *line)
{
    size_t done = 0;
    while (done < line->size) {
        ssize_t written = write(STDERR_FILENO, line->data + done, line->size - done);
        if (written < 0 && errno != EINTR)
            break; /* there is no other place to report it */
        done += written > 0 ? (size_t)written : 0;
    }
    line->size = 0;
}

static void line_append(struct line *line, const void *from, size_t size)
{
    if (size > sizeof line->data - line->size)
        line_write(line);
    memcpy(line->data + line->size, from, size);
    line->size += size;
}

/* U+0080 to U+009F are control characters, too. In UTF-8 they are C2 80 to C2 9F. */
static bool is_control(struct bytes character)
{
    uint8_t first = character.data[0];
    return first < ' ' || first == 0x7f || (first == 0xc2 && character.data[1] < 0xa0);
}

struct bytes log_take_character(struct bytes *text, char room[5])
{
    size_t size = bytes_utf8_size(*text);
    struct bytes shown = bytes_of(text->data, size);
    if (!size || is_control(*text)) {
        size = 1;
        snprintf(room, 5, "\\x%02x", text->data[0]);
        shown = bytes_of(room, 4);
    }
    *text = bytes_skip(*text, size);
    return shown;
}

static void line_append_text(struct line *line, struct bytes text)
{
    char room[5];
    while (text.size) {
        struct bytes shown = log_take_character(&text, room);
        line_append(line, shown.data, shown.size);
    }
}

/* JOURNAL_STREAM is the device and inode of the journal's socket. Standard error may have been
 * redirected since it was set. */
static bool is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    unsigned long long device, inode;
    struct stat found;
    return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
           fstat(STDERR_FILENO, &found) == 0 && found.st_dev == device && found.st_ino == inode;
}

void log_write(enum log_level level, bool with_time, const char *text)
{
    struct line line = {0};
    time_t now = time(NULL);
    struct tm parts;
    if (is_journal())
        line.size = (size_t)snprintf(line.data, sizeof line.data, "<%d>", (int)level);
    else if (with_time && gmtime_r(&now, &parts))
        line.size = strftime(line.data, sizeof line.data, "%Y-%m-%dT%H:%M:%SZ ", &parts);
    line_append(&line, "concordfs: ", 11);
    line_append_text(&line, bytes_of_text(text));
    line_append(&line, "\n", 1);
    line_write(&line);
}
