/* concordfs bench: load on a server of etcd's API, ours or etcd's own. */
#include <getopt.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/command/cmd.h"
#include "cluster/command/load.h"
#include "cluster/client/remote.h"
#include "proto/base/limits.h"
#include "proto/base/units.h"

static const char help[] =
    "usage: concordfs bench put|fill|get|range|list|count|txn|watch|lease [OPTION..]\n"
    "\n"
    "Measures a server of etcd's API. Each client sends its next request when it has its answer. "
    "Writes keys below\n"
    "/bench/ of that server. put draws its keys, and fill writes each in turn. range reads all "
    "keys, list\n"
    "does so in pages at one revision, and count counts them.\n"
    "\n"
    "  --endpoints LIST    the servers, HOST:PORT,...; default: 127.0.0.1:2379\n"
    "  --cacert FILE       encrypts: certificates of authorities that may have signed the "
    "servers'\n"
    "  --cert FILE, --key FILE     who the clients are\n"
    "  --clients N         clients at a time; default: 1. For watch: watchers of one key\n"
    "  --conns N           connections that they share; default: one for each client, at most 100\n"
    "  --total N           requests of all clients, or events of all watchers; default: 10000\n"
    "  --keys N            keys that are written or read; default: 10000\n"
    "  --prefix KEY        of these keys; default: /bench/\n"
    "  --namespaces N      names keys as Kubernetes does, PREFIX NAMESPACE/NAME, in N namespaces\n"
    "  --limit N           keys in a range or page; default: all, for list 500\n"
    "  --random            random values, and ranges that differ each time\n"
    "  --val-size N        bytes in a value; default: 256\n"
    "  --rate N            requests a second of all clients; default: as many as are answered\n"
    "\n"
    "Examples:\n"
    "  concordfs bench put --clients 64 --total 100000\n"
    "  concordfs bench get --endpoints a:2379,b:2379,c:2379 --clients 64\n"
    "\n"
    "Exit status: 0 all requests succeeded, 1 some failed, 2 usage.\n";

enum {
    OPTION_ENDPOINTS = 256,
    OPTION_CLIENTS,
    OPTION_CONNECTIONS,
    OPTION_TOTAL,
    OPTION_KEYS,
    OPTION_PREFIX,
    OPTION_NAMESPACES,
    OPTION_LIMIT,
    OPTION_RANDOM,
    OPTION_SIZE,
    OPTION_RATE,
    OPTION_CACERT,
    OPTION_CERT,
    OPTION_KEY
};

static const struct option options[] = {
    {"endpoints", required_argument, NULL, OPTION_ENDPOINTS},
    {"clients", required_argument, NULL, OPTION_CLIENTS},
    {"conns", required_argument, NULL, OPTION_CONNECTIONS},
    {"total", required_argument, NULL, OPTION_TOTAL},
    {"keys", required_argument, NULL, OPTION_KEYS},
    {"prefix", required_argument, NULL, OPTION_PREFIX},
    {"namespaces", required_argument, NULL, OPTION_NAMESPACES},
    {"limit", required_argument, NULL, OPTION_LIMIT},
    {"random", no_argument, NULL, OPTION_RANDOM},
    {"val-size", required_argument, NULL, OPTION_SIZE},
    {"rate", required_argument, NULL, OPTION_RATE},
    {"cacert", required_argument, NULL, OPTION_CACERT},
    {"cert", required_argument, NULL, OPTION_CERT},
    {"key", required_argument, NULL, OPTION_KEY},
    {"help", no_argument, NULL, 'h'},
    {0},
};

static int take_number(const char *name, long most, long *ret)
{
    long long number;
    if (cmd_parse_number(optarg, 1, most, &number) != ERR_OK)
        return cmd_usage("bench", "%s is no number from 1 to %ld: \"%s\"", name, most, optarg);
    *ret = (long)number;
    return CMD_OK;
}

static int take_size(long *ret)
{
    uint64_t size;
    if (!units_bytes(bytes_of_text(optarg), &size) || size < 1 || size > 1000000)
        return cmd_usage("bench", "--val-size is no size from 1 to 1000000 bytes: \"%s\"", optarg);
    *ret = (long)size;
    return CMD_OK;
}

