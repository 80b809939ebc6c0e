/* A child process contacts the server, and sends packets to its parent over a socket pair: values
 * of the status (FIELDS), why the read may take long (WAITING), and finally the verdict (HEALTHY or
 * UNHEALTHY). The parent kills the child after the verdict or the timeout, and in the second case
 * reports what it has received so far. */
#include "cluster/command/admin/health_check.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/client/client.h"
#include "cluster/client/patience.h"
#include "cluster/client/remote.h"
#include "cluster/command/cmd.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/admin/report.h"
#include "cluster/platform/datadir.h"
#include "proto/base/mem.h"

#define PACKET_SIZE 65536
#define POLL_MS 50
#define HEALTHY "healthy: "
#define UNHEALTHY "unhealthy: "
#define WAITING "waiting: " /* begins a packet of the child that explains a later timeout */
#define ADVICE "advice: "   /* begins a packet of the child with health_verdict.advice */
#define FIELDS "fields: "   /* begins a packet of the child with the result of format_fields */

/* Appends the first field with that key, if it has a value. Returns true if so. */
static bool add_fact(struct buf *facts, const struct status_report *status, enum status_key key)
{
    const struct status_field *field = status_report_find(status, key);
    if (!field || field->type == STATUS_NONE)
        return false;
    buf_append_format(facts, "%s%s: ", facts->size ? "; " : "", field->name);
    if (field->type == STATUS_NUMBER)
        buf_append_format(facts, "%" PRIu64, field->number);
    else
        buf_append_format(facts, "%s", field->text);
    return true;
}

/* Appends the errors, and the other fields that the table selects. Returns true after an error. */
static bool add_problems(struct buf *facts, const struct status_report *status)
{
    bool has_error = false;
    for (enum status_key key = 0; key < STATUS_UNKNOWN; key++) {
        if (status_report_severity(status, key) == SEVERITY_ERROR)
            has_error |= add_fact(facts, status, key);
        else if (status_table[key].in_health)
            add_fact(facts, status, key);
    }
    /* etcd's API gives only the kind of an alarm. */
    if (status_report_has_problem(status, STATUS_PROBLEM_NO_SPACE))
        buf_append_format(facts,
                          "(the quota or a disk is full: delete data, or raise the quota; if a "
                          "client has raised the alarm, run \"concordfs alarm disarm\")");
    return has_error;
}

/* A lost connection alone is tolerated until the copy is too old. */
static bool judge_client(const struct status_report *status, int age_max_ms, struct buf *ret_facts)
{
    const struct status_field *age = status_report_find(status, STATUS_AGE_S);
    if (!age) {
        buf_append_format(ret_facts, "there is no copy yet");
        return false;
    }
    bool is_recent = age->number <= (uint64_t)age_max_ms / 1000;
    add_fact(ret_facts, status, STATUS_REVISION);
    buf_append_format(ret_facts, "; age: %" PRIu64 " s", age->number);
    if (!is_recent)
        buf_append_format(ret_facts, ", more than %d s", age_max_ms / 1000);
    if (add_problems(ret_facts, status))
        return false;
    add_fact(ret_facts, status, STATUS_LAST_ERROR);
    return is_recent;
}

static bool judge(const struct status_report *status, int age_max_ms, struct buf *ret_facts)
{
    if (status_is_of_backup(status)) {
        add_fact(ret_facts, status, STATUS_ROLE);
        return true;
    }
    if (status_is_of_client(status))
        return judge_client(status, age_max_ms, ret_facts);
    return !add_problems(ret_facts, status) && status_report_number(status, STATUS_QUORUM);
}

/* The mount still serves, so this does not change the verdict. */
static void warn_of_lost_keeper(struct buf *facts, const struct status_report *report)
{
    if (status_report_has_problem(report, STATUS_PROBLEM_KEEPER_LOST))
        buf_append_format(facts, "; warning: the keeper has ended, so a crash needs a remount (run "
                                 "\"concordfs upgrade\" to start another one)");
}

/* Sends the parent what may delay the read that follows, in case that times out. */
static void announce_read(const struct status_report *status)
{
    struct buf facts = {0};
    buf_append_format(&facts, "the member runs, but cannot serve a read yet");
    add_fact(&facts, status, STATUS_QUORUM);
    add_fact(&facts, status, STATUS_NO_ADDRESS);
    add_fact(&facts, status, STATUS_STARTING);
    add_fact(&facts, status, STATUS_SLOW_DISK);
    add_fact(&facts, status, STATUS_SLOW_LINK);
    if (status_report_number(status, STATUS_LAG))
        add_fact(&facts, status, STATUS_LAG);
    dprintf(STDOUT_FILENO, WAITING "%.*s", (int)facts.size, (const char *)facts.data);
    buf_release(&facts);
}

static struct json_t *pack_field(const struct status_report *report, enum status_key key)
{
    return report_value_of(report ? status_report_find(report, key) : NULL, pack_bytes);
}

