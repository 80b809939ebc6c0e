/* DATA/options and DATA/joining. After a title, each has one line "WORD VALUE" for every field of
 * its table that is set; a flag has only the word. Unknown words are skipped. See start.h. */
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/platform/textfile.h"
#include "cluster/start/start.h"
#include "proto/base/check.h"

enum format { TEXT, FLAG, DECIMAL, HEXADECIMAL, OPEN_CLIENTS, TICKET };

struct line {
    const char *word;
    enum format format;
    size_t offset, size; /* of the field in struct start */
};

#define FIELD(field) (((struct start *)0)->field)
#define AT(field) offsetof(struct start, field), sizeof FIELD(field)
#define FORMAT_OF(field)                                                                           \
    _Generic(FIELD(field), char * : TEXT, bool : FLAG, uint64_t : DECIMAL, enum open_clients : OPEN_CLIENTS)
#define LINE(field, name, mount_name, kind, users, line, ...)                                      \
    [line] = {name, FORMAT_OF(field), AT(field)},

/* Each position is used exactly once. */
static const struct line option_lines[] = {
    [15] = {"peer-cert-link", TEXT, AT(peer_certificate_link)},
    [16] = {"peer-key-link", TEXT, AT(peer_key_link)},
    [17] = {"peer-ca-link", TEXT, AT(peer_authority_link)},
    [21] = {"first-cluster", DECIMAL, AT(first_cluster_id)},
    START_OPTIONS(LINE, START_SKIP)};

static const struct line joining_lines[] = {
    {"at", TEXT, AT(joining.at)},
    {"name", TEXT, AT(name)},
    {"member", HEXADECIMAL, AT(joining.id)},
    {"generation", HEXADECIMAL, AT(joining.generation)},
    {"named-after-host", FLAG, AT(is_named_after_host)},
    {"open-guess", FLAG, AT(has_open_guess)},
    {"invitation", TICKET, AT(joining.ticket)},
};

struct file {
    const char *name;
    const struct line *lines;
    size_t count;
};

static const struct file options = {"options", option_lines, ARRAY_COUNT(option_lines)};
static const struct file joining = {"joining", joining_lines, ARRAY_COUNT(joining_lines)};

static void parse_line(struct start *start, const struct line *line, const char *value)
{
    void *field = (char *)start + line->offset;
    if (line->format == TEXT && strlen(value) < line->size)
        memcpy(field, value, strlen(value) + 1);
    else if (line->format == FLAG)
        *(bool *)field = true;
    else if (line->format == DECIMAL || line->format == HEXADECIMAL)
        *(uint64_t *)field = strtoull(value, NULL, line->format == DECIMAL ? 10 : 16);
    else if (line->format == OPEN_CLIENTS)
        start->open_clients = strcmp(value, "yes") == 0 ? OPEN_CLIENTS_YES : OPEN_CLIENTS_NO;
    else if (line->format == TICKET && ticket_parse(bytes_of_text(value), field, NULL) != ERR_OK)
        *(struct ticket *)field = (struct ticket){0};
}

static void format_line(const struct start *start, const struct line *line, struct buf *to)
{
    const void *field = (const char *)start + line->offset;
    CHECK(line->word);
    CHECK(line->format != OPEN_CLIENTS || field == &start->open_clients);
    if (line->format == TEXT && *(const char *)field)
        buf_append_format(to, "%s %s\n", line->word, (const char *)field);
    if (line->format == FLAG && *(const bool *)field)
        buf_append_format(to, "%s\n", line->word);
    if (line->format == DECIMAL && *(const uint64_t *)field)
        buf_append_format(to, "%s %" PRIu64 "\n", line->word, *(const uint64_t *)field);
    if (line->format == HEXADECIMAL)
        buf_append_format(to, "%s %016" PRIx64 "\n", line->word, *(const uint64_t *)field);
    if (line->format == OPEN_CLIENTS && start->open_clients == OPEN_CLIENTS_YES)
        buf_append_format(to, "%s yes\n", line->word);
    /* Only such a port needs the line, to distinguish it from one of a release up to 1.2. */
    if (line->format == OPEN_CLIENTS && start->open_clients == OPEN_CLIENTS_NO &&
        start_has_uncertified_port(start))
        buf_append_format(to, "%s no\n", line->word);
    if (line->format == TICKET && start->joining.ticket.count) {
        buf_append_format(to, "%s ", line->word);
        ticket_format(field, to);
        buf_append_u8(to, '\n');
    }
}

static enum err_code read_file(struct start *start, const struct datadir *folder,
                               const struct file *file, bool *ret_found, struct err *err)
{
    struct buf text = {0};
    enum err_code code = textfile_read(folder->disk, file->name, &text, err);
    buf_append_u8(&text, 0);
    *ret_found = code == ERR_OK;
    for (char *rest = (char *)text.data; *ret_found && rest;) {
        char *value = strsep(&rest, "\n"), *word = strsep(&value, " ");
        for (size_t i = 0; i < file->count; i++)
            if (strcmp(file->lines[i].word, word) == 0)
                parse_line(start, &file->lines[i], value ? value : "");
    }
    buf_release(&text);
    if (code == ERR_CORRUPT) {
        char *path = datadir_path(folder, file->name);
        err_set(err, code, "\"%s\" is damaged: remove it, and give the member's options again",
                path);
        free(path);
    }
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* An unchanged file is not written, because the disk may be full. Its name may not be durable yet. */
static enum err_code write_file(const struct start *start, const struct datadir *folder,
                                const struct file *file, struct err *err)
{
    struct buf text = {0}, stored = {0};
    buf_append_format(&text, "concordfs %s\n", file->name);
    for (size_t i = 0; i < file->count; i++)
        format_line(start, &file->lines[i], &text);
    bool is_same = textfile_read(folder->disk, file->name, &stored, NULL) == ERR_OK &&
                   bytes_equal(buf_bytes(&stored), buf_bytes(&text));
    enum err_code code = is_same ? disk_sync_folder(folder->disk, "", err)
                                 : textfile_write(folder->disk, file->name, buf_bytes(&text), err);
    buf_release(&stored);
    buf_release(&text);
    return code;
}

enum err_code start_read_options(struct start *start, const struct datadir *folder, struct err *err)
{
    start->open_clients = OPEN_CLIENTS_AS_BEFORE;
    enum err_code code = read_file(start, folder, &options, &start->has_options, err);
    if (start->open_clients == OPEN_CLIENTS_AS_BEFORE && !start_has_uncertified_port(start))
        start->open_clients = OPEN_CLIENTS_NO;
    return code;
}

enum err_code start_read_joining(struct start *start, const struct datadir *folder, bool *ret_found,
                                 struct err *err)
{
    return read_file(start, folder, &joining, ret_found, err);
}

enum err_code start_keep(const struct start *start, const struct datadir *folder, struct err *err)
{
    enum err_code code = write_file(start, folder, &options, err);
    return code == ERR_OK && start->kind == START_JOIN ? write_file(start, folder, &joining, err)
                                                       : code;
}

enum err_code start_joined(const struct datadir *folder, struct err *err)
{
    return textfile_remove(folder->disk, joining.name, err);
}
