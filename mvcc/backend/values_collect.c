/* Frees the space of deleted values, and moves large values out of the tables. A pass has phases:
 *
 *     begin     End the current file, and list the files. No new pointer leads into those.
 *     SURVEY    Read column v of the tables, and add up the live bytes of each file. Move large
 *               values that are still in the tables, and merge the tables that held them.
 *     MOVE      Choose a group of files, the emptiest first, and append their live values again.
 *               Make that durable, retire the group, and choose the next one.
 *
 * A file is worth moving if half of it is garbage. While the disk is tight, far less is enough.
 *
 * Rows change during a pass, but those that point into the listed files only become fewer. So the
 * survey needs no single snapshot, and never counts too little.
 */
#include <stdlib.h>
#include <sys/statvfs.h>

#include "mvcc/backend/batch.h"
#include "mvcc/backend/values_internal.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define STEP_ROWS 65536
#define STEP_BYTES ((uint64_t)32 * MIB) /* read in one step; also the live bytes of a group */
#define MOVE_ROWS 256                   /* the writer waits for one batch of moves */
#define MOVE_BYTES ((size_t)MIB)
#define DELETED_MIN ((uint64_t)4 * MIB)  /* less is not worth a pass */
#define DELETED_MAX ((uint64_t)64 * MIB) /* more always is */
#define TABLE_GARBAGE_MIN ((uint64_t)MIB)
#define SMALL_FILE_SIZE (VALUES_FILE_SIZE / 8) /* each opening and each pass ends a file early */
#define SMALL_FILES_MAX 16
#define ROW_OVERHEAD 16
/* Free space that moving leaves. Migration can wait, so it must not make the disk low. */
#define SPACE_KEPT ((uint64_t)WRITE_BUFFER_SIZE)
#define MIGRATION_SPACE (2 * (uint64_t)SPACE_LOW + 2 * STEP_BYTES)
/* Below this, a member that was low still refuses writes, and history may be deleted. */
#define TIGHT_SPACE (2 * (uint64_t)SPACE_LOW)
#define TIGHT_DELETED_MIN ((uint64_t)MIB)
#define TIGHT_GARBAGE_PARTS 16 /* 1/16 must be garbage; this bounds the cost of copying */

static const uint8_t column_bounds[] = {COLUMN_VALUE, COLUMN_VALUE + 1};
#define COLUMN_START bytes_of(column_bounds, 1)
#define COLUMN_END bytes_of(column_bounds + 1, 1)

enum phase { PHASE_IDLE, PHASE_SURVEY, PHASE_MOVE };

struct candidate {
    struct value_extent extent;
    uint64_t live;
    struct buf first_key, last_key; /* of the rows that point into it */
    bool is_wanted, is_in_group;
    bool is_optional; /* it is wanted only while the disk is tight */
};

/* Zeroed when a pass begins. */
struct pass {
    enum phase phase;
    bool is_erasing;         /* for values_erase_step: every file with garbage is moved */
    uint64_t first_new;      /* the files from this number on were begun during the pass */
    struct candidate *files; /* ascending */
    size_t count;
    struct buf next_key, last_key; /* what is left to read in this phase; the latter in MOVE */
    uint64_t table_bytes;
    struct err damage; /* the pass goes on without the file, and reports this at its end */
};

struct collector {
    atomic_bool is_due;             /* a pass is under way, or requested */
    _Atomic uint64_t deleted;       /* since the last pass began */
    _Atomic uint64_t deleted_max;   /* rises with the cost of a survey */
    _Atomic uint64_t space_awaited; /* free bytes that the last pass lacked; 0: none */
    atomic_bool has_optional;       /* the last pass left optional files */

    pthread_mutex_t lock; /* of the rest; held for a step */
    struct pass pass;
    uint64_t passes, last_erasing_pass; /* begun; completed */
    struct value_move moves[MOVE_ROWS];
    size_t move_count;
    struct arena arena; /* of the moves */
};

struct collector *collector_new(void)
{
    struct collector *collector = mem_xzalloc(sizeof *collector);
    collector->is_due = true;
    collector->deleted_max = DELETED_MIN;
    pthread_mutex_init(&collector->lock, NULL);
    return collector;
}

