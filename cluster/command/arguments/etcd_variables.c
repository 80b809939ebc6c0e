#include "cluster/command/arguments/etcd_variables.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/command/cmd.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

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

void etcd_variables_warn(const char *command)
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
