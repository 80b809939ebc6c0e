/* The clients' requests about history: restores, pins, scrubs and queries. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/member/node_internal.h"
#include "tests/sim/world/clients_internal.h"

#define RECENT_REVISIONS 40

enum operation_kind past_draw_kind(const struct world *world, struct client *client)
{
    /* A kind is listed as often as its weight says. OP_SECRET is a put of a value that a scrub must
     * erase from the disks. */
    static const enum operation_kind kinds[] = {
        OP_SECRET,  OP_SECRET,  OP_LOG, OP_LOG, OP_TIME,  OP_TIME,    OP_RESTORE,
        OP_RESTORE, OP_RESTORE, OP_PIN, OP_PIN, OP_UNPIN, OP_GET_PIN, OP_GET_PIN};
    enum operation_kind kind = kinds[rand_below(&client->rand, ARRAY_COUNT(kinds))];
    bool has_records = kind != OP_SECRET && kind != OP_LOG && kind != OP_TIME;
    if (has_records && !sim_has_restores(world->params))
        return OP_SECRET;
    return kind == OP_GET_PIN && !world->clients->pin_count ? OP_PIN : kind;
}

struct bytes past_secret(uint64_t tag, char ret[SECRET_SIZE])
{
    snprintf(ret, SECRET_SIZE, SECRET_PREFIX "%" PRIu64 ">", tag);
    return bytes_of_text(ret);
}

static struct history_scope draw_folder(struct client *client, const struct operation *operation)
{
    static const char *const folders[] = {"/k", "/k/00", "/k/01", "/k/02", HUGE_FOLDER};
    size_t count = ARRAY_COUNT(folders) - !sim_files_may_fill(operation->world->params);
    return (struct history_scope){HISTORY_TREE,
                                  bytes_of_text(folders[rand_below(&client->rand, count)])};
}

/* Returns the revision that reads one of the last pins. That pin may have been released. */
static kv_rev draw_pin(const struct clients *clients, struct client *client)
{
    size_t known = clients->pin_count < PINS_KNOWN ? clients->pin_count : PINS_KNOWN;
    return clients->pins[rand_below(&client->rand, known)];
}

/* Returns the revision to restore or pin. It is a pin, or a recent revision, which may be compacted
 * or up to two ahead of the host. */
static kv_rev draw_source(struct client *client, const struct operation *operation)
{
    const struct clients *clients = operation->world->clients;
    if (clients->pin_count && rand_below(&client->rand, 4) == 0)
        return draw_pin(clients, client);
    kv_rev revision = operation->newest + 2 - (kv_rev)rand_below(&client->rand, RECENT_REVISIONS);
    return revision > 0 ? revision : 1;
}

/* Fills in a restore, a pin, or the release of a pin. */
static void ask_change(struct client *client, struct operation *operation)
{
    struct history_change *change = &operation->change;
    *change = (struct history_change){.scope = draw_folder(client, operation)};
    operation->request.kind = KV_HISTORY_CHANGE;
    operation->request.change = change;
    operation->request.privileged = true;
    if (operation->kind == OP_RESTORE) {
        change->action = HISTORY_RESTORE;
        change->revision = draw_source(client, operation);
        change->may_be_empty = rand_below(&client->rand, 2);
        if (client->seen_key.size && rand_below(&client->rand, 4) == 0)
            change->scope = (struct history_scope){HISTORY_FILE, client->seen_key};
        return;
    }
    change->action = operation->kind == OP_PIN ? HISTORY_PIN : HISTORY_UNPIN;
    change->name = bytes_of_text(rand_below(&client->rand, 2) ? "one" : "two");
    if (operation->kind == OP_PIN && rand_below(&client->rand, 2))
        change->revision = draw_source(client, operation);
}

/* Fills in a query for the log of a folder, or for the revision at a recent time. */
static void ask_query(struct client *client, struct operation *operation, struct sim_host *host)
{
    operation->request.kind = KV_HISTORY_QUERY;
    operation->request.query = &operation->query;
    operation->request.privileged = true;
    if (operation->kind == OP_LOG) {
        operation->query = (struct history_query){.kind = HISTORY_LOG,
                                                  .scope = draw_folder(client, operation),
                                                  .limit = 8,
                                                  .want_notes = true};
        return;
    }
    uint64_t span = rand_below(&client->rand, 2) ? 5 * NS_PER_S : 100 * NS_PER_MS;
    operation->time = clock_wall_ns(&host->clock) - (kv_time)rand_below(&client->rand, span);
    operation->query = (struct history_query){.kind = HISTORY_TIMES,
                                              .serializable = true,
                                              .times = &operation->time,
                                              .time_count = 1,
                                              .must_be_final = rand_below(&client->rand, 2)};
}

void past_fill_in(struct client *client, struct operation *operation, struct sim_host *host)
{
    struct kv_request *request = &operation->request;
    if (operation->kind == OP_SCRUB) {
        kv_rev back = rand_below(&client->rand, 2) ? 0 : (kv_rev)rand_below(&client->rand, 100);
        if (client->has_erased) /* as "concordfs erase": no history is deleted */
            back = operation->newest;
        request->kind = KV_COMPACT;
        request->privileged = true;
        request->compact =
            (struct kv_compact){.revision = operation->newest > back ? operation->newest - back : 1,
                                .physical = rand_below(&client->rand, 2),
                                .scrub = true};
    } else if (operation->kind == OP_GET_PIN) {
        request->kind = KV_RANGE;
        request->range = (struct kv_range){.key = BYTES_LITERAL("/"),
                                           .range_end = BYTES_LITERAL("0"),
                                           .revision = draw_pin(operation->world->clients, client)};
    } else if (operation->kind == OP_LOG || operation->kind == OP_TIME) {
        ask_query(client, operation, host);
    } else {
        ask_change(client, operation);
    }
}