static int take_option(struct load_options *load, int option, char **argv)
{
    switch (option) {
    case OPTION_ENDPOINTS:
        load->endpoints = optarg;
        return CMD_OK;
    case OPTION_CACERT:
        load->server.authority = optarg;
        return CMD_OK;
    case OPTION_CERT:
        load->server.certificate = optarg;
        return CMD_OK;
    case OPTION_KEY:
        load->server.key = optarg;
        return CMD_OK;
    case OPTION_CLIENTS:
        return take_number("--clients", 100000, &load->clients);
    case OPTION_CONNECTIONS:
        return take_number("--conns", 10000, &load->connections);
    case OPTION_TOTAL:
        return take_number("--total", 100000000, &load->total);
    case OPTION_KEYS:
        return take_number("--keys", 99999999, &load->keys);
    case OPTION_PREFIX:
        load->prefix = optarg;
        if (!*optarg || strlen(optarg) > LOAD_PREFIX_SIZE_MAX)
            return cmd_usage("bench", "--prefix must have 1 to %d bytes", LOAD_PREFIX_SIZE_MAX);
        return CMD_OK;
    case OPTION_NAMESPACES:
        return take_number("--namespaces", 99999999, &load->namespaces);
    case OPTION_LIMIT:
        return take_number("--limit", 99999999, &load->limit);
    case OPTION_RANDOM:
        load->is_random = true;
        return CMD_OK;
    case OPTION_SIZE:
        return take_size(&load->value_size);
    case OPTION_RATE:
        return take_number("--rate", 10000000, &load->rate);
    default:
        return cmd_bad_option("bench", option, argv);
    }
}

static int take_kind(struct load_options *load, const char *word)
{
    static const char *const words[] = {"put",   "get",  "range", "txn",  "watch",
                                        "lease", "fill", "list",  "count"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (word && strcmp(word, words[i]) == 0) {
            load->kind = (enum load_kind)i;
            return CMD_OK;
        }
    if (word)
        return cmd_usage("bench", "unknown load: \"%s\"", word);
    return cmd_usage("bench", "put, fill, get, range, list, count, txn, watch or lease is needed");
}

/* ---- the result ---- */

static double at(const struct load_result *result, double part)
{
    long place = (long)((double)result->count * part);
    return result->count
               ? result->latencies_us[place < result->count ? place : result->count - 1] / 1000.0
               : 0;
}

/* A line for each doubling of the latency. */
static void print_histogram(const struct load_result *result)
{
    for (long i = 0; i < result->count;) {
        uint64_t bound = 64;
        while (bound <= result->latencies_us[i])
            bound *= 2;
        long first = i;
        while (i < result->count && result->latencies_us[i] < bound)
            i++;
        int stars = (int)((i - first) * 50 / result->count);
        printf("  below %9.3f ms %9ld %.*s\n", (double)bound / 1000, i - first, stars,
               "**************************************************");
    }
}

static void print_result(const struct load_result *result)
{
    printf("requests %ld, failed %ld, %.2f s\n", result->count, result->failed, result->seconds);
    printf("rate %.0f/s\n", result->seconds > 0 ? (double)result->count / result->seconds : 0);
    printf("p50 %.3f ms, p99 %.3f ms, longest %.3f ms\n", at(result, 0.5), at(result, 0.99),
           at(result, 1));
    print_histogram(result);
}

static int run(const struct load_options *load)
{
    struct load_result result;
    struct err err = {0};
    /* Otherwise the page faults for each large response cost as much as the server's work. */
    mallopt(M_MMAP_MAX, 0);
    mallopt(M_TRIM_THRESHOLD, 512 * MIB);
    enum err_code code = load_run(load, &result, &err);
    if (code == ERR_OK)
        print_result(&result);
    free(result.latencies_us);
    if (code != ERR_OK)
        return cmd_fail("bench", code, &err);
    if (result.failed) {
        err_set(&err, ERR_IO, "%ld requests failed, the first with %s", result.failed,
                result.first_failure);
        return cmd_fail("bench", ERR_IO, &err);
    }
    return cmd_finish("bench", CMD_OK);
}

int cmd_bench(int argc, char **argv)
{
    struct load_options load = {.endpoints = "127.0.0.1:2379",
                                .clients = 1,
                                .total = 10000,
                                .keys = 10000,
                                .value_size = 256,
                                .prefix = "/bench/",
                                .server.dial_timeout_ms = REMOTE_DIAL_MS};
    int status = CMD_OK, option;
    optind = 0;
    while (status == CMD_OK && (option = getopt_long(argc, argv, ":h", options, NULL)) != -1) {
        if (option == 'h') {
            fputs(help, stdout);
            return cmd_finish("bench", CMD_OK);
        }
        status = take_option(&load, option, argv);
    }
    if (status == CMD_OK)
        status = take_kind(&load, argv[optind]);
    if (status == CMD_OK && argc - optind > 1)
        status = cmd_usage("bench", "too many arguments");
    if (!load.connections)
        load.connections = load.clients < 100 ? load.clients : 100;
    if (load.kind == LOAD_WATCH)
        load.keys = 1;
    if (load.kind == LOAD_LIST && !load.limit)
        load.limit = 500;
    return status == CMD_OK ? run(&load) : status;
}
