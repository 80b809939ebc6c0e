/* concordfs bench: load on a server of etcd's API, ours or etcd's own. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/command/keys/load.h"
#include "cluster/command/options.h"
#include "cluster/client/remote.h"
#include "proto/base/limits.h"
#include "proto/base/units.h"

static const char help[] =
    "usage: concordfs bench put|fill|get|range|list|count|txn|watch|lease [OPTION..]\n"
    "\n"
    "Measures a server of etcd's API, and writes keys below --prefix there. Each client waits for\n"
    "a response before its next request. put writes random keys, and fill each in turn. range\n"
    "reads all keys, list does so in pages at one revision, and count counts them.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs bench put --clients 64 --total 100000\n"
    "  concordfs bench get --endpoints a:2379,b:2379,c:2379 --clients 64\n"
    "\n"
    "Exit status: 0 all requests succeeded, 1 some failed, 2 usage.\n";

static int take_size(const struct option_use *use)
{
    uint64_t size;
    if (!units_bytes(bytes_of_text(use->value), &size) || size < 1 || size > 1000000)
        return cmd_usage("bench", "--val-size is not a size from 1 to 1000000 bytes: \"%s\"",
                         use->value);
    *(long long *)use->field = (long long)size;
    return CMD_OK;
}

static int take_prefix(const struct option_use *use)
{
    if (!*use->value || strlen(use->value) > LOAD_PREFIX_SIZE_MAX)
        return cmd_usage("bench", "--prefix must have 1 to %d bytes", LOAD_PREFIX_SIZE_MAX);
    return option_take_text(use);
}

static const struct option_row options[] = {
    {"endpoints", 0, "LIST", "the servers, HOST:PORT,...; default: 127.0.0.1:2379",
     OPTION_TEXT(struct load_options, endpoints), .is_address_list = true},
    {"cacert", 0, "FILE", "use TLS, and verify the servers with this authority",
     OPTION_TEXT(struct load_options, server.authority)},
    {"cert", 0, "FILE", "the certificate of the clients",
     OPTION_TEXT(struct load_options, server.certificate)},
    {"key", 0, "FILE", "the key of that certificate", OPTION_TEXT(struct load_options, server.key)},
    {"clients", 0, "N", "concurrent clients; default: 1. For watch: watchers of one key",
     OPTION_NUMBER(struct load_options, clients, 1, 100000)},
    {"conns", 0, "N", "connections that they share; default: one for each client, at most 100",
     OPTION_NUMBER(struct load_options, connections, 1, 10000)},
    {"total", 0, "N", "requests of all clients, or events of all watchers; default: 10000",
     OPTION_NUMBER(struct load_options, total, 1, 100000000)},
    {"keys", 0, "N", "keys that are written or read; default: 10000",
     OPTION_NUMBER(struct load_options, keys, 1, 99999999)},
    {"prefix", 0, "PREFIX", "the prefix of the keys; default: /bench/",
     OPTION_CALL(struct load_options, prefix, take_prefix)},
    {"namespaces", 0, "N", "names keys as Kubernetes does, PREFIX NAMESPACE/NAME, in N namespaces",
     OPTION_NUMBER(struct load_options, namespaces, 1, 99999999)},
    {"limit", 0, "N", "keys in a range or page; default: all, for list 500",
     OPTION_NUMBER(struct load_options, limit, 1, 99999999)},
    {"random", 0, NULL, "random values, and ranges that differ each time",
     OPTION_FLAG(struct load_options, is_random)},
    {"val-size", 0, "N", "bytes in a value; default: 256",
     OPTION_CALL(struct load_options, value_size, take_size)},
    {"rate", 0, "N", "total requests per second; default: no limit",
     OPTION_NUMBER(struct load_options, rate, 1, 10000000)},
    {0},
};

/* In the order of enum load_kind. */
static const char *const kinds[] = {"put",   "get",  "range", "txn",  "watch",
                                    "lease", "fill", "list",  "count"};

/* ---- the result ---- */

/* Returns the latency in ms at a quantile: part is 0.5 for the median. */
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
#ifdef __GLIBC__
    /* Otherwise the page faults for each large response cost as much as the server's work. */
    mallopt(M_MMAP_MAX, 0);
    mallopt(M_TRIM_THRESHOLD, 512 * MIB);
#endif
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

static int bench_main(void *state, struct command_line *line)
{
    struct load_options *load = state;
    if (line->action < 0)
        return cmd_usage("bench",
                         "put, fill, get, range, list, count, txn, watch or lease is needed");
    load->kind = (enum load_kind)line->action;
    if (!load->connections)
        load->connections = load->clients < 100 ? load->clients : 100;
    if (load->kind == LOAD_WATCH)
        load->keys = 1;
    if (load->kind == LOAD_LIST && !load->limit)
        load->limit = 500;
    return run(load);
}

COMMAND(bench, CMD_GROUP_DIAGNOSIS, "put|get|range|txn|..", "measure a server of the etcd API",
        help, options, bench_main,
        CMD_DEFAULTS(struct load_options, .endpoints = "127.0.0.1:2379", .clients = 1,
                     .total = 10000, .keys = 10000, .value_size = 256, .prefix = "/bench/",
                     .server.dial_timeout_ms = REMOTE_DIAL_MS),
        CMD_ACTIONS(kinds), .unknown_action = "unknown load");
