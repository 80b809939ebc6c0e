/* concordfs import: makes a new cluster from a running etcd, and says what is left to do. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/arguments/ambiguity.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/output/terminal.h"
#include "cluster/import/import.h"
#include "mvcc/home/restore.h"

static const char help[] =
    "usage: concordfs import --endpoints LIST --data DIR [OPTION..]\n"
    "\n"
    "Makes a new cluster of one member from a running etcd 3.4 to 3.7. Copies all keys with their\n"
    "revisions and leases, and users and roles without passwords, and verifies the keys. The\n"
    "source is only read. Stop its clients first: later writes are not copied.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs import --endpoints 10.0.0.9:2379 --data /var/lib/imported\n"
    "  concordfs import --endpoints https://etcd:2379 --cacert ca.pem --user root --data new\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage.\n";

struct import_command {
    struct flags flags;
    struct import_options import;
};

static const struct option_row options[] = {
    {.help = "members of the source: HOST:PORT,... concordfs(8) has the options for certificates, "
             "users and timeouts",
     FLAGS_REMOTE(struct import_command, flags)},
    OPTION_DATA(struct import_command, import.data, "the new data folder"),
    {"name", 0, "NAME", "the name of the new member (default: the host name)",
     OPTION_TEXT(struct import_command, import.name)},
    {"skip-unsupported", 0, NULL, "skip keys that are reserved or too large, instead of failing",
     OPTION_FLAG(struct import_command, import.skips_unsupported)},
    {0},
};

static void say(const char *line)
{
    fprintf(stderr, "concordfs import: %s\n", line);
}

static void print_result(const struct import_summary *summary)
{
    printf("imported and verified %" PRIu64 " keys (%" PRIu64 " bytes) at revision %" PRId64 "\n",
           summary->totals.keys, summary->totals.bytes, summary->revision);
    printf("leases: %" PRIu64 ", users: %zu, roles: %zu, authentication: %s\n",
           summary->totals.leases, summary->accounts.users, summary->accounts.roles,
           summary->accounts.is_enabled ? "required" : "not required");
    printf("the new cluster is at revision %" PRId64 "; older revisions count as compacted\n",
           summary->revision + RESTORE_REVISION_GAP);
    puts("on mounts, the keys are private to the member's user (setting client_keys)");
    if (summary->skipped_keys)
        printf("warning: %" PRIu64 " unsupported keys were skipped\n", summary->skipped_keys);
    if (summary->ended_leases)
        printf("%" PRIu64 " leases ended in the source meanwhile; their keys expire at the start\n",
               summary->ended_leases);
}

/* Reports the writes that the source accepted during the import, counted in revisions: those that
 * the copy includes, and the later ones that it lacks. Without source_revision, missed is negative,
 * so the advice to import again is printed too. */
static void print_writes(const struct import_summary *summary)
{
    kv_rev included = summary->revision - summary->first_revision;
    kv_rev missed = summary->source_revision - summary->revision;
    if (included)
        printf("warning: the source is in use: it took %" PRId64 " writes during the import, which "
               "the copy includes\n",
               included);
    if (!summary->source_revision)
        puts("warning: the source no longer responds, so it is not known if it took later writes");
    else if (missed)
        printf("warning: the source took %" PRId64 " writes after revision %" PRId64
               ", which the copy lacks\n",
               missed, summary->revision);
    else if (!included)
        puts("the source took no writes during the import");
    if (included || missed)
        puts("to lose no write, stop the source's clients and import again into a new folder");
}

static void print_steps(const struct import_summary *summary, const char *folder)
{
    struct buf word = {0};
    terminal_shell_word(folder, &word);
    buf_append_u8(&word, '\0');
    /* The quoted word begins with a space, hence "--data%s" below. */
    const char *data = (const char *)word.data;
    printf("\nleft to do:\n"
           "  start the member: concordfs serve --data%s --listen HOST:2380 --listen-client "
           "HOST:2379\n"
           "    (HOST is this host's address; if etcd uses these ports there, stop it first)\n",
           data);
    if (!summary->accounts.is_enabled)
        puts("  admit the clients: start each member with --client-ca FILE, or --open-clients\n"
             "    if everybody who reaches the port may read and change all keys");
    if (summary->accounts.users)
        printf("  set the passwords, which etcd does not give out: "
               "concordfs user --data%s passwd USER\n",
               data);
    printf("  keep programs on mounts from adding or removing the clients' keys: "
           "concordfs config set --data%s client_folders /PREFIX/\n",
           data);
    printf("  add members: concordfs member invite --data%s\n"
           "  point the clients to the new cluster, and stop etcd\n",
           data);
    if (summary->totals.leases)
        puts("each lease gets its full TTL when the member starts; its client must renew it by "
             "then");
    buf_release(&word);
}

static int run(void *state, struct command_line *line)
{
    struct import_command *command = state;
    struct import_options *import = &command->import;
    struct import_summary summary;
    struct err err = {0};
    if (!import->data)
        return cmd_usage("import", "--data with a new folder is missing");
    int status = flags_complete(&command->flags, line);
    if (status != CMD_OK)
        return status;
    if (!command->flags.remote.endpoints)
        return cmd_usage("import", "--endpoints with the address of etcd is missing");
    import->source = command->flags.remote;
    if (ambiguity_check_endpoints(import->source.endpoints, "omit it to import all keys", &err))
        return cmd_usage("import", "%s", err.text);
    enum err_code code = import_run(import, &summary, &err);
    if (code) {
        cmd_fail_reading("import", code, &err);
        return CMD_FAILED;
    }
    print_result(&summary);
    print_writes(&summary);
    print_steps(&summary, import->data);
    return cmd_finish("import", CMD_OK);
}

COMMAND(import, CMD_GROUP_KEYS, "OPTION..", "make a new cluster from a running etcd", help, options,
        run, CMD_DEFAULTS(struct import_command, .import.say = say), .always_logs_in = true);
