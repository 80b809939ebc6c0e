/* Declarations shared by all types of fleet client (client.c): access to the mount, history
 * recording, and reading and writing the lines of test files. */
#ifndef TESTS_FLEET_CLIENT_H
#define TESTS_FLEET_CLIENT_H

#include <sys/stat.h>

#include "proto/base/rand.h"
#include "tests/linearizability/history.h"

/* After each epoch, clients use other names, so that each group of names has a short history. */
#define EPOCH_NS INT64_C(8000000000)
#define PATH_SIZE 256
#define ID_SIZE 64
#define GUEST 65534 /* user and group */

struct client {
    const char *name, *mount, *folder;
    int root, history; /* root: -1 while the mount is dead */
    struct rand rand;
    unsigned lines;
    bool lists_all;
    struct buf content;
};

/* Opens the root of the mount. Returns -1 if the mount is dead or missing. */
int open_mount(const char *mount);
int64_t now_ns(void);
void sleep_us(uint64_t us);

/* ---- the history ---- */

/* Each writes one line of the history: "name ? time what", or "name ! time outcome". */
void write_question(struct client *client, const char *name, int64_t time, const char *what);
void write_answer(struct client *client, const char *name, const char *outcome);
/* The same with the client's own name and the current time. more may be NULL. */
void ask_about(struct client *client, const char *kind, const char *path, const char *more);
void ask(struct client *client, const char *what);
void answer(struct client *client, const char *outcome);
/* Records a failure; outcome is "none" or "unknown". If the mount is dead, its root is closed. */
void answer_errno(struct client *client, const char *outcome, int error);
/* The answer to a read. */
void answer_content(struct client *client);

/* ---- files ---- */

/* An ID for one more line; until the next call. */
const char *next_id(struct client *client);
bool write_line(int file, const char *id);
size_t make_line(const char *id, char *ret); /* at most LINE_SIZE bytes */
#define LINE_SIZE 4096
/* Reads the whole file into ret. */
bool read_whole(int file, struct buf *ret);

/* ---- client_files.c ---- */

/* The epoch's folders and names that clients of the kind "hold" use. */
void make_folders(struct client *client, unsigned epochs);
/* Does one more thing with names, or with one of the files that it holds open. */
void hold_step(struct client *client);
/* Which file has that name, and what it holds. */
void read_name(struct client *client, const char *path);

#define GROUPS 2 /* of names, in an epoch; in group 0 files are only appended to */
/* One of this epoch's names. */
void draw_path(struct client *client, unsigned group, char *ret);
/* Opens path, and tells which file it is; -1: it cannot be opened. */
int open_name(struct client *client, const char *path, int flags, struct stat *ret);

/* ---- client_slots.c ---- */

/* Returns true if this client keeps the file open in one of its slots. */
bool is_held(ino_t ino);
/* Holds a file that was just made. False: there is no room. */
bool hold_made(struct client *client, int file, ino_t ino);
/* Goes on with one of the files that are held, or opens another one. */
void slots_step(struct client *client);
/* Writes what is left to write, and closes them. */
void hold_end(struct client *client);

/* ---- client_guest.c ---- */

/* Forks the process of the guest. Call it before any file of the mount is opened. */
void guest_begin(const struct client *client);
/* What a user without privileges may open, and may make. */
void guest_look(struct client *client, const char *path);
void guest_make(struct client *client, const char *path);

/* ---- client_locks.c ---- */

/* Locks and unlocks the open file of that inode number. */
void lock_briefly(struct client *client, int file, uint64_t ino);
/* Locks one of the host's two files, reads it, adds a line, and unlocks it. */
void lock_step(struct client *client);
/* Reads them whole. */
void lock_end(struct client *client);
/* Reads the host's conflicts. */
void read_conflicts(struct client *client);

#endif
