#include "proto/author.h"

#include <time.h>
#include <unistd.h>

#include "proto/base/proc.h"
#include "proto/base/units.h"
#include "proto/base/wire.h"

#define KNOWN_SESSIONS 16
#define NESTED_SESSIONS_MAX 8
#define OUTSIDE_SESSION INT32_MAX /* above every process id */

/* ---- processes ---- */

/* Reads a file of /proc into text. Returns its content; empty if it cannot be read. */
static struct bytes read_process_file(pid_t pid, const char *name, char *text, size_t size)
{
    (void)proc_read(pid, name, text, size);
    return bytes_of_text(text);
}

bool author_is_shell(struct bytes name)
{
    static const char *const shells[] = {"sh",    "bash", "dash", "ash", "zsh",  "ksh",
                                         "ksh93", "mksh", "fish", "csh", "tcsh", "yash"};
    for (size_t i = 0; i < ARRAY_COUNT(shells); i++)
        if (bytes_equal(name, bytes_of_text(shells[i])))
            return true;
    return false;
}

enum launcher {
    LAUNCHER_NONE,
    LAUNCHER_WRAPPER,    /* it runs commands for its own caller */
    LAUNCHER_CONNECTION, /* it runs those of one remote client */
};

static enum launcher launcher_of(pid_t pid)
{
    static const struct {
        const char *name;
        enum launcher kind;
    } launchers[] = {{"ansible", LAUNCHER_WRAPPER},     {"runuser", LAUNCHER_WRAPPER},
                     {"su", LAUNCHER_WRAPPER},          {"sudo", LAUNCHER_WRAPPER},
                     {"dropbear", LAUNCHER_CONNECTION}, {"sshd", LAUNCHER_CONNECTION}};
    char name[AUTHOR_PROGRAM_SIZE + 1];
    (void)proc_read(pid, "comm", name, sizeof name);
    name[strcspn(name, "-\n")] = '\0'; /* "ansible-playbook", "sshd-session" */
    /* Process 1 adopts the orphans of all sessions. */
    for (size_t i = 0; i < ARRAY_COUNT(launchers) && pid > 1; i++)
        if (strcmp(name, launchers[i].name) == 0)
            return launchers[i].kind;
    return LAUNCHER_NONE;
}

/* Returns -1 on failure. A session that began outside our PID namespace has no id here. */
static pid_t read_session(pid_t pid)
{
    pid_t id = getsid(pid);
    return id == 0 ? OUTSIDE_SESSION : id;
}

/* Returns the session that session counts as (author.session). A session's id is that of its first
 * process, so the parent of that process has started it. If that is a wrapper such as sudo, the
 * search continues with the wrapper's session. If it is an ssh server, its process id stands for
 * the connection. */
static pid_t find_outer_session(pid_t session)
{
    struct proc_status leader;
    for (int i = 0; i < NESTED_SESSIONS_MAX && proc_read_status(session, &leader) == PROC_YES;
         i++) {
        enum launcher launcher = launcher_of(leader.parent);
        if (launcher == LAUNCHER_CONNECTION)
            return leader.parent;
        pid_t outer = launcher == LAUNCHER_WRAPPER ? read_session(leader.parent) : -1;
        if (outer < 0)
            break;
        session = outer;
    }
    return session;
}

/* Reads /proc once a second for each session: an id is not used again so soon. */
static uint32_t session_of(pid_t pid)
{
    static _Thread_local struct known_session {
        pid_t id, outer;
        time_t second;
    } known[KNOWN_SESSIONS];
    pid_t id = read_session(pid);
    if (id < 0)
        return 0;
    struct known_session *session = &known[id % KNOWN_SESSIONS];
    time_t second = time(NULL);
    if (session->id != id || session->second != second)
        *session = (struct known_session){id, find_outer_session(id), second};
    return (uint32_t)session->outer;
}

struct author author_of_process(pid_t pid, uid_t uid)
{
    struct author author = {.has_uid = true, .uid = uid};
    char text[sizeof author.program + 1];
    uint64_t login_uid;
    if (pid <= 0)
        return author;
    struct bytes line = read_process_file(pid, "comm", text, sizeof text);
    if (line.size)
        memcpy(author.program, line.data, line.size - 1); /* without the newline */
    author.process = (uint32_t)pid;
    author.session = session_of(pid);
    author.role = author_is_shell(bytes_of_text(author.program)) ? AUTHOR_SHELL : AUTHOR_PROGRAM;
    line = read_process_file(pid, "loginuid", text, sizeof text);
    /* The kernel shows UINT32_MAX if nobody has logged in. */
    if (units_count(line, &login_uid) && login_uid < UINT32_MAX) {
        author.has_login_uid = true;
        author.login_uid = (uint32_t)login_uid;
    }
    return author;
}

/* ---- notes ---- */

/* The field numbers of a note, which are stored (mvcc/FORMAT). */
enum { HOST = 1, UID, LOGIN_UID, PROGRAM, API_USER, RENAME, ACTION, SOURCE, PIN, MESSAGE };
enum { PUBLISHER = 14, PUBLISHER_ID };
enum { PROCESS = 20, ROLE, SESSION, CONTINUES }; /* 24 was a flag of release 2.0 */
enum { REQUESTER = 25, RESTORE };
enum { RENAME_FROM = 1, RENAME_TO, RENAME_IS_EXCHANGE, RENAME_IS_LINK };

