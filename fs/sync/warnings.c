#include "fs/sync/warnings.h"

#include "fs/sync/install_state.h"
#include "proto/base/hash.h"

#define NEXT_OUTPUT (WARNINGS_OUTPUTS_MAX - 1)

struct warned_path {
    struct hash_link link;
    enum { PATH_NEW, PATH_DATED, PATH_SILENT } state;
    bool is_found;
    kv_rev first, last;
    char path[];
};

static struct warned_path *path_of(struct hash_link *link)
{
    return container_of(link, struct warned_path, link);
}

/* ---- finding ---- */

static struct warned_path *find(const struct hash_table *table, const char *path)
{
    HASH_TABLE_FOR_HASH(link, table, hash_bytes(0, bytes_of_text(path)))
        if (strcmp(path_of(link)->path, path) == 0)
            return path_of(link);
    return NULL;
}

static struct warned_path *note(struct warnings *self, enum host_warning_kind kind,
                                const char *path)
{
    struct warned_path *found = find(&self->paths[kind], path);
    if (!found) {
        found = mem_xzalloc(sizeof *found + strlen(path) + 1);
        memcpy(found->path, path, strlen(path) + 1);
        hash_table_insert(&self->paths[kind], &found->link, hash_bytes(0, bytes_of_text(path)));
    }
    found->is_found = self->is_stale = true;
    return found;
}

/* Marks all paths of kind as not found. warnings_conclude removes each path that has not been noted
 * again by then. */
static void doubt_all(struct warnings *self, enum host_warning_kind kind)
{
    self->is_stale |= self->paths[kind].count > 0;
    HASH_TABLE_FOR_EACH(link, &self->paths[kind])
        path_of(link)->is_found = false;
}

void warnings_set(struct warnings *self, enum host_warning_kind kind, const struct buf *paths)
{
    doubt_all(self, kind);
    for (const char *path = NULL; (path = installer_next_path(paths, path));)
        note(self, kind, path);
}

/* ---- files outside the scope ---- */

void warnings_note_outside(struct warnings *self, const char *path, bool exists)
{
    struct warned_path *known = path ? find(&self->paths[HOST_WARNING_OUTSIDE], path) : NULL;
    if (!path) {
        doubt_all(self, HOST_WARNING_OUTSIDE);
    } else if (exists) {
        known = note(self, HOST_WARNING_OUTSIDE, path);
        known->state = self->knows_outside ? known->state : PATH_SILENT;
    } else if (known) {
        known->is_found = false;
        self->is_stale = true;
    }
}

void warnings_note_export(struct warnings *self)
{
    self->knows_outside = true;
}

void warnings_note_output(struct warnings *self, const struct file_set *source,
                          const struct file_set *output, const struct scope *scope)
{
    struct warnings_output *next = &self->outputs[NEXT_OUTPUT];
    next->source = file_set_digest(source);
    buf_clear(&next->paths);
    for (size_t i = 0; i < file_set_count(output); i++) {
        const struct file_entry *entry = file_set_at(output, i);
        if (entry->kind != FILE_FOLDER && !scope_contains(scope, entry->path))
            installer_append_path(&next->paths, entry->path);
    }
    next->is_known = true;
}

/* Returns the paths that are outside the scope in the output for source, or NULL if they are
 * unknown. A return is not rendered again, so the previous output is kept too. */
static const struct buf *take_output(struct warnings *self, const struct file_set *source)
{
    struct warnings_output *outputs = self->outputs;
    const struct file_digest digest = file_set_digest(source);
    for (size_t i = WARNINGS_OUTPUTS_MAX; i-- > 0;) {
        if (!outputs[i].is_known || !file_digest_equal(&outputs[i].source, &digest))
            continue;
        if (i == NEXT_OUTPUT - 1)
            return &outputs[i].paths;
        const struct warnings_output used = outputs[i];
        if (i == NEXT_OUTPUT) {
            buf_release(&outputs[0].paths);
            outputs[i] = (struct warnings_output){0};
        }
        outputs[0] = outputs[1];
        outputs[1] = used;
        return &outputs[1].paths;
    }
    return NULL;
}

/* If the earlier output is unknown, as after a start, a path counts as added only if it is in
 * source but not in previous. */
void warnings_use_output(struct warnings *self, const struct file_set *source,
                         const struct file_set *previous)
{
    const struct buf *paths = take_output(self, source);
    doubt_all(self, HOST_WARNING_OUTSIDE);
    for (const char *path = NULL; paths && (path = installer_next_path(paths, path));) {
        struct warned_path *found = note(self, HOST_WARNING_OUTSIDE, path);
        if (!self->knows_outside &&
            !(previous && file_set_find(source, path) && !file_set_find(previous, path)))
            found->state = PATH_SILENT;
    }
    self->knows_outside = paths != NULL;
}

/* ---- the list ---- */

