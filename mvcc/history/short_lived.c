#include "mvcc/history/short_lived.h"

#include "mvcc/history/compare.h"
#include "mvcc/history/erasure_list.h"
#include "mvcc/history/lost_links.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/system.h"
#include "proto/pieces.h"
#include "proto/quota_room.h"

#define WORK_MAX 4000000 /* a change counts 1 */
#define DELETION_WORK 50
#define EARLIER_FILES_MAX 16                     /* a name that has had more counts as edited */
#define VERSIONS_MAX (20 * ERASURE_VERSIONS_MAX) /* of one plan, unless one file has more */
/* A file stays if it is below both this part of the average, and this size. */
#define SPARED_PARTS 16
#define SPARED_BYTES_MAX ((uint64_t)64 * KIB)
#define COPY_BYTES_MIN ((uint64_t)4 * KIB) /* less says nothing about the files of a copy */

struct reading {
    struct history_source source; /* its arena is cleared for each change */
    struct short_lived_search *search;
    struct erasure_list list;
    struct lost_links lost_links;
    uint64_t listed_bytes;
    size_t work;
};

/* ---- one deletion ---- */

/* A publish gives the value of its piece to a file, so that deleting the piece ends no content. */
static enum err_code test_piece(const struct history_source *source, const struct head *head,
                                bool *ret)
{
    uint64_t owners = 1;
    enum err_code code = head->lease && !head->is_inline && !head->is_erased
                             ? index_owners_in(source->view, head->place, &owners, source->err)
                             : ERR_OK;
    *ret = head->lease && owners == 1;
    return code;
}

/* Finds out whether the file of head continues one that is older than an hour. Many programs save
 * by replacing the file. */
static enum err_code test_edit(const struct history_source *source, const struct change_row *row,
                               struct head head, bool *ret)
{
    *ret = true;
    for (size_t i = 0; i < EARLIER_FILES_MAX && row->time - head.create_time <= SHORT_LIVED_NS;
         i++) {
        enum err_code code =
            index_newest(source->view, row->key, head.create_revision - 1, &head, source->err);
        if (!code && head.is_tombstone && row->time - head.mod_time <= SHORT_LIVED_NS)
            code = index_newest(source->view, row->key, head.mod.main - 1, &head, source->err);
        if (code || head.is_tombstone) {
            *ret = false;
            return code == ERR_NOT_FOUND ? ERR_OK : code;
        }
    }
    return ERR_OK;
}

static enum err_code test_file(const struct history_source *source, const struct change_row *row,
                               const struct head *head, bool *ret)
{
    struct key_life life = {.key = &(struct loaded_key){.key = row->key},
                            .first = head->create_revision,
                            .last = row->revision.main - 1};
    struct head after;
    struct tree_side side;
    struct bytes next_name;
    *ret = false;
    enum err_code code =
        index_newest(source->view, row->key, row->revision.main, &after, source->err);
    if (code || !after.is_tombstone)
        return code;
    code = life_find_next_name(source, &life, &next_name);
    if (code || next_name.size)
        return code;
    bool is_edit;
    code = test_edit(source, row, *head, &is_edit);
    if (code || is_edit)
        return code;
    code = tree_side_at(source, row->key, life.last, false, &side);
    *ret = !code && row->time - side.state.meta.birth <= SHORT_LIVED_NS;
    return code;
}

/* Sets *ret_is_short, and then ret to the version that row has deleted. */
static enum err_code test_change(struct reading *reading, const struct change_row *row,
                                 struct head *ret, bool *ret_is_short)
{
    const struct history_source *source = &reading->source;
    bool is_piece = piece_is_key(row->key);
    *ret_is_short = false;
    if (row->kind != CHANGE_DELETE || (system_is_inside(row->key) && !is_piece))
        return ERR_OK;
    reading->work += DELETION_WORK;
    enum err_code code =
        index_newest(source->view, row->key, row->revision.main - 1, ret, source->err);
    if (code || ret->is_tombstone || !ret->size || row->time - ret->create_time > SHORT_LIVED_NS)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    return is_piece ? test_piece(source, ret, ret_is_short)
                    : test_file(source, row, ret, ret_is_short);
}

/* ---- listing a file ---- */

/* Lists the piece in which a publish has sent the value of version, if there is one. */
static enum err_code list_origin(struct reading *reading, const struct life_version *version)
{
    struct change_row row;
    if (revision_compare(version->place, version->mod) == 0)
        return ERR_OK;
    enum err_code code = history_read_change(&reading->source, version->place, &row);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    return erasure_list_add_unsaved(&reading->list, row.key);
}

/* Lists the file that had name at revision, also under its earlier names and its hard links. */
static enum err_code list_file(struct reading *reading, struct bytes name, kv_rev revision)
{
    struct erasure_list *list = &reading->list;
    struct loaded_key *key;
    enum err_code code = lives_take_ended(&list->lives, name, revision, &key);
    for (struct key_life *life; !code && (life = lives_next_taken(&list->lives));) {
        erasure_list_cover(list, key_interval_of(&list->lives.arena, life->key->key));
        code = erasure_list_add_life(list, life);
        if (!code)
            code = list_origin(reading, &life->versions[life->count - 1]);
        if (!code)
            code = lost_links_take(&reading->lost_links, &reading->source, life);
        if (!code)
            code = life_find_previous_name(&reading->source, life, &name);
        if (!code && name.size)
            code = lives_take_ended(&list->lives, name, life->first - 1, &key);
    }
    return code;
}

/* ---- the search ---- */

