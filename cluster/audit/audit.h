/* The line that an administrative command leaves in the log of a daemon:
 *
 *     admin: root@a (login alice): host invite ci --prefix /app/ --publish
 *     admin: bob@10.0.0.7:41234: role add "two words"
 *
 * Invariants
 *   - It is one line, of at most AUDIT_LINE_MAX bytes. "..." follows whatever was cut.
 *   - A name or word is in double quotes unless all its characters are plain. Inside them, quotes
 *     and backslashes are escaped with a backslash, and control characters as "\xHH".
 *
 * Any thread.
 */
#ifndef CLUSTER_AUDIT_H
#define CLUSTER_AUDIT_H

#include "cluster/member/node.h"
#include "proto/author.h"
#include "proto/base/log.h"

/* With its time, the line fits into one write (log.c). */
#define AUDIT_LINE_MAX 4000

struct audit_log {
    /* NULL: nothing is logged */
    void (*say)(void *context, enum log_level level, const char *line);
    void *context;
    const char *host; /* the member's name, borrowed; NULL: that of this machine */
};

/* Either a process of this host or a client on the network. */
struct audit_user {
    const struct author *process; /* NULL: the others count */
    struct bytes name;            /* empty: it is anonymous */
    const char *address;
};

/* Appends a word to a command, which is an encoded SocketCommand (schema/kv.proto). */
void audit_add(struct buf *command, struct bytes word);
void audit_add_text(struct buf *command, const char *word);

/* Returns the line, which the caller frees. command may have any content. */
char *audit_format(const struct audit_log *log, const struct audit_user *user,
                   struct bytes command);
/* Logs line, unless code says that its request had no effect, and frees it. line may be NULL. */
void audit_finish(const struct audit_log *log, char *line, enum err_code code);

/* ---- requests as commands ---- */

/* Describes a request as the command that would send it (audit.h). The description has no password,
 * hash or token, and no value but that of a setting. Pure. */

/* Appends nothing unless request changes users, roles, alarms or settings, or compacts. */
void audit_describe_request(const struct kv_request *request, struct buf *ret);
/* ask is one that etcd's API can express. */
void audit_describe_ask(const struct node_ask *ask, const struct membership *membership,
                        struct buf *ret);

#endif
