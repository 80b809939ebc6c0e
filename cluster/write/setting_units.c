#include "cluster/write/setting_units.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "mvcc/index/config.h"
#include "proto/base/check.h"
#include "proto/base/units.h"
#include "proto/level.h"

bool setting_units_parse_time(struct bytes from, uint64_t *ret_seconds)
{
    return units_whole_time(from, 1000, ret_seconds);
}

static bool read_ms(struct bytes from, uint64_t *ret)
{
    return units_whole_time(from, 1, ret);
}

static const struct {
    const char *key;
    bool (*read)(struct bytes from, uint64_t *ret);
} settings[] = {
    {KV_CONFIG_PREFIX "max_file_size", units_bytes},
    {KV_CONFIG_PREFIX "quota", units_bytes},
    {KV_CONFIG_PREFIX "rename_bytes", units_bytes},
    {KV_CONFIG_PREFIX "rename_keys", units_count},
    {KV_CONFIG_PREFIX "heartbeat", read_ms},
    {KV_CONFIG_PREFIX "election", read_ms},
    {SETTING_HISTORY, setting_units_parse_time},
    {KV_CONFIG_PREFIX "verify", setting_units_parse_time},
};

/* ---- a short history ---- */

static bool is_short_history(const struct kv_put *put, uint64_t *ret_seconds)
{
    return bytes_equal(put->key, BYTES_LITERAL(SETTING_HISTORY)) &&
           setting_units_parse_time(put->value, ret_seconds) &&
           *ret_seconds < SETTING_SHORT_HISTORY_S;
}

static bool has_unit(struct bytes typed)
{
    for (size_t i = 0; i < typed.size; i++)
        if (isalpha(typed.data[i]))
            return true;
    return false;
}

bool setting_units_is_doubtful(const struct kv_put *put, uint64_t *ret_seconds)
{
    return is_short_history(put, ret_seconds) && !has_unit(put->value);
}

bool setting_units_had_unit(struct bytes stored)
{
    return stored.size && stored.data[stored.size - 1] == '\n';
}

/* ---- in a txn ---- */

static bool is_setting(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(KV_CONFIG_PREFIX));
}

static bool has_setting(const struct kv_op *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if ((ops[i].kind == KV_OP_PUT && is_setting(ops[i].put.key)) ||
            (ops[i].kind == KV_OP_TXN &&
             (has_setting(ops[i].txn.success, ops[i].txn.success_count) ||
              has_setting(ops[i].txn.failure, ops[i].txn.failure_count))))
            return true;
    return false;
}

/* Returns the value to store. The line that echo writes stays as it is, except for a short
 * history, which ends in unit_mark if and only if it has a unit. */
static struct bytes decimal(const struct kv_put *put, const char *unit_mark, struct arena *arena)
{
    char line[24];
    uint64_t number;
    if (is_short_history(put, &number)) {
        snprintf(line, sizeof(line), "%" PRIu64 "%s", number,
                 has_unit(put->value) ? unit_mark : "");
        return arena_copy(arena, bytes_of_text(line));
    }
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++) {
        if (!bytes_equal(put->key, bytes_of_text(settings[i].key)) ||
            !settings[i].read(put->value, &number))
            continue;
        snprintf(line, sizeof(line), "%" PRIu64 "\n", number);
        if (!bytes_equal(put->value, bytes_of_text(line)))
            return arena_copy(arena, units_trim(bytes_of_text(line)));
    }
    return put->value;
}

static const struct kv_op *typed_ops(const struct kv_op *ops, size_t count, struct arena *arena)
{
    if (!has_setting(ops, count))
        return ops;
    struct kv_op *copy = ARENA_NEW_ARRAY(arena, struct kv_op, count);
    memcpy(copy, ops, count * sizeof(*ops));
    for (size_t i = 0; i < count; i++) {
        if (copy[i].kind == KV_OP_PUT && is_setting(copy[i].put.key))
            copy[i].put.value = decimal(&copy[i].put, "\n", arena);
        else if (copy[i].kind == KV_OP_TXN)
            copy[i].txn = setting_units_convert_txn(&copy[i].txn, arena);
    }
    return copy;
}

struct kv_txn setting_units_convert_txn(const struct kv_txn *txn, struct arena *arena)
{
    struct kv_txn typed = *txn;
    typed.success = typed_ops(txn->success, txn->success_count, arena);
    typed.failure = typed_ops(txn->failure, txn->failure_count, arena);
    return typed;
}

enum err_code setting_units_convert_put(struct kv_put *put, struct arena *arena, struct err *err)
{
    uint64_t number;
    for (size_t i = 0; i < ARRAY_COUNT(settings) && !put->ignore_value; i++)
        if (bytes_equal(put->key, bytes_of_text(settings[i].key)) &&
            !settings[i].read(put->value, &number))
            return config_validate(LEVEL_KNOWN, bytes_skip(put->key, strlen(KV_CONFIG_PREFIX)),
                                   put->value, err);
    put->value = decimal(put, "s", arena);
    return ERR_OK;
}
