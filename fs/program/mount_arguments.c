#include "fs/program/mount_arguments.h"

#include <getopt.h>
#include <stdio.h>
#include <unistd.h>

#include "cluster/command/daemon.h"
#include "proto/base/check.h"

static void mount_help(void)
{
    printf("usage: concordfs mount [-f] [-o OPTION,...] [--data DATA] [OPTION..] DIR\n\n"
           "Mounts the files of the cluster on DIR. With a new data folder it creates a cluster of "
           "one\n"
           "member, unless --cluster or --join is given. With the invitation of a host, or with "
           "--endpoints,\n"
           "it makes a client mount instead: a read-only local copy of one prefix, which is no "
           "member.\n\n"
           "  -f, --foreground   stay in the foreground, write messages to standard error\n"
           "  -o OPTION,...      prefix=KEY/ timeo=5s reads=strict|lease|local\n"
           "                     locks=cluster|local\n"
           "                     ro uid=N gid=N fmask=022 dmask=022 max_file_size=1M allow_other\n"
           "                     noallow_other noexec sync inotify=on|off fence=file|mount\n"
           "                     restart=on|off restart_limit=3 data=DATA name=NAME\n"
           "                     listen=H:P advertise=H:P join=H:P learner listen_client=H:P\n"
           "                     advertise_client=URL listen_metrics=H:P watch_progress=TIME\n"
           "                     listen_hosts=H:P advertise_hosts=H:P\n"
           "                     cert=FILE key=FILE client_ca=FILE\n"
           "                     peer_cert=FILE peer_key=FILE peer_ca=FILE\n"
           "                     on_change=COMMAND on_change_timeout=TIME endpoints=LIST\n"
           "                     cacert=FILE login=NAME password_file=FILE\n"
           "  -d, --data DATA    data folder; each client mount has a default of its own\n"
           "      --on-change COMMAND      run it with sh after files have changed\n"
           "      --on-change-timeout TIME kill it after this time; default: 60s\n"
           "Client mounts, which also take --name, and for etcd --cert and --key:\n"
           "      --join FILE        mount with an invitation (concordfs host invite); -: standard "
           "input.\n"
           "                         Later starts do not need it\n"
           "      --endpoints LIST   mount -o prefix= of a plain etcd at HOST:PORT,...\n"
           "      --cacert F         verify etcd with this authority\n"
           "      --user NAME --password-file F  log in to etcd; without the file, set "
           "CONCORDFS_PASSWORD\n"
           "Members:\n" DAEMON_OPTIONS_HELP "\n"
           "  concordfs mount ~/cfg\n"
           "  concordfs mount -o prefix=/app/ --data /srv/concordfs /etc/app\n"
           "  concordfs mount --join web.inv --on-change 'nginx -t && nginx -s reload' "
           "/etc/nginx/conf.d\n"
           "  concordfs mount --endpoints 10.0.0.1:2379 -o prefix=/app/ /etc/app\n"
           "  ssh a concordfs member invite | concordfs mount --join - ~/cfg\n");
}

/* These are other spellings of options of -o, which allow commas. */
enum {
    OPTION_ON_CHANGE = 256,
    OPTION_ON_CHANGE_TIMEOUT,
    OPTION_ENDPOINTS,
    OPTION_CACERT,
    OPTION_USER,
    OPTION_PASSWORD_FILE,
    OPTION_END
};
static const char *const option_names[OPTION_END - OPTION_ON_CHANGE] = {
    "on_change", "on_change_timeout", "endpoints", "cacert", "login", "password_file"};

static const struct option long_options[] = {
    {"foreground", no_argument, NULL, 'f'},
    {"data", required_argument, NULL, 'd'},
    {"help", no_argument, NULL, 'h'},
    {"on-change", required_argument, NULL, OPTION_ON_CHANGE},
    {"on-change-timeout", required_argument, NULL, OPTION_ON_CHANGE_TIMEOUT},
    {"endpoints", required_argument, NULL, OPTION_ENDPOINTS},
    {"cacert", required_argument, NULL, OPTION_CACERT},
    {"user", required_argument, NULL, OPTION_USER},
    {"password-file", required_argument, NULL, OPTION_PASSWORD_FILE},
    DAEMON_LONG_OPTIONS,
    {NULL, 0, NULL, 0},
};

/* What -o said of the member; an option of its own goes before it. */
static void take_member_options(const struct mount_options *from, struct start_options *to)
{
    to->name = to->name ? to->name : from->member_name;
    to->listen = to->listen ? to->listen : from->listen;
    to->advertise = to->advertise ? to->advertise : from->advertise;
    to->join = to->join ? to->join : from->join;
    to->learner |= from->learner;
    to->listen_client = to->listen_client ? to->listen_client : from->listen_client;
    to->advertise_client = to->advertise_client ? to->advertise_client : from->advertise_client;
    to->listen_hosts = to->listen_hosts ? to->listen_hosts : from->listen_hosts;
    to->advertise_hosts = to->advertise_hosts ? to->advertise_hosts : from->advertise_hosts;
    to->listen_metrics = to->listen_metrics ? to->listen_metrics : from->listen_metrics;
    to->progress = to->progress ? to->progress : from->progress;
    to->certificate = to->certificate ? to->certificate : from->certificate;
    to->key = to->key ? to->key : from->key;
    to->client_authority = to->client_authority ? to->client_authority : from->client_authority;
    to->peer_certificate = to->peer_certificate ? to->peer_certificate : from->peer_certificate;
    to->peer_key = to->peer_key ? to->peer_key : from->peer_key;
    to->peer_authority = to->peer_authority ? to->peer_authority : from->peer_authority;
}

