/* When a member reports a scrub as finished, its disk has no byte of a secret that the scrub
 * deletes, or that was erased before it. Its files are searched at that moment; the replay of the
 * log decides later what had to be gone. Stores in LevelDB are not searched: tests/script/scrub
 * decodes their tables. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/check/checks_internal.h"
#include "tests/sim/world/clients_internal.h"
#include "wal/record.h"

struct finding {
    uint64_t host, tag;
    raft_index scrub;
    const char *place;
};

struct search {
    struct world *world;
    const struct sim_host *host;
    raft_index scrub;
};

static void add_finding(const struct search *search, uint64_t tag, const char *place)
{
    struct finding finding = {search->host->number, tag, search->scrub, place};
    buf_append(&checks_of(search->world)->secrets_found, bytes_of(&finding, sizeof finding));
}

/* Returns the index of the entry that covers this offset (wal/FORMAT); 0: its header is gone. */
static raft_index entry_around(const uint8_t *segment, size_t offset)
{
    for (size_t at = offset & ~(size_t)7; at >= RECORD_HEADER_SIZE; at -= 8) {
        const uint8_t *header = segment + at - RECORD_HEADER_SIZE;
        if (get_le32(header + 16) == at - RECORD_HEADER_SIZE && header[28] == RECORD_ENTRY)
            return at + get_le32(header + 4) > offset ? get_le64(segment + at + 8) : 0;
    }
    return 0;
}

/* Searches one log segment. A secret in an entry up to the scrub is an error at once, and one in a
 * later entry is none: a late copy of a request may be there. If its entry is unknown, the end of
 * the run decides. */
static void search_file(void *context, const char *name)
{
    const struct search *search = context;
    struct bytes prefix = BYTES_LITERAL(SECRET_PREFIX);
    char path[128];
    uint64_t size = 0;
    snprintf(path, sizeof path, "wal/%s", name);
    const uint8_t *data = sim_disk_look(search->host->disk, path, &size), *at = data;
    while (at && (at = memmem(at, size - (size_t)(at - data), prefix.data, prefix.size))) {
        raft_index index = entry_around(data, (size_t)(at - data));
        at += prefix.size;
        if (index && index <= search->scrub)
            world_fail(search->world,
                       "host %" PRIu64 " has finished the scrub of entry %" PRIu64
                       ", and \"%s\" has the secret of entry %" PRIu64,
                       search->host->number, search->scrub, name, index);
        else if (!index && at + SECRET_SIZE <= data + size)
            add_finding(search, strtoull((const char *)at, NULL, 10), "log");
    }
}

static void search_store(const struct search *search)
{
    const struct clients *clients = search->world->clients;
    struct backend_memory *rows = home_memory_current(search->host->memory);
    char secret[SECRET_SIZE];
    for (size_t i = 0; i < clients->operation_count; i++) {
        const struct operation *operation = clients->operations[i];
        if (operation->kind == OP_SECRET &&
            backend_memory_contains(rows, past_secret(operation->tag, secret)))
            add_finding(search, operation->tag, "store");
    }
}

void check_scrub(struct world *world, struct sim_host *host)
{
    struct seen_host *seen = &checks_of(world)->hosts[host->number - 1];
    struct search search = {world, host, host->node->scrubber.completed};
    bool is_news = search.scrub > seen->scrubbed;
    seen->scrubbed = search.scrub;
    if (!is_news)
        return;
    world->totals.faults[WORLD_scrubs]++;
    if (search.scrub > checks_of(world)->last_scrub)
        checks_of(world)->last_scrub = search.scrub;
    if (disk_list(sim_disk_door(host->disk), "wal", search_file, &search, NULL) != ERR_OK)
        return; /* the process is dying */
    if (host->memory)
        search_store(&search);
}

static kv_rev floor_after(const struct checks *checks, raft_index index)
{
    kv_rev floor = 0;
    for (size_t i = 0; i < checks->floor_count && checks->floors[i].index <= index; i++)
        floor = checks->floors[i].revision;
    return floor;
}

/* Counts the secrets that the last finished scrub had to remove only because they were erased. */
static void count_erased(struct world *world)
{
    const struct checks *checks = checks_of(world);
    kv_rev floor = floor_after(checks, checks->last_scrub);
    char text[SECRET_SIZE];
    for (size_t i = 0; checks->last_scrub && i < world->clients->operation_count; i++) {
        const struct operation *operation = world->clients->operations[i];
        struct bytes secret = past_secret(operation->tag, text);
        world->totals.faults[WORLD_scrubbed_erasures] +=
            operation->kind == OP_SECRET &&
            sim_model_is_erased(checks->model, secret, floor, checks->last_scrub) &&
            !sim_model_is_erased(checks->model, secret, floor, 0);
    }
}

void check_scrubs_end(struct world *world)
{
    const struct checks *checks = checks_of(world);
    count_erased(world);
    for (size_t at = 0; at < checks->secrets_found.size; at += sizeof(struct finding)) {
        struct finding finding;
        char secret[SECRET_SIZE];
        memcpy(&finding, checks->secrets_found.data + at, sizeof finding);
        if (sim_model_is_erased(checks->model, past_secret(finding.tag, secret),
                                floor_after(checks, finding.scrub), finding.scrub))
            world_fail(world,
                       "host %" PRIu64 " has finished the scrub of entry %" PRIu64
                       ", and its %s has the secret of tag %" PRIu64,
                       finding.host, finding.scrub, finding.place, finding.tag);
    }
}