static void end_pass(struct collector *collector)
{
    struct pass *pass = &collector->pass;
    for (size_t i = 0; i < pass->count; i++) {
        buf_release(&pass->files[i].first_key);
        buf_release(&pass->files[i].last_key);
    }
    free(pass->files);
    buf_release(&pass->next_key);
    buf_release(&pass->last_key);
    *pass = (struct pass){0};
    arena_release(&collector->arena);
    collector->move_count = 0;
}

void collector_free(struct collector *collector)
{
    end_pass(collector);
    pthread_mutex_destroy(&collector->lock);
    free(collector);
}

/* ---- space ---- */

static bool has_space(const struct values *values, uint64_t bytes)
{
    struct statvfs disk;
    return statvfs(values->folder, &disk) != 0 || disk.f_blocks == 0 ||
           (uint64_t)disk.f_bavail * disk.f_frsize >= bytes;
}

static bool claim_space(struct values *values, uint64_t bytes)
{
    if (has_space(values, bytes))
        return true;
    values->collector->space_awaited = bytes;
    return false;
}

/* While readers hold retired files, more copying would only take space. */
static bool wants_optional(const struct values *values)
{
    return !value_files_has_retired(values->files) && !has_space(values, TIGHT_SPACE);
}

void collector_resume(struct values *values)
{
    struct collector *collector = values->collector;
    uint64_t awaited = collector->space_awaited;
    bool may_gain = collector->has_optional || collector->deleted >= TIGHT_DELETED_MIN;
    if (!collector->is_due &&
        ((awaited && has_space(values, awaited)) || (may_gain && wants_optional(values))))
        collector->is_due = true;
}

/* ---- reading rows and moving values ---- */

static enum err_code flush_moves(struct values *values, struct err *err)
{
    struct collector *collector = values->collector;
    enum err_code code = collector->move_count
                             ? values_move(values, collector->moves, collector->move_count, err)
                             : ERR_OK;
    collector->move_count = 0;
    arena_clear(&collector->arena);
    return code;
}

/* stored and value are in the collector's arena. */
static enum err_code add_move(struct values *values, struct bytes key, struct bytes stored,
                              struct bytes value, struct err *err)
{
    struct collector *collector = values->collector;
    collector->moves[collector->move_count++] =
        (struct value_move){arena_copy(&collector->arena, key), stored, value};
    bool is_full = collector->move_count == MOVE_ROWS || collector->arena.taken >= MOVE_BYTES;
    return is_full ? flush_moves(values, err) : ERR_OK;
}

struct step {
    struct values *values;
    uint64_t bytes;    /* read */
    uint64_t migrated; /* of them, moved out of the tables */
    bool may_migrate, is_at_end;
};

typedef enum err_code visit_row(struct step *step, struct bytes key, struct bytes stored,
                                struct err *err);

/* Visits the rows of one step, from next_key up to last, and advances next_key. */
static enum err_code scan(struct step *step, struct bytes last, visit_row *visit, struct err *err)
{
    struct backend *tables = step->values->tables;
    struct buf *next_key = &step->values->collector->pass.next_key;
    struct backend_snapshot *snapshot = tables->ops->snapshot_new(tables, true);
    struct backend_iterator *rows = tables->ops->iterator_new(tables, snapshot);
    enum err_code code = ERR_OK;
    rows->ops->seek(rows, buf_bytes(next_key));
    for (size_t count = 0; !code; count++, rows->ops->next(rows)) {
        step->is_at_end = !rows->ops->valid(rows) || bytes_compare(rows->ops->key(rows), last) > 0;
        if (step->is_at_end || count == STEP_ROWS || step->bytes >= STEP_BYTES)
            break;
        code = visit(step, rows->ops->key(rows), rows->ops->value(rows), err);
    }
    if (!code)
        code = rows->ops->status(rows, err);
    CHECK(code || step->is_at_end || bytes_compare(rows->ops->key(rows), buf_bytes(next_key)) > 0);
    buf_assign(next_key, code || step->is_at_end ? last : rows->ops->key(rows));
    rows->ops->free(rows);
    tables->ops->snapshot_free(tables, snapshot);
    return code ? code : flush_moves(step->values, err);
}

