/* Loading a page has two stages. History queries supply candidate revisions (load_snapshots,
 * load_versions). Then each candidate is looked up and checked for the caller, one after the other
 * (examine_next), and only those that pass stay in the page. */
#include "fs/special/past_list.h"

#include <stdlib.h>
#include <unistd.h>

#include "fs/open/image.h"
#include "fs/special/past_access.h"
#include "fs/special/snapshot.h"
#include "fs/special/state_internal.h"
#include "fs/special/versions.h"
#include "fs/tree/unfinished.h"
#include "proto/base/mem.h"
#include "proto/when.h"

#define DOT_OFFSETS 2
#define NEWEST INT64_MAX
#define HOUR_NS (3600 * NS_PER_S)
#define DAY_NS (24 * HOUR_NS)
#define TIME_COUNT (PAST_LIST_HOURS + PAST_LIST_DAYS)
static_assert(TIME_COUNT <= HISTORY_TIMES_MAX, "the times are one query");

/* A page that is being loaded. Its names are candidates until each has been examined. */
struct past_load {
    struct past_list page;
    struct past_list *ret;
    op_step step;
    size_t examined, kept;
    struct fs_file found, last_kept;
    kv_time times[TIME_COUNT];
};

/* ---- positions ---- */

off_t past_list_offset(const struct past_name *name)
{
    return name->revision + DOT_OFFSETS;
}

/* Returns the highest revision that follows offset. */
static kv_rev revision_after(off_t offset)
{
    return offset <= DOT_OFFSETS ? NEWEST : offset - DOT_OFFSETS - 1;
}

size_t past_list_place(const struct past_list *list, off_t offset)
{
    size_t place = 0;
    while (place < list->count && list->names[place].revision > revision_after(offset))
        place++;
    return place;
}

/* ---- a page ---- */

void past_list_release(struct past_list *list)
{
    arena_release(&list->arena);
    free(list->names);
    *list = (struct past_list){0};
}

static void load_versions(struct fs_op *op, kv_rev highest);

static void finish(struct fs_op *op, enum err_code code)
{
    struct past_load *load = snapshot_of(op)->load;
    op_step step = load->step;
    if (code == ERR_OK) {
        past_list_release(load->ret);
        *load->ret = load->page;
    } else {
        past_list_release(&load->page);
    }
    free(load);
    step(op, code);
}

/* Returns the first of count new candidates. */
static struct past_name *add_names(struct past_list *page, size_t count)
{
    page->names = mem_xrealloc(page->names, (page->count + count + 1) * sizeof(*page->names));
    page->count += count;
    return page->names + page->count - count;
}

static void add_points(struct past_list *page, const struct history_point *points, size_t count)
{
    struct past_name *names = add_names(page, count);
    for (size_t i = 0; i < count; i++)
        names[i] = (struct past_name){.revision = points[i].revision, .time = points[i].time};
}

/* ---- examining the candidates ---- */

static void examine_next(struct fs_op *op);
static void examine_at(struct fs_op *op, kv_rev revision);

/* Returns true if later differs from earlier only in that it is finished (fs/open/mark.h). */
static bool only_finishes(const struct fs_file *earlier, const struct fs_file *later)
{
    const struct history_state before = {.exists = true, .meta = earlier->meta};
    const struct history_state after = {.exists = true, .meta = later->meta};
    /* Of several hard links, only the name that was written has the mark. */
    bool may_be_unfinished = unfinished_is_marked(earlier) || earlier->meta.links > 1;
    return may_be_unfinished && !unfinished_is_marked(later) &&
           earlier->mod_revision == later->mod_revision &&
           layout_time(earlier->attr.st_mtim) == layout_time(later->attr.st_mtim) &&
           !(history_attribute_aspects(&before, &after) & ~(unsigned)HISTORY_MTIME);
}

/* Keeps the examined candidate. If the newer one before it only removes its mark, the two are one
 * version, which is listed under the revision of its content, as in the log. */
static void keep_examined(struct past_load *load)
{
    if (load->kept && only_finishes(&load->found, &load->last_kept))
        load->kept--;
    load->page.names[load->kept++] = load->page.names[load->examined];
    load->last_kept = load->found;
}

