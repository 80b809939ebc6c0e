#include "cluster/start/recovery.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/start/opening_internal.h"
#include "cluster/member/rollback/lineage.h"
#include "cluster/write/apply.h"
#include "cluster/write/raftlog.h"
#include "mvcc/home/restore.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/kv_pb.h"

/* The old member, open and not running. Its core only judges changes of the membership. */
struct survivor {
    struct wal_recovery log;
    struct lineage lineage;
    struct membership membership;
    struct raftlog raftlog;
    struct mem mem;
    struct applier applier;
};

static void survivor_free(struct survivor *survivor)
{
    raft_free(survivor->applier.raft);
    raftlog_release(&survivor->raftlog);
    store_close(survivor->applier.store);
    membership_release(&survivor->membership);
    wal_recovery_release(&survivor->log);
    free(survivor);
}

/* Creates a Raft core that is never ticked, and only validates membership changes. So its log is
 * empty, and its timeouts and limits are arbitrary. */
static enum err_code open_core(struct survivor *survivor, raft_id id, struct err *err)
{
    struct buf encoded = {0};
    store_configuration(survivor->applier.store, &encoded);
    enum err_code code = membership_decode(buf_bytes(&encoded), &survivor->membership, err);
    buf_release(&encoded);
    raftlog_init(&survivor->raftlog, 0, 0, &(struct hard_state){0},
                 &survivor->membership.configuration);
    struct raft_config config = {.id = id,
                                 .election_tick = 2,
                                 .heartbeat_tick = 1,
                                 .log = &survivor->raftlog.view,
                                 .mem = &survivor->mem,
                                 .max_inflight_messages = 1};
    return code ? code : raft_new(&config, &survivor->applier.raft, err);
}

static enum err_code survivor_open(struct survivor *survivor, struct opening *opening,
                                   struct home *home, struct err *err)
{
    struct node_options opened = {.home = home};
    enum err_code code = opening_log_and_store(opening, &survivor->log, &opened, err);
    if (code)
        return code;
    (void)lineage_decode(wal_get_note(opened.wal), &survivor->lineage);
    wal_abandon(opened.wal);
    survivor->applier = (struct applier){.store = opened.store,
                                         .membership = &survivor->membership,
                                         .level = opening->options.level};
    if (store_applied(opened.store) < survivor->log.mark.index)
        return err_set(err, ERR_CORRUPT,
                       "the store ends at entry %" PRIu64 " and the log begins after %" PRIu64
                       ": recover "
                       "another member, or restore a backup",
                       store_applied(opened.store), survivor->log.mark.index);
    code = store_forget_logs(opened.store, err);
    return code ? code : open_core(survivor, opening->options.folder->identity.member_id, err);
}

static enum err_code apply_up_to(struct survivor *survivor, raft_index last, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0;
         !code && i < survivor->log.entry_count && survivor->log.entries[i].index <= last; i++)
        if (survivor->log.entries[i].index > store_applied(survivor->applier.store))
            code = applier_apply_alone(&survivor->applier, &survivor->log.entries[i], err);
    return code;
}

static struct recovery_summary describe(const struct survivor *survivor)
{
    struct store *store = survivor->applier.store;
    struct recovery_summary summary = {.revision = store_revision(store),
                                       .time = store_clock(store),
                                       .term = store_applied_term(store),
                                       .index = store_applied(store),
                                       .is_retired = survivor->lineage.retirement != RETIRED_NOT};
    for (size_t i = 0; i < survivor->log.entry_count; i++) {
        const struct entry *entry = &survivor->log.entries[i];
        if (entry->index <= summary.index)
            continue;
        kv_time stamp = entry->type == ENTRY_NORMAL ? entry_stamp(blob_bytes(entry->payload)) : 0;
        summary.time = stamp > summary.time ? stamp : summary.time;
        summary.term = entry->term;
        summary.index = entry->index;
        summary.undecided++;
    }
    return summary;
}

