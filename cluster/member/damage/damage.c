/* Keeps the record of this member's damage (damage.h), and runs two jobs on it. Saving writes
 * the record to the store's note, a file in its folder. A survey reads the damaged values again,
 * and walks all keys to find the files that they belong to, and the values that only history
 * refers to. */
#include "cluster/member/damage/damage.h"

#include <stdlib.h>

#include "proto/base/mem.h"

#define SAVE_PAUSE_NS NS_PER_S
#define SAVE_PROGRESS_NS (10 * NS_PER_S) /* also the pause after a failure */
#define SURVEY_DELAY_NS (2 * NS_PER_S)   /* peers repair most damage sooner */
#define SURVEY_PAUSE_NS (100 * NS_PER_MS)
#define SURVEY_PAUSE_FACTOR 20 /* times its duration */
#define TEXT_NAMES_MAX 3

/* ---- the state ---- */

/* Returns true if any damage is known other than that of values which only history refers to. */
static bool is_unhealthy(const struct damage *damage)
{
    return damage_needs_store(damage) || damage->applier->is_damaged ||
           damage_record_count(&damage->record) > damage->old_count;
}

void damage_get_status(const struct damage *damage, struct kv_damage_status *ret)
{
    *ret = (struct kv_damage_status){.is_damaged = is_unhealthy(damage),
                                     .old_versions = damage->old_count,
                                     .file_count = damage->files.count,
                                     .names = damage->files.names,
                                     .repaired_values = damage->repaired_values,
                                     .repaired_stores = damage->repaired_stores,
                                     .verified = damage->record.check.verified};
}

static const char *remedy(const struct damage *damage)
{
    const struct common *common = damage->common;
    if (!common->is_alone && common->repair.is_stuck && damage->old_count)
        return "no other member has supplied an intact copy yet; compact the damaged history";
    if (!common->is_alone)
        return common->repair.is_stuck ? "no other member has supplied an intact copy yet"
                                       : "it is being repaired from the other members";
    if (damage->applier->is_damaged)
        return "nothing can be saved any more: copy what can be read (mount with reads=local if "
               "necessary), and restore a backup";
    return damage_needs_store(damage) ? "the rest is still readable, but a restart may fail: copy "
                                        "it now, or restore a backup"
                                      : "the rest is still readable: overwrite or delete what is "
                                        "damaged, or restore a backup";
}

bool damage_describe(const struct damage *damage, struct err *ret)
{
    const struct damaged_files *files = &damage->files;
    struct buf names = {0};
    if (!is_unhealthy(damage))
        return false;
    for (size_t i = 0; i < files->count && i < TEXT_NAMES_MAX; i++)
        buf_append_format(&names, "%s\"%.40s%s\"", i ? ", " : " in ", files->names[i].text,
                          strlen(files->names[i].text) > 40 ? "..." : "");
    if (files->count > TEXT_NAMES_MAX)
        buf_append_format(&names, " and %zu more", files->count - TEXT_NAMES_MAX);
    buf_append_u8(&names, 0);
    err_set(ret, ERR_CORRUPT, "the store is damaged%s; %s (%s)", (const char *)names.data,
            remedy(damage), damage->record.cause.text);
    buf_release(&names);
    return true;
}

/* Derives what depends on the record. has_shrunk: some damage is gone. */
static void on_changed(struct damage *damage, bool has_shrunk)
{
    struct common *common = damage->common;
    const struct damaged_value *values = damage_record_values(&damage->record);
    damage->old_count = 0;
    for (size_t i = 0; i < damage_record_count(&damage->record); i++)
        damage->old_count += values[i].is_old;
    if (!is_unhealthy(damage))
        damage->files.count = 0;
    common->repair.is_needed = damage_is_known(damage);
    common->repair.count += has_shrunk;
    damage->saving.is_due = true;
    if (damage->saving.next_ns > common_now(common) + SAVE_PAUSE_NS)
        damage->saving.next_ns = 0;
    common_wake(common);
}

/* Call it before the record gets the damage. */
static void on_discovered(struct damage *damage)
{
    if (!damage->common->repair.is_needed)
        damage->began_ns = common_now(damage->common);
    damage->discoveries++;
    damage->surveying.is_due = true;
}

