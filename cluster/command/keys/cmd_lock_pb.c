/* concordfs lock, elect: wait until this process has a lock or leads an election, and hold that.
 *
 * Both use a session (session.h), and the server's service for locks or elections, whose call
 * responds when it is this process's turn. Each process that waits or holds has a key below the
 * name. The key is attached to the session's lease, so it is deleted however the process ends, even
 * if it is killed or its host is lost. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/remote_pb.h"
#include "cluster/command/process/child.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/keys/session.h"
#include "cluster/command/process/signals.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/units.h"

#define LOCK_TTL_S 10 /* etcdctl's */
#define ELECT_TTL_S 60
#define TTL_MAX_S (24 * 3600)
#define AGAIN_MS 200       /* between two attempts to reach a server */
#define KILL_AFTER_MS 5000 /* a command that does not end when it has lost its lock */

/* The state of either command. */
struct contest {
    struct flags flags;
    const char *name, *value; /* value: of a candidate */
    long long ttl_s;
    bool listens, has_run;
    struct lease_session session;
    struct remote *remote;
    struct remote_stream turn; /* the call that responds when it is this process's turn */
    struct arena arena;        /* of responses */
    int64_t printed_revision;  /* of the last leader */
    int number;                /* of the signal that ends the command; 0: none yet */
};

static int lost(struct contest *contest)
{
    struct err err;
    return cmd_fail_reading(
        contest->flags.command,
        err_set(&err, ERR_SESSION_LOST,
                "the lease of \"%s\" was lost: no server has renewed it in time", contest->name),
        &err);
}

/* ---- waiting ---- */

static void send_lock(struct contest *contest)
{
    Api__LockRequest request = API__LOCK_REQUEST__INIT;
    request.name = message_field(bytes_of_text(contest->name));
    request.lease = contest->session.lease;
    remote_stream_send_message(&contest->turn, &request.base, true);
}

static void send_campaign(struct contest *contest)
{
    Api__CampaignRequest request = API__CAMPAIGN_REQUEST__INIT;
    request.name = message_field(bytes_of_text(contest->name));
    request.lease = contest->session.lease;
    request.value = message_field(bytes_of_text(contest->value));
    remote_stream_send_message(&contest->turn, &request.base, true);
}

/* A call that responds when this process has the lock or leads. */
struct method {
    const char *path;
    void (*send)(struct contest *contest);
    const ProtobufCMessageDescriptor *response_type;
};

/* A server deletes the key of a waiter when it notices that the call has ended. One that was frozen
 * or cut off may do so after another server has granted the lock, so the key must not be used
 * again. Its name comes from the lease. */
static enum err_code replace_lease(struct contest *contest, struct err *err)
{
    struct lease_session next;
    enum err_code code = session_open(&next, contest->remote, contest->ttl_s, err);
    if (code != ERR_OK)
        return code;
    session_close(&contest->session);
    contest->session = next; /* it has no stream yet */
    contest->turn.is_abandoned = false;
    return ERR_OK;
}

/* Sends the request, or repeats it after a failure. With the same lease, it keeps its place in the
 * queue. An error is stored in the stream, as if the call had ended with it. */
static void ask_for_turn(struct contest *contest, const struct method *method)
{
    struct remote_stream *turn = &contest->turn;
    struct err err = {0};
    enum err_code code = turn->is_abandoned ? replace_lease(contest, &err) : ERR_OK;
    if (code == ERR_OK)
        code = remote_stream_open(contest->remote, turn, method->path, &err);
    if (code == ERR_OK) {
        method->send(contest);
        return;
    }
    turn->has_ended = true;
    turn->code = code;
    turn->err = err;
}