static void rename_encode(const struct note_rename *rename, struct buf *ret)
{
    wire_put_head(ret, RENAME,
                  wire_some_bytes_size(RENAME_FROM, rename->from.size) +
                      wire_some_bytes_size(RENAME_TO, rename->to.size) +
                      wire_some_u64_size(RENAME_IS_EXCHANGE, rename->is_exchange) +
                      wire_some_u64_size(RENAME_IS_LINK, rename->is_link));
    wire_put_some_bytes(ret, RENAME_FROM, rename->from);
    wire_put_some_bytes(ret, RENAME_TO, rename->to);
    wire_put_some_u64(ret, RENAME_IS_EXCHANGE, rename->is_exchange);
    wire_put_some_u64(ret, RENAME_IS_LINK, rename->is_link);
}

void note_encode(const struct note *note, struct buf *ret)
{
    const struct author *author = &note->author;
    wire_put_some_bytes(ret, HOST, note->host);
    if (author->has_uid)
        wire_put_u64(ret, UID, author->uid);
    if (author->has_login_uid)
        wire_put_u64(ret, LOGIN_UID, author->login_uid);
    wire_put_some_bytes(ret, PROGRAM, bytes_of_text(author->program));
    wire_put_some_u64(ret, PROCESS, author->process);
    wire_put_some_u64(ret, ROLE, author->role);
    wire_put_some_u64(ret, SESSION, author->session);
    wire_put_some_u64(ret, CONTINUES, (uint64_t)author->continues);
    wire_put_some_bytes(ret, REQUESTER, author->requester);
    wire_put_some_u64(ret, RESTORE, author->restore);
    wire_put_some_bytes(ret, API_USER, note->api_user);
    for (size_t i = 0; i < note->rename_count; i++)
        rename_encode(&note->renames[i], ret);
    wire_put_some_u64(ret, ACTION, note->action);
    wire_put_some_u64(ret, SOURCE, (uint64_t)note->source);
    wire_put_some_bytes(ret, PIN, note->pin);
    wire_put_some_bytes(ret, MESSAGE, note->message);
    wire_put_some_bytes(ret, PUBLISHER, note->publisher);
    wire_put_some_u64(ret, PUBLISHER_ID, note->publisher_id);
}

static struct note_rename rename_decode(struct bytes from)
{
    return (struct note_rename){.from = wire_find_bytes(from, RENAME_FROM),
                                .to = wire_find_bytes(from, RENAME_TO),
                                .is_exchange = wire_find_u64(from, RENAME_IS_EXCHANGE) != 0,
                                .is_link = wire_find_u64(from, RENAME_IS_LINK) != 0};
}

static void field_decode(struct cursor *cursor, const struct wire_field *field, struct note *ret)
{
    struct author *author = &ret->author;
    switch (field->number) {
    case HOST:
        ret->host = wire_bytes(cursor, field);
        break;
    case UID:
        author->has_uid = true;
        author->uid = wire_below(cursor, field, UINT32_MAX);
        break;
    case LOGIN_UID:
        author->has_login_uid = true;
        author->login_uid = wire_below(cursor, field, UINT32_MAX);
        break;
    case PROGRAM: {
        struct bytes name = wire_bytes(cursor, field);
        memset(author->program, 0, sizeof author->program);
        if (name.size >= sizeof author->program)
            cursor->failed = true;
        else if (name.size)
            memcpy(author->program, name.data, name.size);
        break;
    }
    case PROCESS:
        author->process = wire_below(cursor, field, UINT32_MAX);
        break;
    case ROLE:
        author->role = wire_below(cursor, field, INT32_MAX);
        break;
    case SESSION:
        author->session = wire_below(cursor, field, UINT32_MAX);
        break;
    case CONTINUES:
        author->continues = wire_i64(cursor, field);
        break;
    case REQUESTER:
        author->requester = wire_bytes(cursor, field);
        break;
    case RESTORE:
        author->restore = (enum author_restore)(wire_u64(cursor, field) & UINT8_MAX);
        break;
    case API_USER:
        ret->api_user = wire_bytes(cursor, field);
        break;
    case PUBLISHER:
        ret->publisher = wire_bytes(cursor, field);
        break;
    case PUBLISHER_ID:
        ret->publisher_id = wire_u64(cursor, field);
        break;
    case RENAME:
        if (wire_is(cursor, field, WIRE_BYTES))
            ret->renames[ret->rename_count++] = rename_decode(field->bytes);
        break;
    case ACTION:
        ret->action = wire_below(cursor, field, UINT32_MAX);
        break;
    case SOURCE:
        ret->source = wire_i64(cursor, field);
        break;
    case PIN:
        ret->pin = wire_bytes(cursor, field);
        break;
    case MESSAGE:
        ret->message = wire_bytes(cursor, field);
        break;
    default:
        break;
    }
}

bool note_decode(struct bytes from, struct arena *arena, struct note *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct note){.renames =
                             ARENA_NEW_ARRAY(arena, struct note_rename, wire_count(from, RENAME))};
    while (wire_next(&cursor, &field))
        field_decode(&cursor, &field, ret);
    return !cursor.failed;
}