static void announce(struct damage *damage)
{
    struct err text;
    if (is_unhealthy(damage) == damage->is_announced)
        return;
    damage->is_announced = damage_describe(damage, &text);
    if (damage->is_announced)
        common_say(damage->common, LOG_LEVEL_ERROR, "%s", text.text);
    else
        common_say(damage->common, LOG_LEVEL_NOTICE, "%s",
                   damage->old_count ? "only old versions are damaged now"
                                     : "the store is intact again");
}

/* ---- findings ---- */

void damage_add_tables(struct damage *damage, const struct err *why)
{
    struct damage_record *record = &damage->record;
    if (record->broad.has_tables && record->broad_in_check.has_tables)
        return;
    if (!record->broad.has_tables) {
        on_discovered(damage);
        record->cause = *why;
    }
    record->broad.has_tables = record->broad_in_check.has_tables = true;
    on_changed(damage, false);
    announce(damage);
}

static void add_values(struct damage *damage, const struct findings_report *report)
{
    struct damage_record *record = &damage->record;
    const struct damaged_value *values = (const void *)report->values.data;
    size_t before = damage_record_count(record);
    bool has_unlisted = report->has_overflowed;
    for (size_t i = 0; i < report->values.size / sizeof *values; i++) {
        if (damage_record_find(record, damaged_value_row(&values[i])))
            continue;
        if (damage_record_count(record) < FINDINGS_VALUES_MAX)
            damage_record_add(record, &values[i]);
        else
            has_unlisted = true;
    }
    bool is_new =
        damage_record_count(record) > before || (has_unlisted && !record->broad.has_unlisted);
    record->broad.has_unlisted |= has_unlisted;
    record->broad_in_check.has_unlisted |= has_unlisted;
    if (!is_new)
        return;
    on_discovered(damage);
    if (!record->broad.has_tables)
        record->cause = report->value;
    on_changed(damage, false);
    announce(damage);
}

/* The caller knows that no job replaces the backend. */
static void take_findings(struct damage *damage)
{
    struct findings_report report;
    if (!findings_take(store_backend(damage->common->store)->findings, &report))
        return;
    TRACE(damage->common->trace, "damage found: %s%s", report.table.text, report.value.text);
    if (report.table.code)
        damage_add_tables(damage, &report.table);
    add_values(damage, &report);
    buf_release(&report.values);
}

/* Does nothing while a job may be replacing or reopening the backend. Such a job holds both the
 * store and the apply token. */
void damage_collect(struct damage *damage)
{
    struct common *common = damage->common;
    if (!(damage->applier->token.held && common_store_is_held(common)) &&
        store_backend(common->store))
        take_findings(damage);
}

void damage_end_values(struct damage *damage, const struct backend_op *rows, size_t count)
{
    take_findings(damage); /* of reads before the repair */
    for (size_t i = 0; i < count; i++) {
        struct damaged_value *value = damage_record_find(&damage->record, rows[i].key);
        if (value)
            value->size = 0;
    }
    (void)damage_record_prune(&damage->record);
    damage->repaired_values += count; /* a survey may have found them intact first */
    damage->surveying.is_due = true;
    on_changed(damage, true);
}

/* ---- checks ---- */

void damage_check_began(struct damage *damage)
{
    damage->record.broad_in_check = (struct broad_damage){0};
}

void damage_check_advanced(struct damage *damage, const struct check_progress *progress)
{
    damage->record.check = *progress;
    if (!damage->saving.is_due)
        damage->saving.next_ns = common_now(damage->common) + SAVE_PROGRESS_NS;
    damage->saving.is_due = true;
}

/* The check has read everything, so damage of tables that it has not met again is gone. */
void damage_check_ended(struct damage *damage)
{
    struct damage_record *record = &damage->record;
    take_findings(damage);
    bool had_tables = record->broad.has_tables;
    record->broad = record->broad_in_check;
    record->check = (struct check_progress){.verified = clock_wall_ns(damage->common->clock)};
    damage->surveying.is_due = true;
    on_changed(damage, had_tables && !record->broad.has_tables);
}

/* ---- saving ---- */

