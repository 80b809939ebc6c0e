#include "fs/hook/transcript.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/log.h"

#define SEPARATOR "; "

/* Appends whole characters of text, escaped, while they fit into size bytes with the NUL. */
static void append_escaped(char *to, size_t size, struct bytes text)
{
    size_t used = strlen(to);
    char room[5];
    while (text.size) {
        struct bytes character = log_take_character(&text, room);
        if (used + character.size >= size)
            break;
        memcpy(to + used, character.data, character.size);
        used += character.size;
    }
    to[used] = '\0';
}

static char *line_at(struct transcript *transcript, uint64_t index)
{
    return transcript->tail[index % TRANSCRIPT_TAIL_LINES];
}

static void end_line(struct transcript *transcript)
{
    struct bytes line = bytes_of(transcript->line, transcript->size);
    transcript->size = 0;
    while (line.size && (line.data[line.size - 1] == ' ' || line.data[line.size - 1] == '\r'))
        line.size--;
    if (!line.size)
        return;
    char *text = line_at(transcript, transcript->count++);
    text[0] = '\0';
    append_escaped(text, TRANSCRIPT_LINE_SIZE, line);
    cause_consider(&transcript->cause, text, transcript->count - 1);
    if (transcript->count <= TRANSCRIPT_HEAD_LINES)
        transcript->log(transcript->context, text);
}

void transcript_add(struct transcript *transcript, struct bytes output)
{
    for (size_t i = 0; i < output.size; i++) {
        if (output.data[i] == '\n')
            end_line(transcript);
        else if (transcript->size < TRANSCRIPT_LINE_SIZE)
            transcript->line[transcript->size++] = output.data[i] == '\t' ? ' ' : output.data[i];
    }
}

static void log_tail(struct transcript *transcript)
{
    uint64_t index = TRANSCRIPT_HEAD_LINES;
    if (transcript->count > TRANSCRIPT_HEAD_LINES + TRANSCRIPT_TAIL_LINES) {
        char text[64];
        index = transcript->count - TRANSCRIPT_TAIL_LINES;
        snprintf(text, sizeof text, "(%" PRIu64 " lines omitted)", index - TRANSCRIPT_HEAD_LINES);
        transcript->log(transcript->context, text);
    }
    for (; index < transcript->count; index++)
        transcript->log(transcript->context, line_at(transcript, index));
}

void transcript_end(struct transcript *transcript, const char *reason,
                    char ret[HOST_REPORT_TEXT_SIZE])
{
    end_line(transcript);
    const struct cause cause = transcript->cause;
    transcript_add(transcript, bytes_of_text(reason ? reason : ""));
    end_line(transcript);
    log_tail(transcript);
    /* The result is "first; last". first is the cause if that begins before the last line, and last
     * is left out if the cause includes it. */
    uint64_t count = transcript->count;
    const char *first = count > 1 ? line_at(transcript, count - 2) : "";
    const char *last = count ? line_at(transcript, count - 1) : "";
    if (cause.text[0] && cause.first + 1 < count) {
        first = cause.text;
        last = cause.last + 1 < count ? last : "";
    }
    size_t tail_size = strlen(SEPARATOR) + strlen(last);
    /* If both do not fit, only the cause stays, or without one only the last line. With a reason,
     * which is the last line, first is cut instead. */
    if (!reason && strlen(first) + tail_size >= HOST_REPORT_TEXT_SIZE)
        *(first == cause.text ? &last : &first) = "";
    CHECK(!reason || tail_size < HOST_REPORT_TEXT_SIZE);
    ret[0] = '\0';
    cause_append(ret, HOST_REPORT_TEXT_SIZE - (reason ? tail_size : 0), first);
    cause_append(ret, HOST_REPORT_TEXT_SIZE, *first && *last ? SEPARATOR : "");
    cause_append(ret, HOST_REPORT_TEXT_SIZE, last);
}
