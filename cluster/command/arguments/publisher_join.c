#include "cluster/command/arguments/publisher_join.h"

#include <errno.h>
#include <unistd.h>

#include "cluster/client/remote.h"
#include "cluster/command/process/signals.h"
#include "cluster/fleet/cluster_choice.h"
#include "cluster/fleet/publish_link.h"
#include "cluster/serve/join_source.h"

/* Reads the credential in file. An argument that looks like the secret itself is refused. */
static enum err_code load(const char *file, struct host_invitation *ret, struct err *err)
{
    struct buf text = {0};
    if (host_invitation_is_meant(bytes_of_text(file)))
        return join_source_refuse_secret(err);
    if (strcmp(file, "-") != 0 && access(file, R_OK) != 0)
        return err_set(err, ERR_INVALID, "--join: cannot read the credential \"%s\": %s", file,
                       strerror(errno));
    enum err_code code = join_source_load(file, &text, err);
    if (!code || !text.size)
        code = publish_credential_parse(buf_bytes(&text), ret, err);
    buf_release(&text);
    return code;
}

static void warn_of_other_clusters(const struct client *client, const char *command)
{
    const char *replaced = publish_link_other_cluster(client, true);
    const char *other = publish_link_other_cluster(client, false);
    if (publish_link_uses_copy(client))
        cmd_warn(command, CLUSTER_CHOICE_WARNING);
    else if (other)
        cmd_warn(command,
                 "\"%s\" serves another cluster, a restored one or its original, which gets no "
                 "changes from here",
                 other);
    if (replaced)
        cmd_warn(command,
                 "\"%s\" serves a cluster that \"host adopt\" has replaced; its hosts get no "
                 "changes until you stop its members",
                 replaced);
}

int publisher_join(struct client *client, const char *command, const char *file, const char *data)
{
    struct host_invitation credential;
    struct err err = {0};
    if (data)
        return cmd_usage(command, "--join and --data cannot be used together");
    enum err_code code = load(file, &credential, &err);
    if (!code)
        code = publish_link_open(client, &credential, signals_are_kept, &err);
    if (!code)
        warn_of_other_clusters(client, command);
    return code ? cmd_fail_reading(command, code, &err) : CMD_OK;
}

int publisher_join_or_open(struct client *client, const char *command, const char *file,
                           const struct remote_options *options)
{
    struct err err = {0};
    if (file)
        return publisher_join(client, command, file, options->data);
    if (options->endpoints)
        return cmd_usage(command, "this command needs a local member, not --endpoints");
    enum err_code code = client_open_at(client, options, &err);
    return code ? cmd_fail_reading(command, code, &err) : CMD_OK;
}
