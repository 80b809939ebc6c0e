/* concordfs host invitations. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/fleet/cmd_host.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/output/table.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"
#include "mvcc/history/publisher.h"

#define REFUNDS_SIZE 64

/* Describes the uses that were returned. Their hosts may have read the prefix, so they are shown:
 * otherwise a leaked invitation could look unused. */
static void format_refunds(const struct fleet_invitation *record, char ret[REFUNDS_SIZE])
{
    ret[0] = '\0';
    if (record->is_ephemeral)
        (void)snprintf(ret, REFUNDS_SIZE, "ephemeral, %" PRId64 " returned", record->refunded);
    else if (record->refunded)
        (void)snprintf(ret, REFUNDS_SIZE, "also used by %" PRId64 " failed mount%s",
                       record->refunded, host_admin_plural((size_t)record->refunded));
}

static void print_record(void *context, const struct fleet_invitation *record)
{
    char refunds[REFUNDS_SIZE];
    (void)context;
    format_refunds(record, refunds);
    terminal_print_line(
        stdout, "%016" PRIx64 "  %s  %.*s  used %" PRId64 " of %" PRId64 "  %s %s%s%s",
        fleet_invitation_id(record->hash), record->group, (int)record->prefix.size,
        (const char *)record->prefix.data, record->used, record->uses,
        record->expires > host_admin_now() ? "until" : "expired",
        readable_utc(record->expires / NS_PER_S).text, refunds[0] ? "  " : "", refunds);
}

static const char *kind_of(const struct publisher *record)
{
    return record->is_read_only ? "read-only" : "publishes";
}

static enum err_code print_publisher(void *context, const struct kv_item *item)
{
    struct publisher record;
    (void)context;
    if (publisher_decode(item->value, &record))
        terminal_print_line(
            stdout, "%016" PRIx64 "  %s  %.*s  %s  %s %s", publisher_id(record.hash), record.name,
            (int)record.prefix.size, (const char *)record.prefix.data, kind_of(&record),
            !record.expires || record.expires > host_admin_now() ? "until" : "expired",
            record.expires ? readable_utc(record.expires / NS_PER_S).text : "revoked");
    return ERR_OK;
}

/* ---- a terminal ---- */

static void add_expiry(struct table *table, kv_time expires)
{
    kv_time left = expires - host_admin_now();
    if (!expires)
        table_add_format(table, COLOR_GREEN, "never");
    else if (left > 0)
        table_add_format(table, COLOR_GREEN, "in %s", readable_duration(left / NS_PER_S).text);
    else
        table_add_format(table, COLOR_RED, "expired");
}

static void add_record(void *table, const struct fleet_invitation *record)
{
    char refunds[REFUNDS_SIZE];
    format_refunds(record, refunds);
    table_add_format(table, COLOR_NONE, "%016" PRIx64, fleet_invitation_id(record->hash));
    table_add(table, COLOR_NONE, bytes_of_text(record->group));
    table_add(table, COLOR_NONE, record->prefix);
    table_add_format(table, record->used < record->uses ? COLOR_NONE : COLOR_YELLOW,
                     "%" PRId64 " of %" PRId64, record->used, record->uses);
    add_expiry(table, record->expires);
    table_add(table, COLOR_NONE, bytes_of_text(refunds));
}

static enum err_code add_publisher(void *table, const struct kv_item *item)
{
    struct publisher record;
    if (!publisher_decode(item->value, &record))
        return ERR_OK;
    table_add_format(table, COLOR_NONE, "%016" PRIx64, publisher_id(record.hash));
    table_add(table, COLOR_NONE, bytes_of_text(record.name));
    table_add(table, COLOR_NONE, record.prefix);
    table_add(table, COLOR_NONE, BYTES_EMPTY);
    add_expiry(table, record.expires);
    table_add(table, COLOR_NONE, bytes_of_text(kind_of(&record)));
    return ERR_OK;
}

static int list_table(struct host_admin *admin)
{
    struct table table = TABLE("ID", "NAME", "PREFIX", "USED", "EXPIRES", "NOTE");
    table.has_notes = true;
    enum err_code code = host_admin_walk_invitations(admin, add_record, &table);
    if (!code)
        code = host_admin_walk(admin, PUBLISHER_PREFIX, add_publisher, &table);
    if (!code)
        table_print(&table);
    table_release(&table);
    return code ? cmd_fail_reading("host", code, &admin->err) : cmd_finish("host", CMD_OK);
}

/* ---- JSON ---- */

static struct json_t *pack_id(uint64_t id)
{
    struct buf text = {0};
    buf_append_format(&text, "%016" PRIx64, id);
    return pack_take(&text);
}

/* expires 0: never. */
static void add_validity(struct json_t *json, struct bytes prefix, kv_time expires)
{
    pack_add(json, "{so so? sb}", "prefix", pack_bytes(prefix), "expires",
             pack_number_if(expires != 0, expires / NS_PER_S), "expired",
             expires && expires <= host_admin_now());
}

static void pack_record(void *array, const struct fleet_invitation *record)
{
    struct json_t *json = pack("{so ss so}", "id", pack_id(fleet_invitation_id(record->hash)),
                               "kind", "host", "group", pack_bytes(bytes_of_text(record->group)));
    add_validity(json, record->prefix, record->expires);
    pack_add(json, "{sI sI sI sb}", "uses", (long long)record->uses, "used",
             (long long)record->used, "returned", (long long)record->refunded, "ephemeral",
             record->is_ephemeral);
    pack_element(array, json);
}

static enum err_code pack_publisher(void *array, const struct kv_item *item)
{
    struct publisher record;
    if (!publisher_decode(item->value, &record))
        return ERR_OK;
    struct json_t *json = pack("{so ss so}", "id", pack_id(publisher_id(record.hash)), "kind",
                               "publish", "name", pack_bytes(bytes_of_text(record.name)));
    add_validity(json, record.prefix, record.expires);
    pack_add(json, "{sb}", "read_only", record.is_read_only);
    pack_element(array, json);
    return ERR_OK;
}

static int list_json(struct host_admin *admin)
{
    struct json_t *array = pack("[]");
    enum err_code code = host_admin_walk_invitations(admin, pack_record, array);
    if (!code)
        code = host_admin_walk(admin, PUBLISHER_PREFIX, pack_publisher, array);
    struct buf text = {0};
    pack_format(pack("{so}", "invitations", array), PACK_LINE, &text);
    if (!code)
        terminal_write(stdout, buf_bytes(&text), TERMINAL_JSON);
    buf_release(&text);
    return code ? cmd_fail_reading("host", code, &admin->err) : cmd_finish("host", CMD_OK);
}

int cmd_host_invitations(struct host_admin *admin)
{
    if (admin->is_json)
        return list_json(admin);
    if (terminal_is_shown(stdout))
        return list_table(admin);
    enum err_code code = host_admin_walk_invitations(admin, print_record, NULL);
    if (!code)
        code = host_admin_walk(admin, PUBLISHER_PREFIX, print_publisher, NULL);
    return code ? cmd_fail_reading("host", code, &admin->err) : cmd_finish("host", CMD_OK);
}
