/* concordfs get: keys and their values. */
#include <stdio.h>

#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/mount_path.h"
#include "cluster/command/arguments/revision_argument.h"

static const char help[] =
    "usage: concordfs get [OPTION..] KEY [END]\n"
    "\n"
    "Prints a key and its value, or those of every key from KEY up to END (exclusive). A file at\n"
    "app/port of a mount is the key /app/port.\n"
    "\n"
    OPTIONS_HELP
    "\n"
    REVISION_ARGUMENT_HELP
    "\n"
    "Examples:\n"
    "  concordfs get /app/port\n"
    "  concordfs get --prefix /app/ --keys-only\n"
    "  concordfs get --rev 120 /app/port --print-value-only\n"
    "\n"
    "Exit status: 0 found, 1 failed, 2 usage, 3 nothing there (--count-only: 0).\n";

struct get {
    struct flags flags;
    struct cmd_keys keys;
    bool keys_only, count_only, values_only;
    enum cmd_format format;
    const char *revision;
    kv_rev pin_source;                  /* the revision that the pin of --rev has copied; 0: no pin */
    long long limit;
    struct bytes key;
    struct buf end;

    struct client_header header;
    size_t printed;
};

static const struct option_row options[] = {
    {"prefix", 0, NULL, "every key that starts with KEY (all of them when KEY is empty)",
     OPTION_FLAG(struct get, keys.is_prefix)},
    {"from-key", 0, NULL, "every key from KEY on", OPTION_FLAG(struct get, keys.is_from_key)},
    {"rev", 0, "WHEN", "as of this revision", OPTION_REVISION(struct get, revision, 0)},
    {"limit", 0, "N", "at most N keys", OPTION_NUMBER(struct get, limit, 0, INT64_MAX)},
    {"keys-only", 0, NULL, "without values", OPTION_FLAG(struct get, keys_only)},
    {"print-value-only", 0, NULL, "without keys", OPTION_FLAG(struct get, values_only)},
    {"count-only", 0, NULL, "print only the number of keys", OPTION_FLAG(struct get, count_only)},
    {.help = "plain (default), fields, or json with keys and values in base64",
     OPTION_FORMAT(struct get, format)},
    FLAGS(struct get, flags),
    {0},
};

static void get_print_plain(const struct get *get, const struct kv_item *item)
{
    if (!get->values_only)
        print_name_line(item->key);
    if (!get->keys_only)
        print_line(item->value);
}

static enum err_code get_each(void *context, const struct kv_item *stored)
{
    struct get *get = context;
    struct kv_item shown = *stored, *item = &shown;
    if (get->pin_source)
        shown.create_revision = shown.mod_revision = get->pin_source;
    if (get->format == CMD_PLAIN) {
        get_print_plain(get, item);
    } else if (get->format == CMD_FIELDS) {
        if (get->printed == 0)
            print_fields_header(&get->header);
        print_fields_item("", item);
    } else {
        if (get->printed == 0) {
            putchar('{');
            print_json_header(&get->header);
        }
        fputs(get->printed ? "," : ",\"kvs\":[", stdout);
        print_json_item(item);
    }
    get->printed++;
    return ERR_OK;
}

static void get_print_end(const struct get *get)
{
    if (get->format == CMD_PLAIN) {
        if (get->count_only)
            printf("%lld\n", (long long)get->header.total);
        return;
    }
    if (get->format == CMD_FIELDS) {
        if (!get->printed)
            print_fields_header(&get->header);
        printf("\"More\" : %s\n\"Count\" : %lld\n", get->header.more ? "true" : "false", (long long)get->header.total);
        return;
    }
    if (get->printed) {
        putchar(']');
    } else {
        putchar('{');
        print_json_header(&get->header);
    }
    if (get->header.more)
        fputs(",\"more\":true", stdout);
    if (get->header.total)
        printf(",\"count\":%lld", (long long)get->header.total);
    fputs("}\n", stdout);
}

static int get_run(struct get *get)
{
    struct client client = {0};
    struct err err = {0};
    struct client_range walk = {
        .range = {.key = get->key, .range_end = buf_bytes(&get->end),
                  .limit = get->limit, .keys_only = get->keys_only,
                  .count_only = get->count_only,
                  .any_total = get->format == CMD_PLAIN && !get->count_only},
        .context = get, .each = get_each};
    enum err_code code = client_open_at(&client, &get->flags.remote, &err);
    struct history_scope scope = revision_argument_scope(get->key);
    struct revision_argument when = {0};
    int status = CMD_OK;
    if (code == ERR_OK && get->revision)
        status = revision_argument_resolve(&client, "get", get->revision, &scope, REVISION_TO_READ, &when);
    walk.range.revision = when.revision;
    get->pin_source = kv_is_pin(when.revision) ? when.source : 0;
    if (code == ERR_OK && status == CMD_OK)
        code = client_range(&client, &walk, &get->header, &err);
    if (code == ERR_OK && status == CMD_OK && get->header.total == 0)
        mount_path_warn(&client, "get", get->key);
    client_close(&client);
    if (status != CMD_OK)
        return status;
    if (code != ERR_OK)
        return cmd_fail_reading("get", code, &err);
    get_print_end(get);
    if (get->header.total == 0 && !get->count_only)
        return cmd_fail_reading("get", err_set(&err, ERR_NOT_FOUND, "not found: \"%.*s\"",
                                       (int)get->key.size, (const char *)get->key.data), &err);
    return cmd_finish("get", CMD_OK);
}

static int get_main(void *state, struct command_line *line)
{
    struct get *get = state;
    if (get->keys_only && get->values_only)
        return cmd_usage("get", "give only one of --keys-only and --print-value-only");
    int status = cmd_parse_keys("get", get->keys, line->count, line->words, &get->key, &get->end);
    if (status == CMD_OK)
        status = flags_complete(&get->flags, line);
    if (status == CMD_OK)
        status = get_run(get);
    buf_release(&get->end);
    return status;
}

COMMAND(get, CMD_GROUP_KEYS, "KEY [END]", "print keys and their values", help, options, get_main,
        CMD_STATE(struct get), CMD_OPERANDS("KEY", 2));
