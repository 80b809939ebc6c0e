/* A fault of the simulator: some disks are short of space for a while, without being full
 * (squeeze.h). */
#include "tests/sim/fault/squeeze.h"

#include "cluster/member/node_internal.h"
#include "tests/sim/fault/faults_internal.h"

#define TIGHT_BYTES (SPACE_ENOUGH - 32 * MIB)
#define LOW_BYTES (SPACE_LOW / 2)
#define EASED_BYTES (SPACE_ENOUGH - 100 * KIB) /* a low disk stays low, and history can help it */

static void leave(struct world *world, uint64_t bytes)
{
    for (size_t i = 0; i < world->host_count; i++)
        if (world->squeeze.hosts & bit(world->hosts[i].number) && world->hosts[i].memory)
            home_memory_set_free(world->hosts[i].memory, bytes);
}

static void on_backup_failed(struct backup_receiver *receiver, const struct err *err)
{
    (void)receiver;
    (void)err;
}

/* Opens a backup that nothing reads. Only its member ends it. */
static void stall_backup(struct world *world, struct sim_host *host)
{
    static struct backup_receiver receiver = {.failed = on_backup_failed};
    struct backup *backup;
    if (host->node && !host->node->space.backup_count &&
        backup_open(node_backups(host->node), &receiver, "nobody", &backup, NULL) == ERR_OK)
        faults_count(world, WORLD_stalled_backups);
}

void squeeze_begin(struct world *world)
{
    struct squeeze *squeeze = &world->squeeze;
    struct sim_host *first =
        faults_below(world, 2) ? world_leader(world) : faults_draw_host(world, faults_is_up);
    if (squeeze->hosts || !first || !first->memory)
        return;
    faults_count(world, WORLD_squeezes);
    bool is_tight = faults_below(world, 3) == 0, has_others = faults_below(world, 2);
    squeeze->hosts = bit(first->number);
    for (size_t i = 0; i < world->host_count && has_others; i++)
        if (faults_below(world, 3))
            squeeze->hosts |= bit(world->hosts[i].number);
    squeeze->ease_ns = is_tight ? INT64_MAX : world->now_ns + faults_ms(world, 1000, 3000);
    bool has_backup = faults_below(world, 4) == 0;
    squeeze->finish_ns =
        world->now_ns + faults_ms(world, 1000, is_tight || has_backup ? 30000 : 10000);
    if (has_backup)
        stall_backup(world, first);
    world->was_full |= is_tight ? 0 : squeeze->hosts;
    leave(world, is_tight ? TIGHT_BYTES : LOW_BYTES);
}

int64_t squeeze_next_ns(const struct world *world)
{
    const struct squeeze *squeeze = &world->squeeze;
    if (!squeeze->hosts)
        return INT64_MAX;
    return squeeze->ease_ns < squeeze->finish_ns ? squeeze->ease_ns : squeeze->finish_ns;
}

void squeeze_step(struct world *world)
{
    if (world->now_ns < squeeze_next_ns(world))
        return;
    if (world->now_ns >= world->squeeze.finish_ns) {
        squeeze_end(world);
        return;
    }
    world->squeeze.ease_ns = INT64_MAX;
    leave(world, EASED_BYTES);
}

void squeeze_end(struct world *world)
{
    leave(world, HOME_MEMORY_UNLIMITED);
    world->squeeze = (struct squeeze){0};
}
