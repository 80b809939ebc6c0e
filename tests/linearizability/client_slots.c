/* Files that a client of kind "hold" keeps open for seconds, each in a *slot*: open, wait, write,
 * wait, and fsync or close.
 *
 * Each slot appears in the history as a client of its own, because its write stays unanswered while
 * the client makes other requests. Programs on this host see unsaved content, and a process with
 * unsaved data sees its own attributes. So the content and mode of a file are not recorded while a
 * slot holds it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "tests/helpers/chance.h"
#include "tests/linearizability/client.h"

#define SLOTS 3

enum way { WAY_APPEND, WAY_EXTEND, WAY_SAVE, WAY_OVER, WAY_COUNT };

static const struct {
    const char *kind; /* in the history */
    int flags;
} ways[WAY_COUNT] = {
    [WAY_APPEND] = {"append", O_APPEND},
    [WAY_EXTEND] = {"append", 0}, /* by a write at the end */
    [WAY_SAVE] = {"save", O_TRUNC},
    [WAY_OVER] = {"save", 0}, /* by a write over what is there */
};

static struct slot {
    bool is_open, is_written;
    int file;
    enum way way;
    ino_t ino;
    int64_t due_ns;
    char name[ID_SIZE];
} slots[SLOTS];

bool is_held(ino_t ino)
{
    for (int i = 0; i < SLOTS; i++)
        if (slots[i].is_open && slots[i].ino == ino)
            return true;
    return false;
}

static void draw_due(struct client *client, struct slot *slot)
{
    uint64_t most_ms = rand_chance(&client->rand, 1, 8) ? 9000 : 1500;
    slot->due_ns = now_ns() + (int64_t)rand_below(&client->rand, most_ms) * 1000000;
}

static void hold(struct client *client, struct slot *slot, int file, enum way way, ino_t ino)
{
    slot->is_open = true;
    slot->is_written = false;
    slot->file = file;
    slot->way = way;
    slot->ino = ino;
    snprintf(slot->name, sizeof slot->name, "%s.%d", client->name, (int)(slot - slots));
    draw_due(client, slot);
}

