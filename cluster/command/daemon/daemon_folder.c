/* Chooses the data folder of a daemon, and checks that a member can start on it. See daemon.h. */
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/command/cmd.h"
#include "cluster/command/daemon/daemon.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/process/supervisor.h"
#include "cluster/net/net_tls.h"
#include "cluster/platform/foreign.h"
#include "cluster/platform/founding.h"
#include "cluster/platform/path.h"
#include "cluster/platform/remains.h"
#include "cluster/serve/join_source.h"
#include "cluster/start/own_key.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* ---- the variables of etcd ---- */

/* etcd takes its options from ETCD_* variables, and a member does not. With the environment file of
 * an etcd, it would silently run with another data folder, alone, or without TLS.
 */

/* What a member uses instead of each variable. Other ETCD_* variables get the warning without this
 * advice. */
static const struct {
    const char *variable, *option;
} replacements[] = {
    {"ETCD_NAME", "--name"},
    {"ETCD_DATA_DIR", "--data"},
    {"ETCD_LISTEN_PEER_URLS", "--listen"},
    {"ETCD_INITIAL_ADVERTISE_PEER_URLS", "--advertise"},
    {"ETCD_INITIAL_CLUSTER", "--cluster"},
    {"ETCD_LISTEN_CLIENT_URLS", "--listen-client"},
    {"ETCD_ADVERTISE_CLIENT_URLS", "--advertise-client"},
    {"ETCD_LISTEN_METRICS_URLS", "--listen-metrics"},
    {"ETCD_CERT_FILE", "--cert"},
    {"ETCD_KEY_FILE", "--key"},
    {"ETCD_TRUSTED_CA_FILE", "--client-ca"},
    {"ETCD_CLIENT_CERT_AUTH", "--client-ca"},
    {"ETCD_PEER_CERT_FILE", "--peer-cert"},
    {"ETCD_PEER_KEY_FILE", "--peer-key"},
    {"ETCD_PEER_TRUSTED_CA_FILE", "--peer-ca"},
    {"ETCD_PEER_CLIENT_CERT_AUTH", "--peer-ca"},
    {"ETCD_AUTH_TOKEN", "--auth-token"},
    {"ETCD_AUTH_TOKEN_TTL", "--auth-token-ttl"},
    {"ETCD_BCRYPT_COST", "--bcrypt-cost"},
    {"ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL", "--watch-progress"},
    {"ETCD_INITIAL_CLUSTER_STATE", "--cluster or --join"},
    {"ETCD_QUOTA_BACKEND_BYTES", "the setting quota"},
    {"ETCD_AUTO_COMPACTION_RETENTION", "the setting history"},
};

static bool matches(const char *pattern, const char *text)
{
    return fnmatch(pattern, text, 0) == 0;
}

/* Returns true for a variable that Kubernetes sets in every pod if a service has a name such as
 * etcd or etcd-client. ETCD_CLIENT_PORT is one, and has a URL as its value. Only that distinguishes
 * it from the option ETCD_SOCKET_REUSE_PORT. */
static bool is_service_link(const char *name, const char *value)
{
    return matches("*_SERVICE_HOST", name) || matches("*_SERVICE_PORT*", name) ||
           matches("*_PORT_[0-9]*", name) || (matches("*_PORT", name) && strstr(value, "://"));
}

static void warn(const char *command, const char *name)
{
    const char *option = "";
    for (size_t i = 0; i < ARRAY_COUNT(replacements); i++)
        if (strcmp(replacements[i].variable, name) == 0)
            option = replacements[i].option;
    cmd_warn(command, "the variable %s is ignored%s%s", name, *option ? "; use " : "", option);
}

/* Prints a warning of command on standard error for each such variable, with the option to use
 * instead. Never prints a value, which may be a secret. */
static void etcd_variables_warn(const char *command)
{
    for (char **variable = environ; *variable; variable++) {
        if (!matches("ETCD_*=?*", *variable)) /* an empty value gets no warning */
            continue;
        size_t size = strcspn(*variable, "=");
        char *name = mem_xformat("%.*s", (int)size, *variable);
        if (!is_service_link(name, *variable + size + 1))
            warn(command, name);
        free(name);
    }
}

/* ---- the data folder ---- */

/* Also reads the keys of the tokens. */
static enum err_code try_access(const struct start *start, struct err *err)
{
    struct access *access = NULL;
    struct access_options options = start_access(start);
    enum err_code code = access_new(&access, &options, err);
    access_free(access);
    return code;
}

/* Adds the reason to DATA/log, if there is one: at a boot nobody reads standard error, and the manual says to look there. */
static void log_refusal(const struct datadir *folder, const char *text)
{
    char *path = datadir_route(folder, "log");
    int log = open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC),
        own = log < 0 ? -1 : dup(STDERR_FILENO);
    if (own >= 0) {
        dup2(log, STDERR_FILENO);
        log_write(LOG_LEVEL_ERROR, true, text);
        dup2(own, STDERR_FILENO);
        close(own);
    }
    if (log >= 0)
        close(log);
    free(path);
}

/* It is no error, because a unit may keep its --join, and an interrupted join is continued with the same command. */
static void warn_of_unused_join(const struct daemon *daemon, const struct datadir *folder)
{
    terminal_print_line(stderr,
                        "concordfs %s: --join is ignored, because \"%s\" is already member \"%s\" "
                        "of cluster %016" PRIx64 "; to join another cluster, or a restored one, "
                        "stop this member and run \"concordfs rejoin\"",
                        daemon->command, folder->path, folder->identity.name,
                        folder->identity.cluster_id);
}