static int compare_number(const void *number, const void *candidate)
{
    uint64_t a = *(const uint64_t *)number, b = ((const struct candidate *)candidate)->extent.file;
    return (a > b) - (a < b);
}

static struct candidate *find_candidate(const struct pass *pass, uint64_t file)
{
    return pass->count
               ? bsearch(&file, pass->files, pass->count, sizeof *pass->files, compare_number)
               : NULL;
}

/* ---- MOVE ---- */

static struct candidate *find_emptiest_wanted(const struct pass *pass, bool with_optional)
{
    struct candidate *best = NULL;
    for (struct candidate *file = pass->files; file < pass->files + pass->count; file++)
        if (file->is_wanted && (with_optional || !file->is_optional) &&
            (!best || file->live < best->live))
            best = file;
    return best;
}

static void add_to_group(struct pass *pass, struct candidate *file)
{
    struct bytes first = buf_bytes(&file->first_key), last = buf_bytes(&file->last_key);
    file->is_wanted = false;
    file->is_in_group = true;
    if (file->live && bytes_compare(first, buf_bytes(&pass->next_key)) < 0)
        buf_assign(&pass->next_key, first);
    if (file->live && bytes_compare(last, buf_bytes(&pass->last_key)) > 0)
        buf_assign(&pass->last_key, last);
}

/* Returns false if no file is left, or the disk has no space for the values of the next one. */
static bool choose_group(struct values *values)
{
    struct pass *pass = &values->collector->pass;
    uint64_t live = 0;
    bool is_empty = true, is_tight = wants_optional(values);
    buf_assign(&pass->next_key, COLUMN_END);
    buf_assign(&pass->last_key, COLUMN_START);
    for (struct candidate *file; (file = find_emptiest_wanted(pass, is_tight)); is_empty = false) {
        live += file->live;
        /* The group's first file may have any size, and only it claims space. Further files join
         * while all their live values fit into one step and on the disk. Files without live values
         * need no space. */
        if (!is_empty && live && (live > STEP_BYTES || !has_space(values, live + SPACE_KEPT)))
            break;
        if (is_empty && live && !claim_space(values, live + SPACE_KEPT))
            break;
        add_to_group(pass, file);
    }
    /* If space was lacking, space_awaited asks for the next pass. */
    values->collector->has_optional =
        is_empty && !find_emptiest_wanted(pass, is_tight) && find_emptiest_wanted(pass, true);
    return !is_empty;
}

static enum err_code move_row(struct step *step, struct bytes key, struct bytes stored,
                              struct err *err)
{
    struct collector *collector = step->values->collector;
    struct value_pointer pointer;
    struct err why;
    step->bytes += stored.size;
    struct candidate *file = values_decode_pointer(key, stored, &pointer)
                                 ? find_candidate(&collector->pass, pointer.file)
                                 : NULL;
    if (!file || !file->is_in_group)
        return ERR_OK;
    step->bytes += pointer.size;
    uint8_t *value = arena_alloc(&collector->arena, pointer.size);
    why.code = values_read(step->values, key, &pointer, value, &why);
    if (!why.code)
        return add_move(step->values, key, arena_copy(&collector->arena, stored),
                        bytes_of(value, pointer.size), err);
    collector->pass.damage = why;
    file->is_in_group = false;
    return ERR_OK;
}

static enum err_code retire_group(struct values *values, struct err *err)
{
    struct pass *pass = &values->collector->pass;
    enum err_code code = values_make_durable(values, err);
    if (code)
        return code;
    for (struct candidate *file = pass->files; file < pass->files + pass->count; file++) {
        if (file->is_in_group)
            value_files_retire(values->files, file->extent.file);
        file->is_in_group = false;
    }
    return value_files_delete(values->files, err);
}

