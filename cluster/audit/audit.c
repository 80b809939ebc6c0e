#include "cluster/audit/audit.h"

#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/auth.h"
#include "proto/base/mount_table.h"
#include "proto/base/units.h"
#include "proto/base/wire.h"

/* ---- names of accounts ---- */

/* The names of local users, for a daemon's loop.
 *
 * Never: getpwuid(3), which may wait for a directory server, or open a file on the mount that the
 * loop itself serves. So only the users of /etc/passwd have names here. Any thread.
 */

struct account_name {
    char text[64];
};

#define PASSWD "/etc/passwd"

/* Returns NULL if the file may be on a concordfs mount, as the target of a link may. */
static FILE *open_passwd(void)
{
    struct mount_table table;
    (void)mount_table_read(&table);
    const struct mount_entry *mount = mount_table_find(&table, PASSWD);
    int fd = mount && mount->prefix ? -1 : open(PASSWD, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    mount_table_release(&table);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    if (fd >= 0 && !file)
        close(fd);
    return file;
}

/* Returns true if line, "NAME:PASSWORD:UID:...", is that of uid. line is then cut to NAME. */
static bool take_name(char *line, uint32_t uid)
{
    uint64_t found;
    (void)strsep(&line, ":");
    (void)strsep(&line, ":");
    const char *number = strsep(&line, ":");
    return number && units_count(bytes_of_text(number), &found) && found == uid;
}

/* Returns the name of a user, or else its id in decimal. */
static struct account_name account_name(uint32_t uid)
{
    struct account_name name;
    char *line = NULL;
    size_t size = 0;
    bool is_found = false;
    FILE *file = open_passwd();
    while (file && !is_found && getline(&line, &size, file) > 0)
        is_found = take_name(line, uid);
    if (is_found)
        (void)snprintf(name.text, sizeof name.text, "%s", line);
    else
        (void)snprintf(name.text, sizeof name.text, "%" PRIu32, uid);
    free(line);
    if (file)
        (void)fclose(file);
    return name;
}

/* ---- the line ---- */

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

/* ---- requests as commands ---- */

#define NUMBER_SIZE 24

static void add_command(struct buf *ret, const char *command, const char *action)
{
    audit_add_text(ret, command);
    audit_add_text(ret, action);
}

static void add_unless_empty(struct buf *ret, struct bytes word)
{
    if (word.size)
        audit_add(ret, word);
}

static void add_id(struct buf *ret, uint64_t id)
{
    char text[NUMBER_SIZE];
    (void)snprintf(text, sizeof text, "%016" PRIx64, id);
    audit_add_text(ret, text);
}

static void describe_auth(const struct auth_change *change, struct buf *ret)
{
    static const char *const commands[][2] = {
        [AUTH_ENABLE] = {"auth", "enable"},
        [AUTH_DISABLE] = {"auth", "disable"},
        [AUTH_USER_ADD] = {"user", "add"},
        [AUTH_USER_DELETE] = {"user", "delete"},
        [AUTH_USER_PASSWORD] = {"user", "passwd"},
        [AUTH_USER_GRANT] = {"user", "grant-role"},
        [AUTH_USER_REVOKE] = {"user", "revoke-role"},
        [AUTH_ROLE_ADD] = {"role", "add"},
        [AUTH_ROLE_DELETE] = {"role", "delete"},
        [AUTH_ROLE_GRANT] = {"role", "grant-permission"},
        [AUTH_ROLE_REVOKE] = {"role", "revoke-permission"},
        [AUTH_TOKEN] = {NULL}, /* a login */
    };
    static_assert(ARRAY_COUNT(commands) == AUTH_ACTION_END, "each action needs a row");
    const struct auth_permission *permission = &change->permission;
    if (!commands[change->action][0])
        return;
    add_command(ret, commands[change->action][0], commands[change->action][1]);
    add_unless_empty(ret, change->user);
    add_unless_empty(ret, change->role);
    if (permission->rights)
        audit_add_text(ret, permission->rights == AUTH_READ    ? "read"
                            : permission->rights == AUTH_WRITE ? "write"
                                                               : "readwrite");
    if (permission->key.size || permission->range_end.size)
        audit_add(ret, permission->key);
    add_unless_empty(ret, permission->range_end);
}

/* value is the new one, or the end of a deleted range. */
static void describe_setting(const char *action, struct bytes key, struct bytes value,
                             struct buf *ret)
{
    struct bytes prefix = BYTES_LITERAL(KV_CONFIG_PREFIX);
    if (!bytes_starts_with(key, prefix))
        return;
    add_command(ret, "config", action);
    audit_add(ret, bytes_skip(key, prefix.size));
    add_unless_empty(ret, value);
}

/* Covers both branches, because the description must not depend on the outcome. */
static void describe_txn(const struct kv_txn *txn, struct buf *ret)
{
    for (size_t i = 0; i < txn->success_count + txn->failure_count; i++) {
        const struct kv_op *op =
            i < txn->success_count ? &txn->success[i] : &txn->failure[i - txn->success_count];
        if (op->kind == KV_OP_PUT)
            describe_setting("set", op->put.key, op->put.value, ret);
        else if (op->kind == KV_OP_DELETE)
            describe_setting("unset", op->del.key, op->del.range_end, ret);
        else if (op->kind == KV_OP_TXN)
            describe_txn(&op->txn, ret);
    }
}

static void describe_compaction(const struct kv_compact *compact, struct buf *ret)
{
    char revision[NUMBER_SIZE];
    (void)snprintf(revision, sizeof revision, "%" PRId64, compact->revision);
    add_command(ret, "compact", revision);
    if (compact->scrub)
        audit_add_text(ret, "--scrub");
}

void audit_describe_request(const struct kv_request *request, struct buf *ret)
{
    if (request->kind == KV_AUTH) {
        describe_auth(&request->auth, ret);
    } else if (request->kind == KV_TXN && request->privileged) { /* others cannot write settings */
        describe_txn(&request->txn, ret);
    } else if (request->kind == KV_COMPACT) {
        describe_compaction(&request->compact, ret);
    } else if (request->kind == KV_ALARM) {
        add_command(ret, "alarm", request->alarm.is_raised ? "raise" : "disarm");
        audit_add_text(ret, kv_alarm_name(request->alarm.kind));
        add_id(ret, request->alarm.member_id);
    }
}

void audit_describe_ask(const struct node_ask *ask, const struct membership *membership,
                        struct buf *ret)
{
    static const char *const actions[] = {[NODE_ASK_ADD] = "add",
                                          [NODE_ASK_REMOVE] = "remove",
                                          [NODE_ASK_PROMOTE] = "promote",
                                          [NODE_ASK_UPDATE] = "update",
                                          [NODE_ASK_TRANSFER] = "transfer"};
    CHECK(ask->kind < ARRAY_COUNT(actions));
    const struct membership_member *member =
        ask->kind == NODE_ASK_ADD ? &ask->member : membership_find(membership, ask->member.id);
    add_command(ret, "member", actions[ask->kind]);
    if (member)
        audit_add_text(ret, member->name);
    else
        add_id(ret, ask->member.id);
    add_unless_empty(ret, bytes_of_text(ask->member.address));
}