/* Returns the response; or NULL after an error or a signal, with the exit status in *ret_status. */
static const void *wait_for_turn(struct contest *contest, const struct method *method,
                                 int *ret_status)
{
    struct remote_stream *turn = &contest->turn;
    struct bytes message;
    ask_for_turn(contest, method);
    for (;;) {
        bool is_alive = session_turn(&contest->session, turn->has_ended ? AGAIN_MS : -1);
        contest->number = is_alive ? signals_end() : 0;
        if (!is_alive || contest->number) {
            *ret_status = is_alive ? CMD_OK : lost(contest);
            return NULL;
        }
        if (remote_stream_take(turn, &message))
            break;
        if (turn->has_ended && !remote_is_transient(turn->code)) {
            *ret_status = cmd_fail(contest->flags.command, turn->code, &turn->err);
            return NULL;
        }
        if (turn->has_ended)
            ask_for_turn(contest, method);
    }
    struct err err = {0};
    const void *response = remote_unpack(method->response_type, message, &contest->arena, &err);
    *ret_status = response ? CMD_OK : cmd_fail(contest->flags.command, err.code, &err);
    return response;
}

static void print_pair(const Kv__KeyValue *pair)
{
    print_name_line(pair ? message_bytes(pair->key) : BYTES_EMPTY);
    print_line(pair ? message_bytes(pair->value) : BYTES_EMPTY);
    (void)fflush(stdout);
}

/* Prints the key that this process holds, and its value, as etcdctl does. */
static int print_key(struct contest *contest, struct bytes key)
{
    struct err err = {0};
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = message_field(key);
    const Kv__RangeResponse *response =
        remote_call(contest->remote, "/etcdserverpb.KV/Range", &request.base, REMOTE_REPEATED,
                    &kv__range_response__descriptor, &contest->arena, &err);
    if (!response)
        return cmd_fail(contest->flags.command, err.code, &err);
    if (!response->n_kvs)
        return lost(contest);
    print_pair(response->kvs[0]);
    return CMD_OK;
}

/* Keeps the lease alive until a signal ends the command, or the lease is lost. */
static int hold(struct contest *contest)
{
    while (!contest->number) {
        if (!session_turn(&contest->session, -1))
            return lost(contest);
        contest->number = signals_end();
    }
    return CMD_OK;
}

/* ---- the command under a lock ---- */

/* Runs argv, and returns its exit status. Signals are passed on to it, and the lock is held until
 * it has ended. */
static int run_locked(struct contest *contest, const Api__LockResponse *lock, char **argv)
{
    struct child child = {0};
    struct bytes key = message_bytes(lock->key);
    int64_t revision = lock->header ? lock->header->revision : 0;
    char *environment[] = {mem_xformat("ETCD_LOCK_KEY=%.*s", (int)key.size, (const char *)key.data),
                           mem_xformat("ETCD_LOCK_REV=%" PRId64, revision), NULL};
    struct err err = {0};
    contest->has_run = true;
    if (!child_start(&child, argv, environment, -1))
        return cmd_fail_reading(
            "lock", err_set(&err, ERR_IO, "cannot start a process for \"%s\"", argv[0]), &err);
    int status = CMD_OK;
    while (status == CMD_OK && !child_has_ended(&child)) {
        if (!session_turn(&contest->session, -1)) {
            status = lost(contest);
            child_end(&child, KILL_AFTER_MS); /* it must not continue without the lock */
        }
        int number = signals_end();
        if (number && child.pid)
            signals_pass_on(child.pid, number);
    }
    free(environment[0]);
    free(environment[1]);
    return status == CMD_OK ? child.status : status;
}

/* ---- lock ---- */

static const char lock_help[] =
    "usage: concordfs lock [OPTION..] NAME [-- COMMAND..]\n"
    "\n"
    "Waits until nobody else has the lock NAME, and runs COMMAND under it. Without COMMAND it "
    "prints the key of\n"
    "the lock and holds it until Ctrl-C. The lock is released on exit. If no server can be\n"
    "reached for the time of --ttl, another client may get the lock, so COMMAND is terminated.\n"
    "\n" OPTIONS_HELP "\n"
    "COMMAND has the key in ETCD_LOCK_KEY, and in ETCD_LOCK_REV a number that grows with each "
    "holder.\n"
    "\n"
    "Examples:\n"
    "  concordfs lock backup -- tar czf /backup/cfg.tgz ~/cfg\n"
    "\n"
    "Exit status: 0 ended by a signal, 1 failed or lost, 2 usage; with COMMAND that of COMMAND,\n"
    "and if a signal ends the wait for the lock, it dies of that signal.\n";

