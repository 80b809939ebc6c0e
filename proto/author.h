/* Who made a revision, and what it renamed.
 *
 *     a mount or the socket     sets struct author in its kv request: user and program
 *     the member                adds its own name, and puts both into the log entry
 *     apply                     adds the API user or credential and the renames, and stores all as
 *                               the version of KV_NOTE_KEY in the same revision: the note
 *
 * A request cannot set or omit the member's name. Only revisions that change users' keys, their
 * attributes, settings or pins get a note. Requests of anonymous etcd clients
 * get none. The encoding is described in mvcc/FORMAT.
 *
 * Any thread.
 */
#ifndef PROTO_AUTHOR_H
#define PROTO_AUTHOR_H

#include <sys/types.h>

#include "proto/kv.h"

#define AUTHOR_PROGRAM_SIZE 16  /* of a Linux task name, with its NUL */
#define AUTHOR_ENCODED_MAX 2048 /* in a log entry */

enum author_role {
    AUTHOR_PROGRAM,
    AUTHOR_SHELL,   /* also while it runs a script, whose name is then the program's */
    AUTHOR_OPENING, /* a shell that has only created or emptied the file, as in "cmd >file" */
    /* The revision only removes the mark "unfinished" (fs/open/mark.h) that the save in
     * author.continues has set. */
    AUTHOR_FINISHING,
};

/* Why a revision restores. These numbers are stored. */
enum author_restore {
    AUTHOR_NO_RESTORE, /* or the note is of release 2.0 or earlier */
    AUTHOR_ROLLBACK,   /* of a rollout, or of a "publish --rollback" that has stored no guard */
    AUTHOR_GUARDED_ROLLBACK, /* it ends the guard of a "publish --rollback" */
    AUTHOR_USER_RESTORE,     /* "concordfs restore" */
};

/* What the writing host claims. Zeroed memory claims nothing. */
struct author {
    bool has_uid, has_login_uid;
    uint32_t uid;
    uint32_t login_uid; /* the user who logged in, which su and sudo do not change */
    char program[AUTHOR_PROGRAM_SIZE];
    /* The id of the process on that host; 0: unknown. Ids are used again, so it tells processes
     * apart only within a short time. The start time would settle that, but reading it takes a lock
     * that the process may hold while it waits for the mount. */
    uint32_t process;
    enum author_role role;
    /* Its session (getsid(2)); 0: unknown. Ansible, sudo, su and sshd start a new session for each
     * command. So for those, this is the session of their caller, or of the ssh connection. */
    uint32_t session;
    /* The marked save that this revision continues or finishes (fs/open/mark.h), or 0. */
    kv_rev continues;
    struct bytes requester;      /* "user@host" whose abort the leader carries out; borrowed */
    enum author_restore restore; /* the member sets it; read it with rollout_restore_of */
};

struct note_rename {
    struct bytes from, to;
    bool is_exchange;
    bool is_link; /* from remains */
};

struct note {
    struct bytes host;
    struct author author;
    struct bytes api_user;
    struct bytes publisher; /* the name of a publishing credential (mvcc/history/publisher.h) */
    uint64_t publisher_id;
    struct note_rename *renames;
    size_t rename_count;
    unsigned action;      /* enum history_action; 0: an ordinary change */
    kv_rev source;        /* of a restore or pin: the revision that was copied */
    struct bytes pin;     /* the pin that was created, released or restored from */
    struct bytes message; /* the user's text */
};

/* Describes a process of this host, from /proc. pid may be a thread id. Whatever cannot be read is
 * left out. It takes no lock that a process can hold while it waits for a mount. */
struct author author_of_process(pid_t pid, uid_t uid);
/* Returns true if name, without a folder, is that of a known shell. */
bool author_is_shell(struct bytes name);

/* Appends the fields that note has. The concatenation of two encodings is an encoding. */
void note_encode(const struct note *note, struct buf *ret);
/* Returns false if from is malformed. Unknown fields are skipped. ret borrows from from, and its
 * renames live in arena. */
bool note_decode(struct bytes from, struct arena *arena, struct note *ret) MUST_USE;

#endif