/* Returns a late revision at which the examined version was current, or 0 if it still is. */
static kv_rev end_of_version(const struct past_load *load)
{
    if (load->examined)
        return load->page.names[load->examined - 1].revision - 1;
    return load->page.highest == NEWEST ? 0 : load->page.highest;
}

static void examine_on_permitted(struct fs_op *op, enum err_code code)
{
    struct past_load *load = snapshot_of(op)->load;
    /* A version that was private at first gets a second chance at its end (versions.h). */
    if (code == ERR_DENIED && op->node->kind == NODE_VERSIONS &&
        op->examined->revision < end_of_version(load)) {
        load->page.names[load->examined].text = NULL;
        examine_at(op, end_of_version(load));
        return;
    }
    if (code != ERR_OK && code != ERR_NOT_FOUND && code != ERR_DENIED && code != ERR_COMPACTED) {
        finish(op, code);
        return;
    }
    if (code == ERR_OK)
        keep_examined(load);
    load->examined++;
    examine_next(op);
}

static void describe(struct past_list *page, struct past_name *name, kv_rev revision,
                     const struct stat *attr)
{
    char text[WHEN_NAME_SIZE];
    name->ino = attr->st_ino;
    name->type = attr->st_mode & S_IFMT;
    if (name->text)
        return;
    when_format_name(name->time ? name->time : layout_time(attr->st_ctim), revision, text);
    name->text = arena_text(&page->arena, bytes_of_text(text));
}

static void examine_on_found(struct fs_op *op, enum err_code code)
{
    struct past_load *load = snapshot_of(op)->load;
    const struct fs_file *file = &op->task.file;
    const struct node *node = op->examined;
    bool is_folder = node_is_view(node);
    if (code == ERR_OK && !(is_folder ? S_ISDIR(file->attr.st_mode) : versions_include(file)))
        code = ERR_NOT_FOUND;
    if (code != ERR_OK) {
        examine_on_permitted(op, code);
        return;
    }
    load->found = *file;
    meta_copy(&load->found.meta, &file->meta, &load->page.arena);
    describe(&load->page, &load->page.names[load->examined], node->revision, &file->attr);
    const struct past_question question = {.node = node,
                                           .revision = node->revision,
                                           .is_directory = is_folder,
                                           .wants = is_folder ? R_OK : 0,
                                           .is_current = true};
    past_access_test(op, &question, examine_on_permitted);
}

static void examine_at(struct fs_op *op, kv_rev revision)
{
    const struct past_load *load = snapshot_of(op)->load;
    const struct past_name *name = &load->page.names[load->examined];
    struct bytes pin = name->text ? bytes_of_text(name->text) : BYTES_EMPTY;
    op_look(op, snapshot_take_node(op, NODE_PAST, pin, revision), false, examine_on_found);
}

static void examine_next(struct fs_op *op)
{
    struct past_load *load = snapshot_of(op)->load;
    struct past_list *page = &load->page;
    arena_clear(&op->task.arena); /* any number of pages may have no name for this caller */
    if (load->examined < page->count) {
        examine_at(op, page->names[load->examined].revision);
        return;
    }
    page->count = load->kept;
    /* The last version may only finish the first one of the next page (only_finishes). */
    bool may_split_pair =
        page->next && page->count && page->names[page->count - 1].revision == page->next + 1;
    if (may_split_pair) /* the next page begins with that version */
        page->next = page->names[--page->count].revision;
    if (page->count == 0 && page->next)
        load_versions(op, page->next);
    else
        finish(op, ERR_OK);
}

static int compare_names(const void *left, const void *right)
{
    const struct past_name *first = left, *second = right;
    return (first->revision < second->revision) - (first->revision > second->revision);
}

/* Sorts the candidates, and drops duplicates and times that history does not reach. */
static void examine_all(struct fs_op *op)
{
    struct past_load *load = snapshot_of(op)->load;
    struct past_list *page = &load->page;
    size_t count = 0;
    qsort(page->names, page->count, sizeof(*page->names), compare_names);
    for (size_t i = 0; i < page->count && page->names[i].revision; i++) {
        if (count == 0 || page->names[count - 1].revision != page->names[i].revision)
            page->names[count++] = page->names[i];
    }
    page->count = count;
    load->examined = load->kept = 0;
    examine_next(op);
}

