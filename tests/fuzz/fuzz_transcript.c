/* The output of a command, from which its cause is taken. */
#include "fs/hook/transcript.h"
#include "proto/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_line(void *context, const char *line)
{
    (void)context;
    CHECK(strlen(line) < TRANSCRIPT_LINE_SIZE && !strchr(line, '\n'));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct transcript transcript = {.log = check_line};
    const char *reason = size % 2 ? "killed by signal 9" : NULL;
    char message[HOST_REPORT_TEXT_SIZE];
    transcript_add(&transcript, bytes_of(data, size));
    transcript_end(&transcript, reason, message);
    check_line(NULL, message);
    CHECK(!reason || strstr(message, reason));
    return 0;
}
