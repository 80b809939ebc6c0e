/* Stores the way back from an attempt that has ended under a limit (rollout_way_back). waves.h
 * decides which hosts are released. The way back runs independently of the state of the folder, so
 * that the undo need not wait for the last wave. If it waited, a save in the meantime would prevent
 * the undo. */
#include "cluster/fleet/rollout/census.h"
#include "cluster/fleet/rollout/folder_internal.h"
#include "cluster/fleet/rollout/waves.h"
#include "proto/base/hash.h"

void folder_begin_way_back(struct folder_work *work, const struct rollout_admitted *admitted)
{
    uint32_t count = (uint32_t)(admitted->hosts.size / ROLLOUT_ADMISSION_SIZE);
    CHECK(count && !rollout_is_going_back(&work->record));
    work->record.way_back = (struct rollout_way_back){
        .listed = work->stored->admitted->mod_revision, .total = count, .left = count};
}

void folder_end_way_back(struct folder_work *work)
{
    struct rollout_record *record = &work->record;
    record->way_back = (struct rollout_way_back){0};
    if (record->progress.wait == ROLLOUT_WAIT_WAY_BACK)
        record->progress.wait = ROLLOUT_WAIT_RESULTS;
    folder_delete_admitted(work);
    folder_write_record(work);
}

static void store_decision(struct folder_work *work, struct rollout_admitted list,
                           const struct way_back_decision *decision)
{
    struct rollout_way_back *way_back = &work->record.way_back;
    bool has_released = decision->hosts.size != list.hosts.size;
    way_back->left = decision->left < way_back->total ? decision->left : way_back->total;
    list.hosts = buf_bytes(&decision->hosts);
    list.wave = buf_bytes(&decision->wave);
    list.test = decision->test;
    if (has_released)
        folder_put_admitted(work->folder, &list);
    if (has_released || folder_is_progress_due(work))
        folder_write_record(work);
}

void folder_work_way_back(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct kv_item *stored = work->stored->admitted;
    struct steps_input input = folder_gather_input(work);
    struct way_back_decision decision;
    if (!stored || !rollout_admitted_decode(stored->value, &input.admitted) ||
        input.admitted.target + 1 != work->record.returned) {
        folder_end_way_back(work); /* without that list, feeds keep no host back */
        return;
    }
    /* The confirmed state is compacted and has no pin, so members cannot send it to a released
     * host. Each wave would only wait for its time to run out. */
    if (work->are_pins_known &&
        folder_is_compacted(work, folder_readable(work, work->record.base))) {
        folder_end_way_back(work);
        return;
    }
    if (!input.roster)
        return;
    /* The observed values include the target, so that both timers restart for each way back. */
    uint64_t target = (uint64_t)input.admitted.target;
    folder_observe(work, &folder->wave, hash_bytes(target, input.admitted.wave));
    folder_observe(work, &folder->troubled, hash_u64(target) + census_sum_troubled(&input));
    struct wave_times times = {folder->created_ms, folder->wave.since_ms,
                               folder->troubled.since_ms};
    waves_go_back(&input, times, &decision);
    if (decision.is_over)
        folder_end_way_back(work);
    else
        store_decision(work, input.admitted, &decision);
    buf_release(&decision.hosts);
    buf_release(&decision.wave);
}
