/* Reads the text of a status, for servers that offer nothing else (status_report.h). */
#include "proto/status_report.h"

#include "proto/base/check.h"
#include "proto/when.h"

struct bytes status_find(struct bytes text, const char *name)
{
    struct bytes wanted = bytes_of_text(name);
    while (text.size) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        size_t size = end ? (size_t)(end - text.data) : text.size;
        struct bytes line = bytes_of(text.data, size);
        if (bytes_starts_with(line, wanted) && line.size >= wanted.size + 2 &&
            line.data[wanted.size] == ':' && line.data[wanted.size + 1] == ' ')
            return bytes_skip(line, wanted.size + 2);
        text = bytes_skip(text, size + (end ? 1 : 0));
    }
    return BYTES_EMPTY;
}

/* The first two come through etcd's API, and the others from daemons up to 1.2.1. */
static const struct {
    const char *words;
    enum status_key key;
    enum status_problem problem;
} problems[] = {
    {"alarm:NOSPACE", STATUS_LAST_ERROR, STATUS_PROBLEM_NO_SPACE},
    {"the store is damaged", STATUS_LAST_ERROR, STATUS_PROBLEM_STORE_DAMAGED},
    {": not reachable", STATUS_SCRUB, STATUS_PROBLEM_SCRUB_STALLED},
    {": waiting for disk space", STATUS_SCRUB, STATUS_PROBLEM_SCRUB_STALLED},
};

void status_report_complete(struct status_report *report, struct bytes text)
{
    for (struct status_field *field = report->fields; field; field = field->next) {
        if (field->type == STATUS_FLAG || field->type == STATUS_NONE)
            field->text = arena_text(report->arena, status_find(text, field->name));
        for (size_t i = 0; i < ARRAY_COUNT(problems); i++)
            if (field->key == problems[i].key && strstr(field->text, problems[i].words))
                field->problem = problems[i].problem;
        const char *time = strpbrk(field->text, "0123456789");
        if (time && (field->key == STATUS_HISTORY || field->key == STATUS_LAST_BACKUP))
            field->number = (uint64_t)when_parse_name(bytes_of(time, strcspn(time, ","))).time;
    }
}