static int take_ttl(const struct option_use *use)
{
    struct bytes text = bytes_of_text(use->value);
    uint64_t ttl_s;
    if (!units_whole_time(text, 1000, &ttl_s) || ttl_s < 1 || ttl_s > (uint64_t)TTL_MAX_S)
        return cmd_usage(
            "lock",
            "--ttl must be a number of seconds from 1 to %d, or a time such as 5m, not \"%s\"%s",
            TTL_MAX_S, use->value, units_time_hint(text));
    *(long long *)use->field = (long long)ttl_s;
    return CMD_OK;
}

static const struct option_row lock_options[] = {
    {"ttl", 0, "TIME", "how long others wait when this host is lost; default: 10s",
     OPTION_CALL(struct contest, ttl_s, take_ttl)},
    FLAGS(struct contest, flags),
    {0},
};

static int lock_run(struct contest *contest, char **argv)
{
    static const struct method method = {"/v3lockpb.Lock/Lock", send_lock,
                                         &api__lock_response__descriptor};
    int status;
    const Api__LockResponse *lock = wait_for_turn(contest, &method, &status);
    if (!lock)
        return status;
    if (*argv)
        return run_locked(contest, lock, argv);
    status = print_key(contest, message_bytes(lock->key));
    return status == CMD_OK ? hold(contest) : status;
}

/* ---- elect ---- */

static const char elect_help[] =
    "usage: concordfs elect [OPTION..] NAME VALUE\n"
    "       concordfs elect [OPTION..] -l NAME\n"
    "\n"
    "Campaigns in an election: waits until it leads, prints its key and "
    "VALUE, and leads until Ctrl-C. With -l it\n"
    "prints the key and the value of each leader.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs elect scheduler \"$(hostname)\"\n"
    "  concordfs elect -l scheduler\n"
    "\n"
    "Exit status: 0 ended by a signal, 1 failed or lost, 2 usage.\n";

static const struct option_row elect_options[] = {
    {"listen", 'l', NULL, "watch the election", OPTION_FLAG(struct contest, listens)},
    FLAGS(struct contest, flags),
    {0},
};

static int elect_run(struct contest *contest, char **argv)
{
    static const struct method method = {"/v3electionpb.Election/Campaign", send_campaign,
                                         &api__campaign_response__descriptor};
    int status;
    contest->value = argv[0];
    const Api__CampaignResponse *won = wait_for_turn(contest, &method, &status);
    if (!won)
        return status;
    status = print_key(contest, won->leader ? message_bytes(won->leader->key) : BYTES_EMPTY);
    return status == CMD_OK ? hold(contest) : status;
}

/* Prints leaders until the stream ends, or a signal comes. */
static enum err_code observe(struct contest *contest, struct err *err)
{
    struct remote_stream *stream = &contest->turn;
    struct bytes message;
    Api__LeaderRequest request = API__LEADER_REQUEST__INIT;
    request.name = message_field(bytes_of_text(contest->name));
    enum err_code code =
        remote_stream_open(contest->remote, stream, "/v3electionpb.Election/Observe", err);
    if (code != ERR_OK)
        return code;
    remote_stream_send_message(stream, &request.base, true);
    while (!stream->has_ended && !signals_are_kept()) {
        remote_turn(contest->remote, -1);
        while (remote_stream_take(stream, &message)) {
            arena_clear(&contest->arena);
            const Api__LeaderResponse *leader =
                remote_unpack(&api__leader_response__descriptor, message, &contest->arena, err);
            if (!leader)
                return ERR_CORRUPT;
            if (!leader->kv || leader->kv->mod_revision == contest->printed_revision)
                continue; /* a new stream begins with the present leader */
            contest->printed_revision = leader->kv->mod_revision;
            print_pair(leader->kv);
        }
    }
    *err = stream->err;
    return stream->code;
}