static enum err_code move_step(struct values *values, bool *ret_is_last, struct err *err)
{
    struct step step = {.values = values};
    enum err_code code = scan(&step, buf_bytes(&values->collector->pass.last_key), move_row, err);
    if (code || !step.is_at_end)
        return code;
    code = retire_group(values, err);
    *ret_is_last = !code && !choose_group(values);
    return code;
}

/* ---- SURVEY ---- */

/* A failed read records the damage. */
static void report_lost(struct values *values, struct bytes key,
                        const struct value_pointer *pointer)
{
    uint8_t *value = mem_xalloc(pointer->size);
    (void)!values_read(values, key, pointer, value, NULL);
    free(value);
}

static enum err_code survey_row(struct step *step, struct bytes key, struct bytes stored,
                                struct err *err)
{
    struct collector *collector = step->values->collector;
    struct value_pointer pointer;
    step->bytes += key.size + stored.size + ROW_OVERHEAD;
    if (stored.size >= VALUES_SIZE_MIN && step->may_migrate) {
        step->migrated += stored.size;
        stored = arena_copy(&collector->arena, stored);
        return add_move(step->values, key, stored, stored, err);
    }
    if (stored.size >= VALUES_SIZE_MIN && step->values->is_enabled)
        collector->space_awaited = MIGRATION_SPACE;
    if (!values_decode_pointer(key, stored, &pointer) || pointer.file >= collector->pass.first_new)
        return ERR_OK;
    struct candidate *file = find_candidate(&collector->pass, pointer.file);
    if (!file || pointer.offset + pointer.size > file->extent.size)
        report_lost(step->values, key, &pointer);
    if (!file)
        return ERR_OK;
    if (!file->live)
        buf_assign(&file->first_key, key);
    buf_assign(&file->last_key, key);
    file->live += pointer.size;
    return ERR_OK;
}

/* A file is wanted if half of it is garbage, if an erasing pass finds any garbage in it, or if it
 * is one of too many small files. With less garbage it may still be optional. */
static void choose_files(struct pass *pass)
{
    size_t small_count = 0;
    for (size_t i = 0; i < pass->count; i++)
        small_count += pass->files[i].extent.size < SMALL_FILE_SIZE;
    for (struct candidate *file = pass->files; file < pass->files + pass->count; file++) {
        uint64_t size = file->extent.size;
        file->is_wanted = 2 * file->live <= size || (pass->is_erasing && file->live < size) ||
                          (size < SMALL_FILE_SIZE && small_count > SMALL_FILES_MAX);
        file->is_optional = !file->is_wanted && file->live < size &&
                            TIGHT_GARBAGE_PARTS * (size - file->live) >= size;
        file->is_wanted |= file->is_optional;
    }
}

/* Tables are also merged if they are much larger than their rows: a crash may have come between a
 * migration and its merge. */
static enum err_code survey_step(struct values *values, bool *ret_is_last, struct err *err)
{
    struct collector *collector = values->collector;
    struct pass *pass = &collector->pass;
    struct backend *backend = &values->backend;
    struct step step = {.values = values,
                        .may_migrate = values->is_enabled && has_space(values, MIGRATION_SPACE)};
    struct buf start = {0};
    buf_assign(&start, buf_bytes(&pass->next_key));
    enum err_code code = scan(&step, COLUMN_END, survey_row, err);
    struct bytes from = buf_bytes(&start), to = buf_bytes(&pass->next_key);
    uint64_t kept = step.bytes - step.migrated;
    if (!code && step.may_migrate &&
        (step.migrated ||
         backend->ops->disk_size(backend, from, to) > 2 * kept + TABLE_GARBAGE_MIN))
        backend->ops->reclaim(backend, from, to);
    buf_release(&start);
    pass->table_bytes += kept;
    if (code || !step.is_at_end)
        return code;
    uint64_t cost = pass->table_bytes < DELETED_MAX ? pass->table_bytes : DELETED_MAX;
    collector->deleted_max = cost > DELETED_MIN ? cost : DELETED_MIN;
    choose_files(pass);
    pass->phase = PHASE_MOVE;
    *ret_is_last = !choose_group(values);
    return ERR_OK;
}

/* ---- passes ---- */