/* ---- .snapshot ---- */

static void snapshots_on_pins(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK) {
        finish(op, code);
        return;
    }
    struct past_list *page = &snapshot_of(op)->load->page;
    const struct history_result *result = op->task.kv.history;
    for (size_t i = 0; i < result->count; i++) {
        const struct history_pin *pin = &result->pins[i];
        if (history_scope_equal(&pin->scope, &op->task.kv.query->scope))
            *add_names(page, 1) = (struct past_name){.text = arena_text(&page->arena, pin->name),
                                                     .revision = pin->revision};
    }
    examine_all(op);
}

static void snapshots_on_times(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK) {
        finish(op, code);
        return;
    }
    const struct history_query query = {
        .kind = HISTORY_PINS, .scope = snapshot_scope(op), .serializable = true};
    add_points(&snapshot_of(op)->load->page, op->task.kv.history->points,
               op->task.kv.history->count);
    if (past_access_allows_pins(op))
        snapshot_query(op, &query, snapshots_on_pins);
    else
        examine_all(op);
}

static void snapshots_on_changes(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK) {
        finish(op, code);
        return;
    }
    struct past_load *load = snapshot_of(op)->load;
    kv_time now = image_now();
    add_points(&load->page, op->task.kv.history->points, op->task.kv.history->count);
    for (int i = 0; i < PAST_LIST_HOURS; i++)
        load->times[i] = (now / HOUR_NS - i) * HOUR_NS;
    for (int i = 0; i < PAST_LIST_DAYS; i++)
        load->times[PAST_LIST_HOURS + i] = (now / DAY_NS - i) * DAY_NS;
    const struct history_query query = {.kind = HISTORY_TIMES,
                                        .times = load->times,
                                        .time_count = TIME_COUNT,
                                        .serializable = true};
    snapshot_query(op, &query, snapshots_on_times);
}

static void load_snapshots(struct fs_op *op)
{
    const struct history_query query = {
        .kind = HISTORY_LOG, .scope = snapshot_scope(op), .limit = PAST_LIST_CHANGES};
    snapshot_of(op)->load->page.highest = NEWEST;
    snapshot_query(op, &query, snapshots_on_changes);
}

/* ---- versions ---- */

static void versions_on_changes(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK) {
        finish(op, code == ERR_COMPACTED ? ERR_OK : code); /* the remaining versions are gone */
        return;
    }
    struct past_list *page = &snapshot_of(op)->load->page;
    const struct history_result *result = op->task.kv.history;
    add_points(page, result->points, result->count);
    page->next = result->next;
    /* The version that was current at the floor is named by the time of its own last change. */
    if (page->next == 0 && result->floor <= page->highest)
        add_points(page, &(struct history_point){.revision = result->floor}, 1);
    examine_all(op);
}

static void load_versions(struct fs_op *op, kv_rev highest)
{
    struct past_list *page = &snapshot_of(op)->load->page;
    const struct history_query query = {.kind = HISTORY_LOG,
                                        .scope = {HISTORY_FILE, task_key(&op->task, op->node)},
                                        .revision = highest == NEWEST ? 0 : highest,
                                        .serializable = highest != NEWEST,
                                        .limit = PAST_LIST_PAGE};
    past_list_release(page);
    page->highest = highest;
    snapshot_query(op, &query, versions_on_changes);
}

void past_list_load(struct fs_op *op, struct past_list *list, op_step step)
{
    kv_rev wanted = revision_after(op->request.offset);
    bool is_covered = op->request.offset != 0 && wanted <= list->highest;
    bool has_more = past_list_place(list, op->request.offset) < list->count;
    /* Nothing is loaded if the listing has passed the oldest possible revision, or if the present
     * page covers the offset and either has more names or is the last one. */
    if (wanted == 0 || (is_covered && (has_more || list->next == 0))) {
        step(op, ERR_OK);
        return;
    }
    snapshot_of(op)->load = mem_xzalloc(sizeof(*snapshot_of(op)->load));
    snapshot_of(op)->load->ret = list;
    snapshot_of(op)->load->step = step;
    if (op->node->kind == NODE_SNAPSHOTS)
        load_snapshots(op);
    else
        load_versions(op, is_covered && list->next < wanted ? list->next : wanted);
}
