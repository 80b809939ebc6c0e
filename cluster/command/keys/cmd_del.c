/* concordfs del: keys, and with them what the filesystem knows of them.
 *
 * A range of more than DELETE_ONCE_KEYS keys is deleted in parts, each in a revision of its own, so that others need not
 * wait for the whole.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/mount_path.h"
#include "proto/base/limits.h"

static const char help[] = "usage: concordfs del [OPTION..] KEY\n"
                           "       concordfs del [OPTION..] --range KEY END\n"
                           "\n"
                           "Deletes a key, or every key from KEY up to END (exclusive), and prints "
                           "how many there were. Up to\n"
                           "2,500 keys are deleted in one revision, more of them in parts. Old "
                           "revisions keep them until a\n"
                           "compaction.\n"
                           "\n" OPTIONS_HELP "\n"
                           "Examples:\n"
                           "  concordfs del /app/port\n"
                           "  concordfs del --prefix /app/old/\n"
                           "\n"
                           "Exit status: 0 deleted, 1 failed, 2 usage, 3 nothing was there.\n";

struct del {
    struct flags flags;
    struct cmd_keys keys;
    bool want_previous, is_range;
    enum cmd_format format;
    struct bytes key;                   /* of what is left */
    struct buf end, place;              /* place: of a key behind the first part */
    bool is_in_parts;
    /* what was done */
    struct client_header header;
    int64_t deleted;
    struct kv_item *previous;           /* in arena */
    size_t previous_count, previous_capacity;
    struct arena arena;
};

static const struct option_row options[] = {
    {"prefix", 0, NULL, "every key that starts with KEY", OPTION_FLAG(struct del, keys.is_prefix)},
    {"from-key", 0, NULL, "every key from KEY on (all of them when KEY is empty)",
     OPTION_FLAG(struct del, keys.is_from_key)},
    {"range", 0, NULL, "every key from KEY up to END", OPTION_FLAG(struct del, is_range)},
    {"prev-kv", 0, NULL, "print the deleted keys and values, too",
     OPTION_FLAG(struct del, want_previous)},
    {OPTION_FORMAT(struct del, format)},
    FLAGS(struct del, flags),
    {0},
};

/* ---- one request ---- */

static void keep_previous(struct del *del, const struct kv_item *item)
{
    if (del->previous_count == del->previous_capacity) {
        size_t capacity = del->previous_capacity ? 2 * del->previous_capacity : 64;
        struct kv_item *more = ARENA_NEW_ARRAY(&del->arena, struct kv_item, capacity);
        if (del->previous_count)
            memcpy(more, del->previous, del->previous_count * sizeof *more);
        del->previous = more;
        del->previous_capacity = capacity;
    }
    struct kv_item *kept = &del->previous[del->previous_count++];
    *kept = *item;
    kept->key = arena_copy(&del->arena, item->key);
    kept->value = arena_copy(&del->arena, item->value);
}

/* Deletes from del->key to end. */
static enum err_code del_call(struct del *del, struct client *client, struct bytes end,
                              struct err *err)
{
    struct socket_response response;
    struct kv_op op = {.kind = KV_OP_DELETE,
                       .del = {.key = del->key, .range_end = end,
                               .want_previous = del->want_previous}};
    struct socket_request request = {.kind = SOCKET_TXN,
                                     .txn = {.success = &op, .success_count = 1}};
    enum err_code code = client_call(client, &request, &response, err);
    if (code != ERR_OK)
        return code;
    const struct kv_op_result *result = response.result.txn.results;
    if (response.result.txn.count != 1 || result->kind != KV_OP_DELETE)
        return err_set(err, ERR_CORRUPT, "the member sent an unexpected response to the delete request");
    for (int64_t i = 0; result->del.previous && i < result->del.deleted; i++)
        keep_previous(del, &result->del.previous[i]);
    del->header = print_header_of(&response);
    del->deleted += result->del.deleted;
    return ERR_OK;
}

/* ---- parts ---- */

/* What the next keys are: where parts of them begin. */
struct look {
    struct arena arena;
    struct bytes begins[DELETE_LOOK_KEYS / DELETE_PART_KEYS];   /* the first key behind each part */
    size_t parts;
    size_t keys;
    bool more;                          /* behind the last part */
};

static void look_note(struct look *look, const struct kv_range_result *found)
{
    arena_clear(&look->arena);
    look->parts = 0;
    look->keys = found->count;
    look->more = found->more;
    for (size_t i = DELETE_PART_KEYS; i < found->count; i += DELETE_PART_KEYS)
        look->begins[look->parts++] = arena_copy(&look->arena, found->items[i].key);
}

/* Looks at what is left, at fewer keys when they are so long that no answer holds them. */
static enum err_code look_ahead(const struct del *del, struct client *client, struct look *look,
                                struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = del->key, .range_end = buf_bytes(&del->end),
                                               .limit = DELETE_LOOK_KEYS, .keys_only = true,
                                               .any_total = true}};
    enum err_code code = client_call(client, &request, &response, err);
    while (code == ERR_TOO_BIG && request.range.limit > 2 * DELETE_PART_KEYS) {
        request.range.limit /= 2;
        code = client_call(client, &request, &response, err);
    }
    if (code == ERR_OK)
        look_note(look, &response.result.range);
    return code;
}