static bool has_damage(struct bytes note)
{
    struct damage_record record = {0};
    bool has = damage_record_decode(note, &record) &&
               (record.broad.has_tables || record.broad.has_unlisted || record.values.size);
    damage_record_release(&record);
    return has;
}

/* Records on a full disk that there is damage. An empty note needs no space, and like a note
 * with damage, it makes the next start check the store. An old note that has that effect is
 * kept. */
static void save_suspicion(struct home *home)
{
    struct buf old = {0};
    struct err ignored;
    if (home_note_read(home, &old, &ignored) || (old.size && !has_damage(buf_bytes(&old))))
        (void)!home_note_write(home, BYTES_EMPTY, &ignored);
    buf_release(&old);
}

static void run_save(struct worker_job *job)
{
    struct damage *damage = container_of(job, struct damage, saving.job);
    struct damage_saving *saving = &damage->saving;
    saving->err.code =
        home_note_write(damage->common->home, buf_bytes(&saving->note), &saving->err);
    if (saving->err.code == ERR_NO_SPACE && has_damage(buf_bytes(&saving->note)))
        save_suspicion(damage->common->home);
}

static void on_saved(struct worker_job *job)
{
    struct damage *damage = container_of(job, struct damage, saving.job);
    struct damage_saving *saving = &damage->saving;
    buf_release(&saving->note);
    saving->in_flight = false;
    if (saving->err.code && !damage->common->stopping) {
        TRACE(damage->common->trace, "damage not saved: %s", saving->err.text);
        saving->is_due = true;
        saving->next_ns = common_now(damage->common) + SAVE_PROGRESS_NS;
    }
    common_wake(damage->common);
}

static int64_t next_save_ns(const struct damage *damage)
{
    const struct common *common = damage->common;
    if (!damage->saving.is_due || damage->saving.in_flight || !common->home || common->fault_code ||
        common_store_is_held(common))
        return INT64_MAX;
    return common->stopping ? 0 : damage->saving.next_ns;
}

static void save(struct damage *damage)
{
    struct damage_saving *saving = &damage->saving;
    *saving = (struct damage_saving){.job = {.run = run_save, .done = on_saved},
                                     .in_flight = true,
                                     .next_ns = common_now(damage->common) + SAVE_PAUSE_NS};
    damage_record_encode(&damage->record, &saving->note);
    worker_submit(damage->common->worker, WORKER_WORK, &saving->job);
}

/* ---- surveys ---- */

static void run_survey(struct worker_job *job)
{
    struct damage *damage = container_of(job, struct damage, surveying.job);
    struct damage_surveying *surveying = &damage->surveying;
    surveying->err.code =
        store_survey_damage(damage->common->store, &surveying->survey, &surveying->err);
}

static void take_survey(struct damage *damage, const struct damage_survey *survey)
{
    bool has_changed = false;
    for (size_t i = 0; i < survey->value_count; i++) {
        const struct damaged_value *found = &survey->values[i];
        struct damaged_value *value = damage_record_find(&damage->record, damaged_value_row(found));
        if (!value)
            continue;
        has_changed |= !found->size || found->is_old != value->is_old;
        *value = *found;
    }
    if (is_unhealthy(damage) || has_changed)
        damage->files = survey->files;
    if (has_changed)
        on_changed(damage, damage_record_prune(&damage->record) > 0);
}

static void on_surveyed(struct worker_job *job)
{
    struct damage *damage = container_of(job, struct damage, surveying.job);
    struct damage_surveying *surveying = &damage->surveying;
    int64_t now = common_now(damage->common);
    surveying->in_flight = false;
    surveying->next_ns = now + SURVEY_PAUSE_NS + SURVEY_PAUSE_FACTOR * (now - surveying->began_ns);
    if (surveying->err.code)
        common_say(damage->common, LOG_LEVEL_WARNING, "cannot find the damaged files: %s",
                   surveying->err.text);
    else
        take_survey(damage, &surveying->survey);
    free(surveying->survey.values);
    common_wake(damage->common);
}

/* A survey delays the replacement of the store, and is slow if tables are damaged. So it is left
 * out while they are being repaired, and is not repeated after each change. */