static bool is_burst(const struct reading *reading)
{
    const struct short_lived_hour *hour = &reading->search->hour;
    uint64_t limit = reading->source.settings.quota_limit;
    return hour->bytes > limit / SHORT_LIVED_BURST_PARTS || hour->copy_bytes > COPY_BYTES_MIN;
}

/* Returns true if the file of head is too small to be taken for a part of the copy. */
static bool is_small(const struct short_lived_hour *hour, const struct head *head)
{
    return head->size < hour->bytes / hour->count / SPARED_PARTS && head->size < SPARED_BYTES_MAX;
}

static enum err_code list_deletion(struct reading *reading, const struct change_row *row,
                                   const struct head *head)
{
    if (is_small(&reading->search->hour, head) || head->is_erased)
        return ERR_OK;
    reading->listed_bytes += head->size;
    return piece_is_key(row->key) ? erasure_list_add_unsaved(&reading->list, row->key)
                                  : list_file(reading, row->key, row->revision.main - 1);
}

/* Returns the first deletion of a burst that is not kept. A copy is written before any of it is
 * deleted, so the deletions after the last write are probably all its own. */
static struct revision start_of_burst(const struct short_lived_hour *hour)
{
    if (revision_compare(hour->written, hour->first) < 0)
        return hour->first;
    return revision_compare(hour->written, hour->unkept) < 0 ? hour->written : hour->unkept;
}

/* Counts a short-lived deletion, or lists it if its hour is known to be a burst. Erased versions
 * count too, so that a new leader finds the rest of their burst. */
static enum err_code take_deletion(struct reading *reading, const struct change_row *row,
                                   const struct head *head)
{
    struct short_lived_search *search = reading->search;
    struct short_lived_hour *hour = &search->hour;
    if (!hour->count || row->time - hour->began > SHORT_LIVED_NS || row->time < hour->began)
        *hour = (struct short_lived_hour){.began = row->time, .first = row->revision};
    if (is_burst(reading))
        return list_deletion(reading, row, head);
    if (hour->bytes <= reading->source.settings.quota_limit / QUOTA_KEPT_PARTS)
        hour->unkept = row->revision;
    hour->count++;
    hour->bytes += head->size;
    if (search->copy_revision && row->revision.main > search->copy_revision)
        hour->copy_bytes += head->size;
    if (!is_small(hour, head) && revision_compare(hour->written, head->mod) < 0)
        hour->written = head->mod;
    search->unsaved_bytes += piece_is_key(row->key) && !head->is_erased ? head->size : 0;
    if (is_burst(reading))
        search->next = start_of_burst(hour);
    return ERR_OK;
}

static bool is_over(const struct reading *reading)
{
    return reading->work >= WORK_MAX || erasure_list_size(&reading->list) >= VERSIONS_MAX ||
           reading->listed_bytes > reading->source.settings.quota_limit / SHORT_LIVED_STEP_PARTS;
}

/* Reads until the search goes back to the beginning of a burst. NOT_FOUND: no change is left. */
static enum err_code read_changes(struct reading *reading)
{
    const struct history_source *source = &reading->source;
    struct short_lived_search *search = reading->search;
    struct change_cursor changes;
    enum err_code code = ERR_OK;
    if (search->next.main <= source->floor)
        search->next = (struct revision){source->floor + 1, 0};
    change_cursor_init(&changes, source->view, search->next);
    for (bool goes_on = true; !code && goes_on && !is_over(reading); reading->work++) {
        struct change_row row;
        struct head head;
        bool is_short;
        arena_clear(source->arena);
        if ((code = change_cursor_next(&changes, source->arena, &row, source->err)))
            break;
        search->next = (struct revision){row.revision.main, row.revision.sub + 1};
        code = test_change(reading, &row, &head, &is_short);
        if (!code && is_short)
            code = take_deletion(reading, &row, &head);
        goes_on = revision_compare(search->next, row.revision) > 0;
    }
    change_cursor_release(&changes);
    return code;
}

/* The estimate spares most steps of a full quota the search among all pieces. */
static enum err_code list_unsaved(struct reading *reading, uint64_t history_bytes)
{
    uint64_t limit = reading->source.settings.quota_limit, bytes = reading->search->unsaved_bytes;
    if (bytes < quota_margin(limit) || history_bytes > bytes + limit / QUOTA_KEPT_PARTS)
        return ERR_OK;
    reading->search->unsaved_bytes = 0;
    return erasure_list_add_all_unused(&reading->list);
}

enum err_code short_lived_plan(const struct history_source *source, uint64_t history_bytes,
                               struct short_lived_search *search, struct erasure_plan *ret)
{
    struct arena scratch = {0};
    struct reading reading = {.source = *source, .search = search, .list.lives.source = source};
    enum err_code code = ERR_OK;
    bool has_more;
    reading.source.arena = &scratch;
    reading.lost_links.lives = &reading.list.lives;
    while (!code && !is_over(&reading))
        code = read_changes(&reading);
    code = code == ERR_NOT_FOUND ? ERR_OK : code;
    if (!code && !erasure_list_size(&reading.list))
        code = list_unsaved(&reading, history_bytes);
    /* A pin may have had an older file of the same name, whose pieces must stay. */
    if (!code)
        code = erasure_list_add_copies(&reading.list, false);
    if (!code)
        code = erasure_list_finish(&reading.list, ret, &has_more);
    lost_links_release(&reading.lost_links);
    erasure_list_release(&reading.list);
    arena_release(&scratch);
    return code;
}