static enum err_code try_tls(const struct net_tls_options *options, const char *option,
                             struct err *err)
{
    struct net *net = NULL;
    enum err_code code = net_tls_new(&net, options, err);
    net_tls_free(net);
    return code ? err_wrap(err, code, "%s", option) : ERR_OK;
}

static enum err_code try_certificates(const struct start *start, struct err *err)
{
    const struct tls_member own = own_key_shown(NULL, start);
    const struct tls_files files = start_client_files(start);
    enum err_code code = own_key_require_algorithms(start, err);
    if (code == ERR_OK && start->peer_certificate[0])
        code = try_tls(&(struct net_tls_options){.member = &own}, "--peer-cert", err);
    if (code == ERR_OK && start->certificate[0])
        code = try_tls(&(struct net_tls_options){.server = &files}, "--cert", err);
    return code;
}

/* Only a start that changes the options is this strict: a member that has worked so far must come
 * back after a reboot. */
static enum err_code try_changed_peer_files(const struct start *start, struct err *err)
{
    const struct tls_member own = own_key_shown(NULL, start);
    struct tls_context *context = NULL;
    if (!start->changes_peer_files || !start->peer_certificate[0])
        return ERR_OK;
    enum err_code code = tls_context_new_member(&context, &own, true, NULL, NULL, err);
    const char *flaw = code == ERR_OK ? tls_context_validity(context).flaw : NULL;
    if (flaw)
        code = err_set(err, ERR_INVALID, "%s", flaw);
    tls_context_free(context);
    return code ? err_wrap(err, code, "--peer-cert") : ERR_OK;
}

enum err_code daemon_try_running(int folder_fd, const char *name, struct err *err)
{
    struct datadir folder;
    struct start *start = mem_xzalloc(sizeof *start);
    enum err_code code = datadir_inspect(&folder, folder_fd, name, err);
    if (code == ERR_OK && !folder.has_identity)
        code = err_set(err, ERR_CORRUPT, "\"%s/identity\" is missing", name);
    if (code == ERR_OK)
        code = start_decide(start, &(struct start_options){0}, &folder, err);
    if (code == ERR_OK)
        code = try_access(start, err);
    if (code == ERR_OK)
        code = try_certificates(start, err);
    datadir_close(&folder);
    free(start);
    return code;
}

/* The units have data folders of their own, so they do not continue a cluster that was started by hand. */
static void warn_of_default_cluster(const struct datadir *folder)
{
    if (supervisor_is_present() && access(DATADIR_OF_ROOT "/identity", F_OK) == 0)
        terminal_print_line(stderr,
                            "concordfs: warning: this unit creates a new, empty cluster, but this "
                            "host already has one in \"" DATADIR_OF_ROOT
                            "\". To use that one, stop both, and replace \"%s\" with that folder",
                            folder->path);
}

enum err_code daemon_try_folder(struct daemon *daemon, const char *data_path,
                                const char *mountpoint, struct start_options *options,
                                struct err *err)
{
    struct datadir folder = {.lock_fd = -1};
    struct start *start = mem_xzalloc(sizeof *start);
    etcd_variables_warn(daemon->command);
    options->guess_listen = join_source_guess_listen;
    enum err_code code = foreign_check_owner(data_path, err);
    if (code == ERR_OK)
        code = founding_check_place(data_path, err);
    if (code == ERR_OK)
        code = datadir_open(&folder, data_path, err);
    if (code == ERR_OK)
        code = remains_check_log(&folder, err); /* the stores are checked after the fork */
    if (code == ERR_OK && !folder.has_identity && options->join) {
        code = join_source_read(options, daemon->joined, err);
        if (code != ERR_OK)
            founding_note_failed_join(&folder);
    }
    if (code == ERR_OK && folder.has_identity && options->join)
        join_source_try_read(options, daemon->joined);
    if (code == ERR_OK)
        code = start_decide(start, options, &folder, err);
    if (code == ERR_OK && start_founds_cluster(start))
        code = founding_check(&folder,
                              &(struct founding){.mountpoint = mountpoint,
                                                 .names_members = options->cluster != NULL,
                                                 .names_address = options->listen != NULL},
                              err);
    if (code == ERR_OK)
        code = try_access(start, err);
    if (code == ERR_OK)
        code = own_key_require_algorithms(start, err);
    if (code == ERR_OK)
        code = try_changed_peer_files(start, err);
    if (code != ERR_OK && folder.has_identity)
        log_refusal(&folder, err->text);
    if (code == ERR_OK && folder.has_identity && options->join)
        warn_of_unused_join(daemon, &folder);
    if (code == ERR_OK && start_founds_cluster(start))
        warn_of_default_cluster(&folder);
    daemon->data = datadir_unlock(&folder);
    free(start);
    return code;
}

enum err_code daemon_choose_folder(const char *named, char **ret_path, struct err *err)
{
    *ret_path = NULL;
    if (named && !*named)
        return err_set(err, ERR_INVALID, "the name of the data folder is empty");
    *ret_path = named ? path_absolute(named) : datadir_default();
    return *ret_path ? ERR_OK
                     : err_set(err, ERR_INVALID,
                               "there is no default data folder, because $HOME is not set; name "
                               "one with --data");
}