static int64_t next_survey_ns(const struct damage *damage)
{
    const struct common *common = damage->common;
    const struct damage_surveying *surveying = &damage->surveying;
    bool has_tables = damage->record.broad.has_tables;
    if (!common->repair.is_needed || surveying->in_flight || common->stopping ||
        common_store_is_held(common) || (has_tables && !common->repair.is_stuck))
        return INT64_MAX;
    bool has_changed = store_applied(common->store) != surveying->applied ||
                       store_compact_walks(common->store) != surveying->walks;
    if (!surveying->is_due && (has_tables || !has_changed))
        return INT64_MAX;
    int64_t first_ns = common->repair.is_stuck ? 0 : damage->began_ns + SURVEY_DELAY_NS;
    return first_ns > surveying->next_ns ? first_ns : surveying->next_ns;
}

bool damage_is_surveying(const struct damage *damage)
{
    return damage->surveying.in_flight ||
           (damage->surveying.is_due && next_survey_ns(damage) != INT64_MAX);
}

static void survey(struct damage *damage)
{
    struct common *common = damage->common;
    const struct buf *values = &damage->record.values;
    damage->surveying = (struct damage_surveying){
        .job = {.run = run_survey, .done = on_surveyed},
        .in_flight = true,
        .began_ns = common_now(common),
        .applied = store_applied(common->store),
        .walks = store_compact_walks(common->store),
        .survey = {.values = mem_xalloc(values->size + 1),
                   .value_count = damage_record_count(&damage->record),
                   .has_damaged_tables = damage->record.broad.has_tables}};
    if (values->size)
        memcpy(damage->surveying.survey.values, values->data, values->size);
    worker_submit(common->worker, WORKER_WORK, &damage->surveying.job);
}

/* ---- the part ---- */

/* If the record is empty or unreadable, a check begins now, and finds the damage again. */
void damage_open(struct damage *damage, const char *missing)
{
    struct home *home = damage->common->home;
    struct buf note = {0};
    struct err why;
    if (missing) {
        err_set(&why, ERR_CORRUPT, "%s", missing);
        damage_add_tables(damage, &why);
    } else if (home && home_note_read(home, &note, NULL) == ERR_OK && !MUTANT(DAMAGE_FORGOTTEN)) {
        if (!damage_record_decode(buf_bytes(&note), &damage->record)) {
            damage->discoveries++;
        } else if (damage_is_known(damage)) {
            on_discovered(damage);
            on_changed(damage, false);
            damage->saving.is_due = false;
        }
    }
    buf_release(&note);
}

static int64_t next_wake_ns(const void *part)
{
    int64_t save_ns = next_save_ns(part), survey_ns = next_survey_ns(part);
    return save_ns < survey_ns ? save_ns : survey_ns;
}

/* Before a part can close the backend, with the findings of the jobs that have just ended. */
static void begin(void *part)
{
    damage_collect(part);
}

static bool end(void *part)
{
    struct damage *damage = part;
    struct common *common = damage->common;
    damage_collect(damage);
    common->repair.is_needed = damage_is_known(damage);
    announce(damage);
    if (next_wake_ns(damage) == INT64_MAX)
        return false;
    if (common->phase_ns >= next_save_ns(damage))
        save(damage);
    if (common->phase_ns >= next_survey_ns(damage))
        survey(damage);
    return false;
}

/* Each row of the new store was read when it arrived. */
static enum err_code on_installed(void *part, bool fetched, struct err *err)
{
    struct damage *damage = part;
    (void)fetched, (void)err;
    damage->repaired_stores += damage->common->repair.is_needed;
    damage_record_release(&damage->record);
    damage->record.check.verified = clock_wall_ns(damage->common->clock);
    on_changed(damage, true);
    return ERR_OK;
}

static bool uses_store(const void *part)
{
    const struct damage *damage = part;
    return damage->saving.in_flight || damage->surveying.in_flight;
}

static bool is_idle(const void *part)
{
    return !uses_store(part) && next_save_ns(part) == INT64_MAX;
}

static void release(void *part)
{
    struct damage *damage = part;
    damage_record_release(&damage->record);
}

const struct part_ops damage_part = {
    .begin = begin,
    .end = end,
    .next_wake_ns = next_wake_ns,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .on_installed = on_installed,
    .release = release,
};