static bool may_hold(const struct client *client, const char *path)
{
    struct stat stat;
    return fstatat(client->root, path, &stat, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(stat.st_mode) &&
           !is_held(stat.st_ino);
}

/* Closes a file that turns out to be in another slot, because it was renamed to this name just
 * before the open. An open with O_TRUNC has emptied it already, so it gets a line, which is
 * recorded as a save. */
static void close_held(struct client *client, int64_t asked, int file, enum way way, ino_t ino)
{
    const char *id = next_id(client);
    char *what = mem_xformat("save #%llu %s", (unsigned long long)ino, id);
    int error = 0;
    if (way == WAY_SAVE) {
        write_question(client, client->name, asked, what);
        error = write_line(file, id) ? 0 : errno;
    }
    error = close(file) == 0 ? error : errno;
    if (way == WAY_SAVE && error)
        answer_errno(client, "unknown", error);
    else if (way == WAY_SAVE)
        answer(client, "ok");
    free(what);
}

/* Two handles of one program on one file would answer each other's fstat: a file is in one slot. */
static void slot_open(struct client *client, struct slot *slot)
{
    char path[PATH_SIZE];
    struct stat stat;
    unsigned group = (unsigned)rand_below(&client->rand, GROUPS);
    /* Group 0 is only appended to, so it gets one of the ways before WAY_SAVE. */
    enum way way = (enum way)rand_below(&client->rand, group ? WAY_COUNT : WAY_SAVE);
    draw_path(client, group, path);
    int64_t asked = now_ns();
    int file =
        may_hold(client, path) ? open_name(client, path, O_RDWR | ways[way].flags, &stat) : -1;
    if (file >= 0 && is_held(stat.st_ino))
        close_held(client, asked, file, way, stat.st_ino);
    else if (file >= 0)
        hold(client, slot, file, way, stat.st_ino);
}

static bool put_line(const struct slot *slot, const char *id)
{
    char line[LINE_SIZE];
    struct stat stat;
    size_t size = make_line(id, line);
    if (slot->way == WAY_APPEND || slot->way == WAY_SAVE)
        return write(slot->file, line, size) == (ssize_t)size;
    if (slot->way == WAY_EXTEND)
        return fstat(slot->file, &stat) == 0 &&
               pwrite(slot->file, line, size, stat.st_size) == (ssize_t)size;
    /* The write comes last: it may be refused, and its conflict must then be exactly the line. */
    return ftruncate(slot->file, (off_t)size) == 0 &&
           pwrite(slot->file, line, size, 0) == (ssize_t)size;
}

/* Records the outcome of the slot's write (history.h). ESTALE is a valid refusal only for a change
 * in place, after another host has changed the file. Otherwise it is recorded as a definite
 * response, like ENOENT, which the checker must explain. Any other error leaves the outcome
 * unknown. */
static void slot_answer(struct client *client, struct slot *slot, int error)
{
    bool is_in_place = slot->way == WAY_EXTEND || slot->way == WAY_OVER;
    const char *name = strerrorname_np(error), *outcome = "unknown:";
    if (error == ESTALE)
        outcome = is_in_place ? "none:" : "";
    else if (error == ENOENT)
        outcome = "";
    char *text = error ? mem_xformat("%s%s", outcome, name ? name : "?") : mem_xstrdup("ok");
    write_answer(client, slot->name, text);
    free(text);
    slot->is_written = false;
}

static void slot_close(struct client *client, struct slot *slot)
{
    int error = close(slot->file) == 0 ? 0 : errno;
    if (slot->is_written)
        slot_answer(client, slot, error);
    slot->is_open = false;
}

static void slot_write(struct client *client, struct slot *slot)
{
    /* WAY_SAVE takes no lock: its open has emptied the file, and an unlock would save that. */
    if (slot->way != WAY_SAVE && rand_chance(&client->rand, 1, 4))
        lock_briefly(client, slot->file, slot->ino);
    const char *id = next_id(client);
    char *what =
        mem_xformat("%s #%llu %s", ways[slot->way].kind, (unsigned long long)slot->ino, id);
    write_question(client, slot->name, now_ns(), what);
    free(what);
    slot->is_written = true;
    if (!put_line(slot, id)) {
        int error = errno;
        close(slot->file);
        slot_answer(client, slot, error);
        slot->is_open = false;
    }
    draw_due(client, slot);
}

/* After fsync the next line may follow. */
static void slot_sync(struct client *client, struct slot *slot)
{
    int error = fsync(slot->file) == 0 ? 0 : errno;
    slot_answer(client, slot, error);
    draw_due(client, slot);
    if (error || slot->way != WAY_APPEND)
        slot_close(client, slot);
}

static void slot_step(struct client *client, struct slot *slot)
{
    if (!slot->is_open)
        slot_open(client, slot);
    else if (now_ns() < slot->due_ns)
        return;
    else if (!slot->is_written)
        slot_write(client, slot);
    else if (rand_chance(&client->rand, 1, 3))
        slot_sync(client, slot);
    else
        slot_close(client, slot);
}

void slots_step(struct client *client)
{
    slot_step(client, &slots[rand_below(&client->rand, SLOTS)]);
}

bool hold_made(struct client *client, int file, ino_t ino)
{
    for (int i = 0; i < SLOTS; i++)
        if (!slots[i].is_open) {
            hold(client, &slots[i], file, WAY_EXTEND, ino);
            return true;
        }
    return false;
}

void hold_end(struct client *client)
{
    for (int i = 0; i < SLOTS; i++) {
        if (slots[i].is_open && !slots[i].is_written)
            slot_write(client, &slots[i]);
        if (slots[i].is_open)
            slot_close(client, &slots[i]);
    }
}