const char *mount_arguments_member_option(const struct mount_arguments *arguments)
{
    const struct start_options *start = &arguments->start;
    const struct {
        const char *name;
        bool is_given;
    } options[] = {
        {"--listen", start->listen},
        {"--advertise", start->advertise},
        {"--cluster", start->cluster},
        {"--peer", start->peer_count},
        {"--learner", start->learner},
        {"--listen-client", start->listen_client},
        {"--advertise-client", start->advertise_client},
        {"--listen-hosts", start->listen_hosts},
        {"--advertise-hosts", start->advertise_hosts},
        {"--listen-metrics", start->listen_metrics},
        {"--watch-progress", start->progress},
        {"--cert", start->certificate && !arguments->options.endpoints},
        {"--key", start->key && !arguments->options.endpoints},
        {"--client-ca", start->client_authority},
        {"--peer-cert", start->peer_certificate},
        {"--peer-key", start->peer_key},
        {"--peer-ca", start->peer_authority},
        {"--auth-token", start->token},
        {"--auth-token-ttl", start->token_ttl_s},
        {"--bcrypt-cost", start->password_cost},
    };
    for (size_t i = 0; i < ARRAY_COUNT(options); i++)
        if (options[i].is_given)
            return options[i].name;
    return NULL;
}

static int complete(struct mount_arguments *arguments, const char *directory)
{
    const struct mount_options *options = &arguments->options;
    const struct start_options *start = &arguments->start;
    take_member_options(options, &arguments->start);
    if (options->on_change && !options->on_change[0])
        return cmd_usage("mount", "the command of --on-change is empty");
    if (options->on_change_timeout_ms && !options->on_change)
        return cmd_usage("mount", "--on-change-timeout needs --on-change");
    if (options->endpoints && start->join)
        return cmd_usage("mount", "only one of --endpoints and --join");
    if (options->endpoints && !start->certificate != !start->key)
        return cmd_usage("mount", "--cert and --key go together");
    if (!options->endpoints && (options->authority || options->login || options->password_file))
        return cmd_usage("mount", "--cacert, --user and --password-file need --endpoints");
    arguments->directory = directory;
    return CMD_OK;
}

static void init(struct mount_arguments *arguments)
{
    *arguments = (struct mount_arguments){0};
    mount_options_init(&arguments->options, getuid(), getgid(), geteuid() == 0);
}

int mount_arguments_parse(struct mount_arguments *ret, int argc, char **argv)
{
    struct err err;
    enum err_code code = ERR_OK;
    int option;
    init(ret);
    optind = 1;
    while (!code && (option = getopt_long(argc, argv, "fo:d:h", long_options, NULL)) != -1) {
        if (option == 'h') {
            mount_help();
            return cmd_finish("mount", CMD_OK);
        }
        if (option == 'f')
            ret->foreground = true;
        else if (option == 'd')
            ret->options.data_path = optarg;
        else if (option == 'o')
            code = mount_options_parse(&ret->options, optarg, &err);
        else if (option >= OPTION_ON_CHANGE && option < OPTION_END)
            code = mount_options_set(&ret->options, option_names[option - OPTION_ON_CHANGE], optarg,
                                     &err);
        else if (!daemon_take_option(option, optarg, &ret->start))
            return cmd_usage("mount", "unknown or incomplete option");
    }
    if (code)
        return cmd_usage("mount", "%s", err.text);
    if (argc - optind != 1)
        return cmd_usage("mount", "one DIR is needed");
    return complete(ret, argv[optind]);
}

/* SOURCE DIR [-sfnv] [-o OPTIONS] [-t TYPE]. SOURCE has no meaning. */
int mount_arguments_parse_helper(struct mount_arguments *ret, int argc, char **argv)
{
    struct err err;
    const char *text = "";
    bool is_fake = false, is_verbose = false;
    init(ret);
    ret->is_helper = true;
    for (int option; (option = getopt(argc, argv, ":sfnvo:t:")) != -1;) {
        switch (option) {
        case 's':
            ret->options.is_sloppy = true;
            break;
        case 'f':
            is_fake = true;
            break;
        case 'v':
            is_verbose = true;
            break;
        case 'o':
            text = optarg;
            break;
        case 'n':
        case 't':
            break;
        default:
            return cmd_bad_option("mount", option, argv);
        }
    }
    if (argc - optind != 2)
        return cmd_usage("mount", "SOURCE and DIR are needed");
    if (mount_options_parse(&ret->options, text, &err) != ERR_OK)
        return cmd_usage("mount", "%s", err.text);
    const char *directory = argv[optind + 1];
    if (is_verbose)
        fprintf(stderr, "concordfs: %s \"%s\" with %s\n", is_fake ? "would mount" : "mounting",
                directory, text);
    return is_fake ? CMD_OK : complete(ret, directory);
}