/* Deletes the parts that were found, and the last one when nothing is behind it. */
static enum err_code del_found(struct del *del, struct client *client, const struct look *look,
                               bool *ret_done, struct err *err)
{
    for (size_t i = 0; i < look->parts; i++) {
        enum err_code code = del_call(del, client, look->begins[i], err);
        if (code != ERR_OK)
            return code;
        buf_assign(&del->place, look->begins[i]);
        del->key = buf_bytes(&del->place);
    }
    enum err_code code = look->more ? ERR_OK : del_call(del, client, buf_bytes(&del->end), err);
    *ret_done = code == ERR_OK && !look->more;
    return code;
}

static enum err_code del_step(struct del *del, struct client *client, struct look *look,
                              bool *ret_done, struct err *err)
{
    enum err_code code = look_ahead(del, client, look, err);
    if (code != ERR_OK)
        return code;
    bool is_large = look->more || look->keys > DELETE_ONCE_KEYS;
    if (is_large && !del->is_in_parts)
        fprintf(stderr, "concordfs del: more than %d keys: they are deleted in parts, not in one revision\n",
                DELETE_ONCE_KEYS);
    del->is_in_parts |= is_large;
    look->parts = del->is_in_parts ? look->parts : 0;
    code = del_found(del, client, look, ret_done, err);
    return code == ERR_TOO_WIDE ? ERR_OK : code;    /* others made thousands of keys there: look again */
}

static enum err_code del_range(struct del *del, struct client *client, struct err *err)
{
    struct look look = {0};
    bool is_done = false;
    enum err_code code = ERR_OK;
    while (code == ERR_OK && !is_done)
        code = del_step(del, client, &look, &is_done, err);
    arena_release(&look.arena);
    if (code != ERR_OK && del->deleted) {
        struct err cause = *err;
        err_set(err, code, "%" PRId64 " keys were deleted before this error: %s", del->deleted, cause.text);
    }
    return code;
}

/* ---- the answer ---- */

static void del_print_json(const struct del *del)
{
    putchar('{');
    print_json_header(&del->header);
    if (del->deleted)
        printf(",\"deleted\":%" PRId64, del->deleted);
    for (size_t i = 0; i < del->previous_count; i++) {
        fputs(i ? "," : ",\"prev_kvs\":[", stdout);
        print_json_item(&del->previous[i]);
    }
    fputs(del->previous_count ? "]}\n" : "}\n", stdout);
}

static void del_print_fields(const struct del *del)
{
    print_fields_header(&del->header);
    printf("\"Deleted\" : %" PRId64 "\n", del->deleted);
    for (size_t i = 0; i < del->previous_count; i++)
        print_fields_item("Prev", &del->previous[i]);
}

static void del_print_plain(const struct del *del)
{
    printf("%" PRId64 "\n", del->deleted);
    for (size_t i = 0; i < del->previous_count; i++) {
        print_name_line(del->previous[i].key);
        print_line(del->previous[i].value);
    }
}

/* What was done is printed also when a later part failed. */
static int del_run(struct del *del)
{
    struct client client = {0};
    struct err err = {0};
    enum err_code code = client_open_at(&client, &del->flags.remote, &err);
    if (code == ERR_OK)
        code = del->end.size ? del_range(del, &client, &err) : del_call(del, &client, BYTES_EMPTY, &err);
    if (code == ERR_OK && !del->deleted)
        mount_path_warn(&client, "del", del->key);
    if (code == ERR_OK || del->deleted) {
        if (del->format == CMD_JSON)
            del_print_json(del);
        else if (del->format == CMD_FIELDS)
            del_print_fields(del);
        else
            del_print_plain(del);
    }
    client_close(&client);
    if (code != ERR_OK)
        return cmd_fail("del", code, &err);
    return cmd_finish("del", del->deleted ? CMD_OK : CMD_NOT_FOUND);
}

/* Refuses the spellings that an empty variable, or the habits of rm, lead to. */
static int check_keys(const struct del *del, const struct command_line *line)
{
    if (del->keys.is_prefix && !line->words[0][0])
        return cmd_usage("del", CMD_EMPTY_PREFIX);
    if (del->is_range != (line->count == 2))
        return cmd_usage("del", del->is_range ? "--range needs KEY and END" : CMD_TWO_KEYS);
    return CMD_OK;
}

static int del_main(void *state, struct command_line *line)
{
    struct del *del = state;
    int status = cmd_parse_keys("del", del->keys, line->count, line->words, &del->key, &del->end);
    if (status == CMD_OK)
        status = check_keys(del, line);
    if (status == CMD_OK)
        status = flags_complete(&del->flags, line);
    if (status == CMD_OK)
        status = del_run(del);
    buf_release(&del->end);
    buf_release(&del->place);
    arena_release(&del->arena);
    return status;
}

COMMAND(del, CMD_GROUP_KEYS, "KEY [END]", "delete keys", help, options, del_main,
        CMD_STATE(struct del), CMD_OPERANDS("KEY", 2));