static enum err_code check_need(const struct survivor *survivor, const struct identity *identity,
                                const struct recovery_summary *summary, struct err *err)
{
    const struct membership *membership = &survivor->membership;
    if (!membership->count)
        return err_set(err, ERR_INVALID,
                       "\"%s\" has not received the cluster's data: recover another member",
                       identity->name);
    if (membership->count == 1 && membership_is_voter(membership, identity->member_id) &&
        !summary->is_retired)
        return err_set(err, ERR_INVALID, "\"%s\" is a cluster of one already: start it",
                       identity->name);
    return ERR_OK;
}

enum err_code recovery_look(struct opening *opening, struct home *home,
                            struct recovery_summary *ret, struct err *err)
{
    const struct datadir *folder = opening->options.folder;
    *ret = (struct recovery_summary){.is_resumed = former_is_unfinished(&opening->former, folder)};
    if (ret->is_resumed)
        return ERR_OK;
    if (home_verdict(home) != HOME_SOUND)
        return err_set(
            err, ERR_INVALID,
            "the store of \"%s\" is to be replaced: recover another member, or take it as it is "
            "with \"concordfs rebuild --keep\"",
            folder->identity.name);
    struct survivor *survivor = mem_xzalloc(sizeof *survivor);
    enum err_code code = survivor_open(survivor, opening, home, err);
    if (!code)
        code = apply_up_to(survivor, survivor->log.state.commit, err);
    if (!code) {
        *ret = describe(survivor);
        ret->is_retired |= former_stops_copy(&opening->former);
        former_add(&opening->former, &folder->identity, &survivor->membership);
        opening->former.successor = opening_draw_identity(opening);
        code = check_need(survivor, &folder->identity, ret, err);
    }
    survivor_free(survivor);
    return code;
}

/* Finds out whether the store has the new ids already (step 3 in recovery.h). It is opened with
 * them, which fails with CORRUPT while it has the old ones. */
static enum err_code find_turned(struct store_options options, struct home *home, bool *ret,
                                 struct err *err)
{
    struct store *store = NULL;
    enum err_code code = home_open(home, false, &options.backend, err);
    if (!code)
        code = store_open(&store, &options, err);
    store_close(store);
    *ret = code == ERR_OK;
    return code == ERR_CORRUPT ? ERR_OK : code;
}

static enum err_code keep_point(struct former *former, struct store *store, struct err *err)
{
    former->point = (struct recovery_point){true, store_revision(store), store_clock(store)};
    return former_write(former, err);
}

/* Applies the whole log, and gives the store the new ids: steps 2 and 3 in recovery.h. */
static enum err_code turn_store(struct opening *opening, struct home *home, struct err *err)
{
    struct store_options options = opening_store_options(opening, &opening->former.successor);
    bool is_turned;
    enum err_code code = find_turned(options, home, &is_turned, err);
    if (code || is_turned)
        return code;
    struct survivor *survivor = mem_xzalloc(sizeof *survivor);
    code = survivor_open(survivor, opening, home, err);
    if (!code)
        code = apply_up_to(
            survivor, MUTANT(RECOVERY_DROPS_TAIL) ? survivor->log.state.commit : UINT64_MAX, err);
    if (!code)
        code = keep_point(&opening->former, survivor->applier.store, err);
    if (!code)
        code = restore_succeed(survivor->applier.store, &options, err);
    survivor_free(survivor);
    return code;
}

enum err_code recovery_run(struct opening *opening, struct home *home, struct err *err)
{
    struct datadir *folder = opening->options.folder;
    struct identity identity = opening->former.successor;
    memcpy(identity.name, folder->identity.name, sizeof identity.name);
    start_leave(&opening->start, &folder->identity);
    enum err_code code = start_keep(&opening->start, folder, err);
    if (!code)
        code = former_write(&opening->former, err);
    if (!code)
        code = turn_store(opening, home, err);
    if (code)
        return code;
    folder->identity = identity;
    folder->has_identity = false;
    code = datadir_clear(folder, err);
    if (!code)
        code = opening_first_alone(opening, home, err);
    return code ? code : datadir_set_identity(folder, &identity, err);
}