/* Appends the members of the JSON object that come from the status. report may be NULL. */
static void format_fields(const struct status_report *report, struct buf *ret)
{
    pack_format(pack("{so so so so so}", "quorum", pack_field(report, STATUS_QUORUM), "missing",
                     pack_field(report, STATUS_MISSING), "alarm", pack_field(report, STATUS_ALARM),
                     "last_error", pack_field(report, STATUS_LAST_ERROR), "age_s",
                     pack_field(report, STATUS_AGE_S)),
                PACK_MEMBERS, ret);
}

static void announce_fields(const struct status_report *report)
{
    struct buf packet = {0};
    buf_append(&packet, BYTES_LITERAL(FIELDS));
    format_fields(report, &packet);
    if (packet.size < PACKET_SIZE) /* a truncated packet would not be JSON */
        (void)send(STDOUT_FILENO, packet.data, packet.size, 0);
    buf_release(&packet);
}

/* Appends what the member still lacks for needs_all. It learns of its leader only after it has
 * connected, so that counts too. */
static void list_unconnected(const struct status_report *list, struct buf *ret)
{
    bool has_leader = false;
    for (const struct status_member *member = list->members; member; member = member->next) {
        has_leader |= member->is_leader;
        if (member->is_self || !member->has_joined || member->is_encrypted)
            continue;
        buf_append_format(ret, "%s", ret->size ? ", " : "no encrypted connection with ");
        buf_append(ret, member->name);
    }
    if (!ret->size && !has_leader)
        buf_append_format(ret, "no leader");
}

/* Waits until the member is connected with all others, or the parent ends this process. */
static enum err_code await_members(struct client *client, struct err *err)
{
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_LIST};
    for (;;) {
        struct socket_response response;
        struct buf lacking = {0};
        enum err_code code = client_call(client, &request, &response, err);
        if (code != ERR_OK)
            return code;
        list_unconnected(response.report, &lacking);
        if (!lacking.size)
            return ERR_OK;
        int sent = dprintf(STDOUT_FILENO, WAITING "%.*s; see the members' logs", (int)lacking.size,
                           (const char *)lacking.data);
        buf_release(&lacking);
        if (sent < 0)
            return err_set(err, ERR_CANCELED, "the check was interrupted");
        (void)poll(NULL, 0, POLL_MS);
    }
}

static void announce_log(const char *place)
{
    char *folder = NULL;
    if (client_find_stopped(place, &folder, &(struct err){0}) == ERR_OK &&
        (datadir_may_have_identity(folder) || datadir_is_of_client(folder)))
        dprintf(STDOUT_FILENO, ADVICE "see \"%s/log\", or the journal", folder);
    free(folder);
}

/* Asks the member, and writes each line to standard output in one piece. */
static void probe(const struct remote_options *where, const struct health_demands *demands)
{
    struct client client = {0};
    const struct status_report *status = NULL;
    struct socket_response response;
    struct socket_request read = {.kind = SOCKET_RANGE,
                                  .range = {.key = BYTES_LITERAL("health"), .count_only = true}};
    struct err err = {0};
    struct buf facts = {0};
    enum err_code code = client_open_at(&client, where, &err);
    if (code == ERR_NO_LEADER && !where->endpoints)
        announce_log(where->data);
    if (code == ERR_OK && demands->needs_all)
        code = await_members(&client, &err);
    if (code == ERR_OK)
        code = client_read_status(&client, &status, &err);
    bool is_healthy = code == ERR_OK && judge(status, demands->age_max_ms, &facts);
    if (code == ERR_OK) {
        announce_fields(status);
        warn_of_lost_keeper(&facts, status);
        /* What expires soon is only reported. Failing the check now would only make the outage
         * begin earlier. */
        add_fact(&facts, status, STATUS_EXPIRY);
    }
    if (is_healthy && !status_is_of_client(status))
        announce_read(status);
    if (is_healthy)
        code = client_call(&client, &read, &response, &err);
    /* As in etcdctl, a refusal shows that the member serves requests. */
    if (is_healthy && code == ERR_DENIED)
        code = ERR_OK;
    if (code == ERR_OK)
        dprintf(STDOUT_FILENO, "%s%.*s", is_healthy ? HEALTHY : UNHEALTHY, (int)facts.size,
                (const char *)facts.data);
    else if (code == ERR_DENIED && !where->endpoints)
        dprintf(STDOUT_FILENO,
                UNHEALTHY "not checked, because %s: run this command as root, or read "
                          "\".fs/status\" in the mount",
                err.text);
    else
        dprintf(STDOUT_FILENO, UNHEALTHY "%s%s", err.text, cmd_failure_hint());
    buf_release(&facts);
    client_close(&client);
}

/* Returns the rest of text after prefix; NULL if it does not begin with that. */
static const char *after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* Receives the verdict from the child, or makes one after the timeout. It fills in the fields
 * and the advice of ret if the child sends them. */
