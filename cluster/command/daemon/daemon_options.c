/* The long options of a member, from cluster/start/option_table.h. See daemon.h. */
#include "cluster/command/daemon/daemon.h"

static int take_peers(const struct option_use *use)
{
    struct start_options *start = container_of(use->field, struct start_options, peers);
    if (start->peer_count == ARRAY_COUNT(start->peers))
        return cmd_usage(use->command, "--peer is given more than %zu times", start->peer_count);
    start->peers[start->peer_count++] = use->value;
    return CMD_OK;
}

static int take_yes_no(const struct option_use *use)
{
    *(const char **)use->field = use->value ? use->value : "yes";
    return CMD_OK;
}

#define TEXT(field) OPTION_TEXT(struct start_options, field)
#define FLAG(field) OPTION_FLAG(struct start_options, field)
#define YES_NO(field)                                                                              \
    OPTION_CALL(struct start_options, field, take_yes_no), .is_value_optional = true,              \
                                                           .choices = "yes no"
#define ROW(field, name, mount_name, kind, users, line, type, ...)                                 \
    {name, 0, __VA_ARGS__, kind(field)},

const struct option_row daemon_option_rows[] = {
    // clang-format off
    START_CLUSTER_OPTIONS(ROW, ROW)
    START_HOST_OPTIONS(ROW, ROW)
    START_CLIENT_OPTIONS(ROW, ROW)
    START_OTHER_OPTIONS(ROW, ROW)
    // clang-format on
    {.help = "  These options are stored in the data folder at the first start; later starts do "
             "not need them."},
    {"peer", 0, "LIST",
     "also look for these members at these addresses, in this run only: NAME=H:P,...",
     OPTION_CALL(struct start_options, peers, take_peers)},
    {0},
};
