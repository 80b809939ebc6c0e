#include "cluster/audit/audit.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/platform/account.h"
#include "proto/base/wire.h"

#define WORD_FIELD 1
/* As it is shown. It keeps one long word from displacing the others. */
#define WORD_SIZE_MAX 700
#define CUT "..."

void audit_add(struct buf *command, struct bytes word)
{
    wire_put_bytes(command, WORD_FIELD, word);
}

void audit_add_text(struct buf *command, const char *word)
{
    audit_add(command, bytes_of_text(word));
}

static bool is_plain(struct bytes word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "%+,-./:=[]_";
    for (size_t i = 0; i < word.size; i++)
        if (!memchr(plain, word.data[i], sizeof plain - 1))
            return false;
    /* A final colon would look like the end of the user. */
    return word.size && word.size <= WORD_SIZE_MAX && word.data[word.size - 1] != ':';
}

static void append_word(struct buf *line, struct bytes word)
{
    char room[5];
    size_t end = line->size + WORD_SIZE_MAX;
    if (is_plain(word)) {
        buf_append(line, word);
        return;
    }
    buf_append_u8(line, '"');
    while (word.size && line->size < end) {
        if (word.data[0] == '"' || word.data[0] == '\\')
            buf_append_u8(line, '\\');
        buf_append(line, log_take_character(&word, room));
    }
    buf_append_format(line, "\"%s", word.size ? CUT : "");
}

static void append_account(struct buf *line, uint32_t uid)
{
    struct account_name name = account_name(uid);
    append_word(line, bytes_of_text(name.text));
}

static void append_process(struct buf *line, const struct author *process, const char *host)
{
    char machine[HOST_NAME_MAX + 1] = "";
    if (!host)
        (void)gethostname(machine, sizeof machine - 1);
    append_account(line, process->uid);
    buf_append_u8(line, '@');
    append_word(line, bytes_of_text(host ? host : machine));
    if (!process->has_login_uid || process->login_uid == process->uid)
        return;
    buf_append_format(line, " (login ");
    append_account(line, process->login_uid);
    buf_append_u8(line, ')');
}

static void append_client(struct buf *line, const struct audit_user *user)
{
    if (user->name.size)
        append_word(line, user->name);
    else
        buf_append_format(line, "(anonymous)"); /* a user of this name would be quoted */
    buf_append_u8(line, '@');
    append_word(line, bytes_of_text(user->address));
}

static void append_command(struct buf *line, struct bytes command)
{
    struct cursor cursor = cursor_of(command);
    struct wire_field field;
    while (wire_next(&cursor, &field)) {
        size_t size = line->size;
        buf_append_u8(line, ' ');
        append_word(line, wire_bytes(&cursor, &field));
        if (line->size + strlen(" " CUT) > AUDIT_LINE_MAX) {
            line->size = size;
            buf_append_format(line, " " CUT);
            return;
        }
    }
}

char *audit_format(const struct audit_log *log, const struct audit_user *user, struct bytes command)
{
    struct buf line = {0};
    buf_append_format(&line, "admin: ");
    if (user->process)
        append_process(&line, user->process, log->host);
    else
        append_client(&line, user);
    buf_append_u8(&line, ':');
    append_command(&line, command);
    CHECK(line.size <= AUDIT_LINE_MAX);
    char *text = bytes_to_text(buf_bytes(&line));
    buf_release(&line);
    return text;
}

void audit_finish(const struct audit_log *log, char *line, enum err_code code)
{
    bool is_refused =
        code != ERR_OK && (err_kind(code) == ERR_KIND_RESULT || err_kind(code) == ERR_KIND_RETRY);
    if (line && log->say && !is_refused)
        log->say(log->context, LOG_LEVEL_NOTICE, line);
    free(line);
}
