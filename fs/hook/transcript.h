/* Takes the output of one run of a hook, such as --on-change. It logs the first and last lines, and
 * keeps the line that names the cause of a failure, for the host's report. Memory and log are
 * bounded, whatever the command prints. No I/O. */
#ifndef FS_HOOK_TRANSCRIPT_H
#define FS_HOOK_TRANSCRIPT_H

#include "fs/hook/cause.h"

#define TRANSCRIPT_LINE_SIZE 512 /* longer lines are cut */
#define TRANSCRIPT_HEAD_LINES 40
#define TRANSCRIPT_TAIL_LINES 10

/* Set log and context, and zero the rest. */
struct transcript {
    void (*log)(void *context, const char *line); /* line has no control characters */
    void *context;

    uint64_t count; /* of lines that are not blank */
    size_t size;    /* of line */
    uint8_t line[TRANSCRIPT_LINE_SIZE];
    char tail[TRANSCRIPT_TAIL_LINES][TRANSCRIPT_LINE_SIZE];
    struct cause cause;
};

void transcript_add(struct transcript *transcript, struct bytes output);
/* Returns the cause (cause.h), or else the line before the last; then "; " and the last line. If
 * both do not fit, the cause is preferred. reason may be NULL; it counts as a further line of
 * output and is always returned. */
void transcript_end(struct transcript *transcript, const char *reason,
                    char ret[HOST_REPORT_TEXT_SIZE]);

#endif