void warnings_start(struct warnings *self, kv_rev output_changed)
{
    self->next = output_changed;
}

void warnings_advance(struct warnings *self, kv_rev revision)
{
    self->first = self->next;
    self->last = revision;
    self->next = revision + 1;
}

/* Also removes the paths that were not found again. */
static void date_paths(struct warnings *self, enum host_warning_kind kind, kv_rev first,
                       kv_rev last)
{
    HASH_TABLE_FOR_EACH(link, &self->paths[kind]) {
        struct warned_path *path = path_of(link);
        if (!path->is_found) {
            hash_table_remove(&self->paths[kind], link);
            free(path);
            continue;
        }
        if (path->state == PATH_NEW) {
            path->state = PATH_DATED;
            path->first = first;
            path->last = last;
        }
    }
}

/* Appends pointers to the paths of kind that cause a warning. */
static void collect_dated(const struct warnings *self, enum host_warning_kind kind, struct buf *ret)
{
    HASH_TABLE_FOR_EACH(link, &self->paths[kind]) {
        struct warned_path *path = path_of(link);
        if (path->state == PATH_DATED)
            buf_append(ret, bytes_of(&path, sizeof(struct warned_path *)));
    }
}

/* Puts the newest paths first. */
static int compare_dates(const struct warned_path *left, const struct warned_path *right)
{
    if (left->last != right->last)
        return left->last > right->last ? -1 : 1;
    return (left->first > right->first) - (left->first < right->first);
}

static int compare_paths(const void *left_pointer, const void *right_pointer)
{
    const struct warned_path *left = *(struct warned_path *const *)left_pointer;
    const struct warned_path *right = *(struct warned_path *const *)right_pointer;
    int order = compare_dates(left, right);
    return order ? order : file_path_compare(left->path, right->path);
}

/* Sorted paths of one kind that are still to be listed. */
struct backlog {
    struct warned_path **paths;
    size_t count;
};

/* Moves the paths with the newest date to the list. Returns false if the backlog is empty or the
 * list is full. */
static bool list_newest(struct host_warnings *list, enum host_warning_kind kind,
                        struct backlog *backlog)
{
    struct warned_path **paths = backlog->paths;
    struct buf names = {0};
    size_t count = 0;
    if (!backlog->count)
        return false;
    for (; count < backlog->count && compare_dates(paths[0], paths[count]) == 0; count++)
        if (count < HOST_WARNING_NAMES_MAX)
            host_warning_add_name(&names, paths[count]->path);
    bool fits =
        host_warnings_add(list, &(struct host_warning){kind, paths[0]->first, paths[0]->last, count,
                                                       buf_bytes(&names)});
    buf_release(&names);
    *backlog = fits ? (struct backlog){paths + count, backlog->count - count} : (struct backlog){0};
    return fits;
}

/* The kinds take turns, so the newest warning of each comes before any older one. */
static void make_list(struct warnings *self)
{
    struct buf dated[HOST_WARNING_KINDS] = {0};
    struct backlog backlogs[HOST_WARNING_KINDS];
    self->list.size = 0;
    for (enum host_warning_kind kind = 0; kind < HOST_WARNING_KINDS; kind++) {
        struct backlog *backlog = &backlogs[kind];
        collect_dated(self, kind, &dated[kind]);
        *backlog = (struct backlog){(struct warned_path **)dated[kind].data,
                                    dated[kind].size / sizeof(struct warned_path *)};
        if (backlog->count)
            qsort((void *)backlog->paths, backlog->count, sizeof(struct warned_path *),
                  compare_paths);
    }
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (enum host_warning_kind kind = 0; kind < HOST_WARNING_KINDS; kind++)
            has_grown |= list_newest(&self->list, kind, &backlogs[kind]);
    }
    for (enum host_warning_kind kind = 0; kind < HOST_WARNING_KINDS; kind++)
        buf_release(&dated[kind]);
}

void warnings_set_edited(struct warnings *self, const struct buf *paths)
{
    warnings_set(self, HOST_WARNING_EDITED, paths);
    date_paths(self, HOST_WARNING_EDITED, 1, 0);
    make_list(self);
}

void warnings_conclude(struct warnings *self)
{
    if (!self->is_stale)
        return;
    self->is_stale = false;
    for (enum host_warning_kind kind = 0; kind < HOST_WARNING_KINDS; kind++)
        date_paths(self, kind, self->first, self->last);
    make_list(self);
}

void warnings_release(struct warnings *self)
{
    for (enum host_warning_kind kind = 0; kind < HOST_WARNING_KINDS; kind++) {
        HASH_TABLE_FOR_EACH(link, &self->paths[kind])
            free(path_of(link));
        hash_table_release(&self->paths[kind]);
    }
    for (size_t i = 0; i < WARNINGS_OUTPUTS_MAX; i++)
        buf_release(&self->outputs[i].paths);
}