static void await_verdict(int fd, int timeout_ms, int64_t until_ms, char line[HEALTH_LINE_SIZE],
                          struct health_verdict *ret)
{
    char packet[PACKET_SIZE], reason[HEALTH_LINE_SIZE / 2] = "";
    ssize_t size;
    while (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, deadline_left_ms(until_ms)) == 1 &&
           (size = read(fd, packet, sizeof(packet) - 1)) > 0) {
        packet[size] = '\0';
        const char *json = after(packet, FIELDS), *delay = after(packet, WAITING);
        if (json) {
            buf_assign(&ret->fields, bytes_of_text(json));
        } else if (after(packet, ADVICE)) {
            snprintf(ret->advice, sizeof ret->advice, "%.*s", HEALTH_LINE_SIZE - 1,
                     packet + strlen(ADVICE));
        } else if (delay) {
            snprintf(reason, sizeof(reason), ": %.*s", (int)sizeof(reason) - 3, delay);
        } else {
            snprintf(line, HEALTH_LINE_SIZE, "%.*s", HEALTH_LINE_SIZE - 1, packet);
            return;
        }
    }
    snprintf(line, HEALTH_LINE_SIZE, UNHEALTHY "no answer within %d ms%s", timeout_ms, reason);
}

struct checking_child {
    pid_t pid;
    int fd;
    int64_t until_ms;
    const char *endpoints; /* borrowed */
};

static enum err_code child_start(struct checking_child *ret, const struct remote_options *where,
                                 const struct health_demands *demands, struct err *err)
{
    int ends[2];
    pid_t pid = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 ? fork() : -1;
    if (pid < 0)
        return err_set_errno(err, errno, "cannot start the check");
    if (pid == 0) { /* if it hangs, it must not keep the caller's pipes open */
        close(ends[0]);
        dup2(ends[1], STDOUT_FILENO);
        dup2(ends[1], STDERR_FILENO);
        probe(where, demands);
        _exit(0);
    }
    close(ends[1]);
    *ret = (struct checking_child){pid, ends[0], deadline_after_ms(demands->timeout_ms),
                                   where->endpoints};
    return ERR_OK;
}

static void child_finish(const struct checking_child *child, int timeout_ms,
                         struct health_verdict *ret)
{
    char line[HEALTH_LINE_SIZE];
    *ret = (struct health_verdict){0};
    format_fields(NULL, &ret->fields);
    await_verdict(child->fd, timeout_ms, child->until_ms, line, ret);
    close(child->fd);
    kill(child->pid, SIGKILL);
    ret->is_healthy = after(line, HEALTHY) != NULL;
    const char *reason = after(line, ret->is_healthy ? HEALTHY : UNHEALTHY);
    snprintf(ret->reason, sizeof ret->reason, "%s", reason ? reason : line);
}

enum err_code health_check(const struct remote_options *where, const struct health_demands *demands,
                           struct health_verdict *ret, struct err *err)
{
    struct checking_child child = {0};
    enum err_code code = child_start(&child, where, demands, err);
    if (!code)
        child_finish(&child, demands->timeout_ms, ret);
    return code;
}

/* ---- a list of endpoints ---- */

/* Adds the verdict of endpoint to total, and takes its fields. The first unhealthy one replaces all
 * healthy ones. */
static void add_verdict(struct health_verdict *total, const char *endpoint,
                        struct health_verdict *verdict)
{
    size_t used = strlen(total->reason);
    if (!used || (total->is_healthy && !verdict->is_healthy)) {
        buf_assign(&total->fields, buf_bytes(&verdict->fields));
        total->is_healthy = verdict->is_healthy;
        used = 0;
    }
    char *part = mem_xformat("%s%s: %s", used ? " | " : "", endpoint, verdict->reason);
    if (total->is_healthy == verdict->is_healthy)
        snprintf(total->reason + used, sizeof total->reason - used, "%s", part);
    free(part);
    buf_release(&verdict->fields);
}

enum err_code health_check_each(const struct remote_options *where,
                                const struct health_demands *demands, struct health_verdict *ret,
                                struct err *err)
{
    const char *all = where->endpoints;
    if (!all || !strchr(all, ',') || !all[strspn(all, ",")])
        return health_check(where, demands, ret, err);
    char *list = mem_xstrdup(all), *rest = list;
    struct checking_child *children = mem_xzalloc(strlen(all) * sizeof *children);
    struct remote_options one = *where;
    size_t count = 0;
    enum err_code code = ERR_OK;
    while (!code && (one.endpoints = strsep(&rest, ",")))
        if (*one.endpoints && !(code = child_start(&children[count], &one, demands, err)))
            count++;
    struct health_verdict total = {0}, verdict;
    for (size_t i = 0; i < count; i++) {
        child_finish(&children[i], demands->timeout_ms, &verdict);
        add_verdict(&total, children[i].endpoints, &verdict);
    }
    if (code)
        buf_release(&total.fields);
    else
        *ret = total;
    free(children);
    free(list);
    return code;
}