static enum err_code begin_pass(struct values *values, bool is_erasing, struct err *err)
{
    struct collector *collector = values->collector;
    struct pass *pass = &collector->pass;
    struct value_extent *list = NULL;
    size_t count = 0;
    end_pass(collector);
    collector->passes++;
    collector->deleted = collector->space_awaited = 0;
    collector->has_optional = false;
    pthread_mutex_lock(&values->write_lock);
    pass->first_new = value_files_cut(values->files);
    pthread_mutex_unlock(&values->write_lock);
    enum err_code code = value_files_list(values->folder, &list, &count, err);
    if (code)
        return code;
    pass->files = mem_xzalloc((count + 1) * sizeof *pass->files);
    for (; pass->count < count && list[pass->count].file < pass->first_new; pass->count++)
        pass->files[pass->count].extent = list[pass->count];
    free(list);
    pass->phase = PHASE_SURVEY;
    pass->is_erasing = is_erasing;
    buf_assign(&pass->next_key, COLUMN_START);
    return ERR_OK;
}

static enum err_code finish_pass(struct collector *collector, struct err *err)
{
    const struct pass *pass = &collector->pass;
    if (pass->damage.code)
        return err_set(err, pass->damage.code, "%s", pass->damage.text);
    if (pass->is_erasing && find_emptiest_wanted(pass, false))
        return err_set(err, ERR_BUSY, "the disk has too little space to rewrite the store");
    if (pass->is_erasing)
        collector->last_erasing_pass = collector->passes;
    return ERR_OK;
}

/* The caller has the collector's lock. code: of what it did before. */
static enum err_code advance(struct values *values, enum err_code code, struct err *err)
{
    struct collector *collector = values->collector;
    bool is_last = false;
    if (!code)
        code = collector->pass.phase == PHASE_SURVEY ? survey_step(values, &is_last, err)
                                                     : move_step(values, &is_last, err);
    if (code == ERR_BUSY) /* awaiting one byte makes values_tend start another pass */
        collector->space_awaited = 1;
    if (!code && is_last)
        code = finish_pass(collector, err);
    if (code || is_last)
        end_pass(collector);
    collector->is_due = collector->pass.phase != PHASE_IDLE;
    return code;
}

static bool wants_pass(const struct collector *collector)
{
    return collector->is_due || collector->deleted >= collector->deleted_max;
}

void values_note_deleted(struct backend *backend, uint64_t bytes)
{
    struct values *values = values_of(backend);
    if (values)
        values->collector->deleted += bytes;
}

bool values_collect_is_due(struct backend *backend)
{
    struct values *values = values_of(backend);
    return values && ((values->is_enabled && wants_pass(values->collector)) ||
                      value_files_can_delete(values->files));
}

enum err_code values_collect_step(struct backend *backend, struct err *err)
{
    struct values *values = values_of(backend);
    if (!values)
        return ERR_OK;
    struct collector *collector = values->collector;
    pthread_mutex_lock(&collector->lock);
    enum err_code code = value_files_delete(values->files, err);
    if (!code && values->is_enabled && wants_pass(collector)) {
        if (collector->pass.phase == PHASE_IDLE)
            code = begin_pass(values, false, err);
        code = advance(values, code, err);
    }
    pthread_mutex_unlock(&collector->lock);
    return code == ERR_BUSY ? ERR_OK : code;
}

enum err_code values_erase_step(struct backend *backend, uint64_t *pass, bool *ret_done,
                                struct err *err)
{
    struct values *values = values_of(backend);
    *ret_done = !values;
    if (!values)
        return ERR_OK;
    struct collector *collector = values->collector;
    enum err_code code = ERR_OK;
    pthread_mutex_lock(&collector->lock);
    if (!*pass)
        *pass = collector->passes + 1;
    if (collector->last_erasing_pass < *pass) {
        if (!collector->pass.is_erasing || collector->passes < *pass)
            code = begin_pass(values, true, err);
        code = advance(values, code, err);
    }
    *ret_done = collector->last_erasing_pass >= *pass;
    pthread_mutex_unlock(&collector->lock);
    return code;
}