static int listen_run(struct contest *contest)
{
    struct err err = {0};
    while (!signals_end()) {
        enum err_code code = observe(contest, &err);
        if (code != ERR_OK && !remote_is_transient(code))
            return cmd_fail_reading("elect", code, &err);
        if (signals_are_kept())
            break;
        remote_move_on(contest->remote);
        signals_wait(AGAIN_MS);
    }
    return CMD_OK;
}

/* ---- both ---- */

/* The user of flock(1) names a lock after a file. But the key of this one is below its name. */
static void warn_of_file(struct contest *contest)
{
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    struct bytes key = bytes_of_text(contest->name);
    key.size -= key.size > 1 && key.data[key.size - 1] == '/';
    request.key = message_field(key);
    request.keys_only = request.serializable = true;
    /* A failure, such as a missing permission, does not concern the lock. */
    const Kv__RangeResponse *response =
        remote_call(contest->remote, "/etcdserverpb.KV/Range", &request.base, REMOTE_NO_FAILOVER,
                    &kv__range_response__descriptor, &contest->arena, &(struct err){0});
    if (response && response->n_kvs)
        cmd_warn(contest->flags.command,
                 "while this runs, all hosts have a folder in place of the file \"%s\"; on every "
                 "host, use a name that does not begin with \"/\"",
                 contest->name);
}

static int contest_run(struct contest *contest, struct command_line *line,
                       int (*run)(struct contest *contest, char **argv))
{
    struct err err = {0};
    int status = flags_complete(&contest->flags, line);
    if (status != CMD_OK)
        return status;
    contest->name = line->words[0];
    signals_catch();
    enum err_code code = remote_open(&contest->remote, &contest->flags.remote, &err);
    if (code == ERR_OK)
        remote_set_mask(contest->remote, signals_mask());
    if (code == ERR_OK && run)
        code = session_open(&contest->session, contest->remote, contest->ttl_s, &err);
    if (code == ERR_OK && run && contest->name[0] == '/')
        warn_of_file(contest);
    status = code != ERR_OK ? cmd_fail(contest->flags.command, code, &err)
             : run          ? run(contest, line->words + 1)
                            : listen_run(contest);
    remote_stream_close(&contest->turn);
    session_close(&contest->session);
    remote_close(contest->remote);
    arena_release(&contest->arena);
    return status;
}

static int lock_main(void *state, struct command_line *line)
{
    struct contest *contest = state;
    if (!line->count)
        return cmd_usage("lock", "NAME is missing");
    if (line->count == 1 && line->has_separator && line->words[0][0] != '-')
        return cmd_usage("lock",
                         "NAME or COMMAND is missing; to hold the lock \"%s\" until Ctrl-C, omit "
                         "\"--\"",
                         line->words[0]);
    int status = contest_run(contest, line, lock_run);
    if (line->count == 1 || contest->has_run)
        return status;
    signals_wait(0); /* one may have come while it was connecting */
    int number = contest->number ? contest->number : signals_end();
    if (number) /* COMMAND has not run, and must not seem to succeed */
        signals_die(number);
    return status;
}

static int elect_main(void *state, struct command_line *line)
{
    struct contest *contest = state;
    if (line->count != (contest->listens ? 1 : 2))
        return cmd_usage("elect", contest->listens ? "-l takes only NAME"
                                                   : "NAME and VALUE are needed, or -l NAME");
    return contest_run(contest, line, contest->listens ? NULL : elect_run);
}

COMMAND(lock, CMD_GROUP_COORDINATION, "NAME [-- COMMAND..]",
        "run a command under a cluster-wide lock", lock_help, lock_options, lock_main,
        CMD_DEFAULTS(struct contest, .ttl_s = LOCK_TTL_S), CMD_OPERANDS("NAME FILE", INT_MAX),
        .takes_command = true, .always_logs_in = true);

COMMAND(elect, CMD_GROUP_COORDINATION, "NAME VALUE", "campaign in an election, or observe one",
        elect_help, elect_options, elect_main, CMD_DEFAULTS(struct contest, .ttl_s = ELECT_TTL_S),
        .operands_max = INT_MAX, .always_logs_in = true);
