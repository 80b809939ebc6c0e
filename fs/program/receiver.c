#include "fs/program/receiver.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/hook/file_io.h"

#define APPLIED RECEIVER_FOLDER "/applied"

/* ---- callbacks of the mirror and the gate ---- */

static void wake(void *context)
{
    event_loop_want_turn(((struct receiver *)context)->events);
}

static void say(void *context, enum log_level level, const char *line)
{
    daemon_say(((struct receiver *)context)->daemon, level, line);
}

static void on_adopted(void *context)
{
    gate_adopt(((struct receiver *)context)->gate);
}

static struct bytes get_prefix(void *context)
{
    return bytes_of_text(((struct receiver *)context)->options->fs.prefix);
}

static void begin_check(void *context, kv_rev revision)
{
    struct receiver *receiver = context;
    struct gate_state state;
    gate_state_get(receiver->gate, &state);
    receiver->check(receiver->context, revision, !state.is_checking);
}

/* ---- the last applied files ---- */

static int open_applied(const struct receiver *receiver, int flags)
{
    return file_io_open(receiver->folder->anchor->route, APPLIED, flags);
}

static void load_applied(struct receiver *receiver)
{
    uint8_t stored[sizeof receiver->unapplied];
    int fd = open_applied(receiver, O_RDONLY);
    if (fd < 0)
        return;
    if (read(fd, stored, sizeof stored) == sizeof stored)
        receiver->unapplied = get_le64(stored);
    close(fd);
}

static void save_applied(struct receiver *receiver)
{
    struct gate_state state;
    uint8_t stored[sizeof receiver->unapplied];
    gate_state_get(receiver->gate, &state);
    if (state.unapplied == receiver->unapplied)
        return;
    receiver->unapplied = state.unapplied;
    put_le64(stored, state.unapplied);
    int fd = open_applied(receiver, O_WRONLY | O_CREAT);
    if (fd < 0)
        return;
    (void)!write(fd, stored, sizeof stored);
    close(fd);
}

/* ---- turns ---- */

int64_t receiver_turn_mirror(struct receiver *receiver)
{
    struct mirror_state state;
    mirror_state_get(receiver->mirror, &state);
    if (!state.has_copy && !state.is_seeding)
        (void)mkdir(receiver->path, S_IRWXU); /* the seed reports a full disk */
    return mirror_turn(receiver->mirror);
}

int64_t receiver_turn_gate(struct receiver *receiver, bool may_check)
{
    int64_t due_ns = gate_turn(receiver->gate, may_check);
    save_applied(receiver);
    return due_ns;
}

/* ---- life ---- */

enum err_code receiver_open(struct receiver *receiver, struct mirror *shown, struct err *err)
{
    const struct mount_options *options = receiver->options;
    receiver->path = datadir_route(receiver->folder, RECEIVER_FOLDER);
    receiver->slots = mirror_slots_leveldb_new(receiver->path, options->is_of_sync_client);
    enum err_code code =
        mirror_open(&receiver->mirror,
                    &(struct mirror_options){.slots = receiver->slots,
                                             .worker = event_loop_worker(receiver->events),
                                             .clock = clock_system(),
                                             .wake = wake,
                                             .say = say,
                                             .adopted = on_adopted,
                                             .context = receiver},
                    err);
    if (code)
        return code;
    load_applied(receiver);
    receiver->gate =
        gate_new(&(struct gate_options){.received = receiver->mirror,
                                        .shown = shown,
                                        .patience_ms = options->fs.timeo_ms / 2,
                                        .is_prompt = !options->check && !options->render,
                                        .unapplied = receiver->unapplied,
                                        .prefix = get_prefix,
                                        .check = begin_check,
                                        .context = receiver});
    if (options->on_change || options->probe) /* they have no result yet */
        gate_note_hook(receiver->gate, &(struct hook_status){.outcome = HOOK_SUCCEEDED});
    return ERR_OK;
}

void receiver_close(struct receiver *receiver)
{
    gate_free(receiver->gate);
    mirror_close(receiver->mirror);
    mirror_slots_leveldb_free(receiver->slots);
    free(receiver->path);
}

void receiver_remove(const struct datadir *folder)
{
    char *path = datadir_route(folder, RECEIVER_FOLDER);
    if (access(path, F_OK) == 0)
        mirror_slots_leveldb_remove(path);
    free(path);
}
