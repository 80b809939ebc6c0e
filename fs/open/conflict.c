/* See conflict.h. The list in memory, and the errands that keep the folder equal to it. */
#include "fs/open/conflict.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "fs/open/conflict_store.h"
#include "fs/open/handles.h"
#include "fs/staging/flat.h"
#include "proto/base/anchor.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define NOT_SAVED "no quorum"
#define NOT_KNOWN "no quorum; it is not known yet whether it was saved"
#define NEVER_KNOWN "no quorum; the mount ended before it was known whether it was saved"
#define LOST "the daemon crashed while the file had unsaved changes; they may be lost, and there is no copy"

struct errand;

struct conflicts {
    uint32_t flattening;                    /* large contents that are being read */
    struct fs *fs;
    char *folder;                           /* NULL: everything stays in memory */
    struct conflict **all;                  /* the oldest first */
    size_t count;
    uint64_t bytes, number, evicted;
    struct list errands;                    /* that wait for the running one */
    struct errand *running;
    struct settlings *settlings;
};

static struct conflicts *conflicts_of(const struct fs *fs) { return fs->handles->conflicts; }

static void say(const struct fs *fs, enum log_level level, char *given)
{
    if (fs->loop->say)
        fs->loop->say(fs->loop, level, given);
    free(given);
}

/* ---- errands: work on the folder, one at a time ---- */

struct errand {
    struct fs_job job;
    struct list link;
    struct conflicts *conflicts;
    void (*work)(struct errand *errand);    /* on another thread */
    void (*ended)(struct errand *errand);   /* on the loop; frees it */
    enum err_code code;
    struct err err;
    char name[NAME_SIZE_MAX + 1];           /* of the record it is about */
};

static void errand_next(struct conflicts *conflicts);

static void errand_run(struct fs_job *job)
{
    struct errand *errand = container_of(job, struct errand, job);
    errand->work(errand);
}

static void errand_done(struct fs_job *job)
{
    struct errand *errand = container_of(job, struct errand, job);
    struct conflicts *conflicts = errand->conflicts;
    conflicts->running = NULL;
    errand->ended(errand);
    errand_next(conflicts);
}

static void errand_next(struct conflicts *conflicts)
{
    if (conflicts->running || list_is_empty(&conflicts->errands))
        return;
    conflicts->running = container_of(list_pop_front(&conflicts->errands), struct errand, link);
    conflicts->fs->loop->submit(conflicts->fs->loop, &conflicts->running->job);
}

static void errand_begin(struct conflicts *conflicts, struct errand *errand, void (*work)(struct errand *errand),
                         void (*ended)(struct errand *errand))
{
    errand->job = (struct fs_job){.run = errand_run, .done = errand_done};
    errand->conflicts = conflicts;
    errand->work = work;
    errand->ended = ended;
    list_push_back(&conflicts->errands, &errand->link);
    errand_next(conflicts);
}

/* An errand of its own about the record called name. */
static void errand_about(struct conflicts *conflicts, const char *name, void (*work)(struct errand *errand),
                         void (*ended)(struct errand *errand))
{
    struct errand *errand = mem_xzalloc(sizeof(*errand));
    memcpy(errand->name, name, sizeof(errand->name));
    errand_begin(conflicts, errand, work, ended);
}

static void simple_ended(struct errand *errand)
{
    if (errand->code != ERR_OK && errand->code != ERR_NOT_FOUND)
        say(errand->conflicts->fs, LOG_LEVEL_WARNING, mem_xstrdup(errand->err.text));
    free(errand);
}

/* ---- the list ---- */

static void conflict_free(struct conflict *conflict)
{
    blob_unref(conflict->content);
    free((void *)(uintptr_t)conflict->key.data);
    free(conflict);
}

static struct bytes copy_key(struct bytes key)
{
    uint8_t *copy = mem_xalloc(key.size + 1);
    if (key.size)
        memcpy(copy, key.data, key.size);
    return bytes_of(copy, key.size);
}

static void add(struct conflicts *conflicts, struct conflict *conflict)
{
    conflicts->all = mem_xrealloc(conflicts->all, (conflicts->count + 1) * sizeof(struct conflict *));
    conflicts->all[conflicts->count++] = conflict;
}

/* The conflict leaves the list; its record stays. */
static void take_out(struct conflicts *conflicts, size_t index)
{
    conflict_free(conflicts->all[index]);
    for (conflicts->count--; index < conflicts->count; index++)
        conflicts->all[index] = conflicts->all[index + 1];
}

static size_t index_of(const struct conflicts *conflicts, uint64_t number)
{
    size_t index = 0;
    while (index < conflicts->count && conflicts->all[index]->number != number)
        index++;
    return index;
}

static void remove_work(struct errand *errand)
{
    errand->code = conflict_store_remove(errand->conflicts->folder, errand->name, &errand->err);
}

static void drop(struct conflicts *conflicts, size_t index)
{
    if (conflicts->folder)
        errand_about(conflicts, conflicts->all[index]->name, remove_work, simple_ended);
    take_out(conflicts, index);
}

static void forget(struct conflicts *conflicts, uint64_t number)
{
    size_t index = index_of(conflicts, number);
    if (index < conflicts->count)
        drop(conflicts, index);
}

/* Returns the place of the oldest conflict without content, unless that is the newest of all; otherwise 0. */
static size_t find_least_useful(const struct conflicts *conflicts)
{
    for (size_t i = 0; i + 1 < conflicts->count; i++)
        if (conflicts->all[i]->is_lost)
            return i;
    return 0;
}

/* Returns the place of the conflict that has to go; count: none. Large ones have a limit of their own, so that one of them
 * does not push out all small ones, and the newest stays however large it is. */
static size_t find_surplus(const struct conflicts *conflicts)
{
    uint64_t bytes[2] = {0};
    size_t surplus = conflicts->count;
    for (size_t i = conflicts->count; i-- > 0;) {
        uint64_t size = conflicts->all[i]->size, *sum = &bytes[size > REQUEST_SIZE_MAX];
        if (!conflicts->all[i]->is_lost && *sum && *sum + size > CONFLICT_BYTES_MAX)
            surplus = i;
        *sum += size;
    }
    return conflicts->count > CONFLICTS_MAX ? find_least_useful(conflicts) : surplus;
}

/* The oldest go where there are too many. */
static void keep_limits(struct conflicts *conflicts)
{
    for (size_t at; (at = find_surplus(conflicts)) < conflicts->count;) {
        const struct conflict *oldest = conflicts->all[at];
        say(conflicts->fs, LOG_LEVEL_WARNING,
            mem_xformat("the conflict \"%s\" of \"%.*s\" is dropped: at most %d conflicts and %lld MiB are kept",
                        oldest->name, (int)oldest->key.size, (const char *)oldest->key.data, CONFLICTS_MAX,
                        CONFLICT_BYTES_MAX / MIB));
        conflicts->evicted++;
        drop(conflicts, at);
    }
}

/* ---- life ---- */

/* A record of an earlier mount. What was unsettled is a conflict: nobody can find out any more. */
static void add_record(struct conflicts *conflicts, const struct conflict_file *file)
{
    const struct conflict_record *record = &file->record;
    struct err err;
    if (file->code != ERR_OK) {
        say(conflicts->fs, LOG_LEVEL_WARNING,
            mem_xformat("the conflict \"%s/%s\" cannot be read: %s", anchor_show(conflicts->folder).text, file->name,
                        err_text(file->code)));
        return;
    }
    if (record->is_unsettled &&
        conflict_store_settle(conflicts->folder, file->name, NEVER_KNOWN, &err) != ERR_OK)
        say(conflicts->fs, LOG_LEVEL_WARNING, mem_xstrdup(err.text));
    struct conflict *conflict = mem_xzalloc(sizeof(*conflict));
    snprintf(conflict->name, sizeof(conflict->name), "%s", file->name);
    conflict->size = record->size;
    conflict->number = record->number;
    conflict->key = copy_key(record->key);
    conflict->uid = record->uid;
    conflict->gid = record->gid;
    conflict->time = record->time;
    conflict->is_lost = record->is_lost;
    add(conflicts, conflict);
    if (conflicts->number < record->number)
        conflicts->number = record->number;
}

static void read_folder(struct conflicts *conflicts)
{
    struct conflict_files files;
    struct err err;
    size_t cleaned = conflict_store_clean(conflicts->folder);
    if (cleaned)
        say(conflicts->fs, LOG_LEVEL_NOTICE,
            mem_xformat("%zu conflicts in \"%s\" were only partly written, and have been removed", cleaned,
                        anchor_show(conflicts->folder).text));
    if (conflict_store_list(conflicts->folder, &files, &err) != ERR_OK) {
        say(conflicts->fs, LOG_LEVEL_WARNING, mem_xstrdup(err.text));
        return;
    }
    for (size_t i = 0; i < files.count; i++)
        add_record(conflicts, &files.files[i]);
    conflict_files_release(&files);
}

void conflicts_open(struct fs *fs)
{
    struct conflicts *conflicts = mem_xzalloc(sizeof(*conflicts));
    conflicts->fs = fs;
    list_init(&conflicts->errands);
    conflicts->settlings = settlings_new(fs);
    fs->handles->conflicts = conflicts;
    if (!fs->options.data_path)
        return;
    conflicts->folder = mem_xformat("%s/" CONFLICT_FOLDER, fs->options.data_path);
    read_folder(conflicts);
    keep_limits(conflicts);
}

void conflicts_close(struct fs *fs)
{
    struct conflicts *conflicts = conflicts_of(fs);
    CHECK(!conflicts->running);
    settlings_free(conflicts->settlings);
    while (conflicts->count)
        take_out(conflicts, conflicts->count - 1);
    free(conflicts->all);
    free(conflicts->folder);
    free(conflicts);
    fs->handles->conflicts = NULL;
}

bool conflicts_are_idle(const struct fs *fs)
{
    const struct conflicts *conflicts = conflicts_of(fs);
    return !conflicts->flattening && !conflicts->running && settlings_are_idle(conflicts->settlings);
}

/* ---- what is shown ---- */

size_t conflicts_count(const struct fs *fs) { return conflicts_of(fs)->count; }
uint64_t conflicts_evicted(const struct fs *fs) { return conflicts_of(fs)->evicted; }

const struct conflict *conflicts_get(const struct fs *fs, size_t index)
{
    const struct conflicts *conflicts = conflicts_of(fs);
    return index < conflicts->count ? conflicts->all[index] : NULL;
}

const struct conflict *conflicts_find(const struct fs *fs, uint64_t number)
{
    return conflicts_get(fs, index_of(conflicts_of(fs), number));
}

/* An op that waits for an errand; an interrupt takes it out. */
struct visit {
    struct errand errand;
    struct list ops;                        /* the one, or none */
    conflict_step on_read;
    struct conflict_record record;
    struct bytes content;
    op_step on_looked;
    uint64_t *numbers;                      /* of the conflicts that were there, in the order of names */
    char (*names)[NAME_SIZE_MAX + 1];
    size_t count;
};

static void visit_cancel(struct fs_op *op)
{
    op_unpark(op);
    op_answer_code(op, ERR_CANCELED, false);
}

/* NULL: it was interrupted. */
static struct fs_op *visit_end(struct visit *visit)
{
    if (list_is_empty(&visit->ops))
        return NULL;
    struct fs_op *op = container_of(visit->ops.next, struct fs_op, parked);
    op_unpark(op);
    return op;
}

static void visit_begin(struct visit *visit, struct fs_op *op, void (*work)(struct errand *errand),
                        void (*ended)(struct errand *errand))
{
    list_init(&visit->ops);
    errand_begin(conflicts_of(op->task.fs), &visit->errand, work, ended);
    op_park(op, &visit->ops, visit_cancel);
}

static void read_work(struct errand *errand)
{
    struct visit *visit = container_of(errand, struct visit, errand);
    errand->code = conflict_store_read(errand->conflicts->folder, errand->name, &visit->record, &visit->content,
                                       &errand->err);
}

static void read_ended(struct errand *errand)
{
    struct visit *visit = container_of(errand, struct visit, errand);
    struct fs_op *op = visit_end(visit);
    if (op)
        visit->on_read(op, errand->code, visit->content);
    conflict_record_release(&visit->record);
    free(visit);
}

void conflict_read(struct fs_op *op, const struct conflict *conflict, conflict_step step)
{
    CHECK(!conflict->is_lost);
    if (conflict->content) {
        step(op, ERR_OK, blob_bytes(conflict->content));
        return;
    }
    struct visit *visit = mem_xzalloc(sizeof(*visit));
    visit->on_read = step;
    memcpy(visit->errand.name, conflict->name, sizeof(visit->errand.name));
    visit_begin(visit, op, read_work, read_ended);
}

/* Leaves the numbers of those that are gone. */
static void look_work(struct errand *errand)
{
    struct visit *visit = container_of(errand, struct visit, errand);
    size_t gone = 0;
    for (size_t i = 0; i < visit->count; i++)
        if (conflict_store_lacks(errand->conflicts->folder, visit->names[i]))
            visit->numbers[gone++] = visit->numbers[i];
    visit->count = gone;
}

static void look_ended(struct errand *errand)
{
    struct visit *visit = container_of(errand, struct visit, errand);
    struct conflicts *conflicts = errand->conflicts;
    for (size_t i = 0; i < visit->count; i++) {
        size_t index = index_of(conflicts, visit->numbers[i]);
        if (index < conflicts->count)
            take_out(conflicts, index);
    }
    struct fs_op *op = visit_end(visit);
    if (op)
        visit->on_looked(op, ERR_OK);
    free(visit->numbers);
    free(visit->names);
    free(visit);
}

void conflicts_look_again(struct fs_op *op, op_step step)
{
    const struct conflicts *conflicts = conflicts_of(op->task.fs);
    if (!conflicts->folder || !conflicts->count) {
        step(op, ERR_OK);
        return;
    }
    struct visit *visit = mem_xzalloc(sizeof(*visit));
    visit->on_looked = step;
    visit->count = conflicts->count;
    visit->numbers = mem_xalloc(visit->count * sizeof(*visit->numbers));
    visit->names = mem_xalloc(visit->count * sizeof(*visit->names));
    for (size_t i = 0; i < visit->count; i++) {
        visit->numbers[i] = conflicts->all[i]->number;
        memcpy(visit->names[i], conflicts->all[i]->name, sizeof(visit->names[i]));
    }
    visit_begin(visit, op, look_work, look_ended);
}

/* ---- keeping one ---- */

struct keeping {
    struct errand errand;
    struct image *image;
    conflict_kept then;
    struct conflict *conflict;
    struct conflict_record record;
    struct flat content;
    const char *reason;
    bool is_final;                          /* no later save has the same bytes */
};

/* Time, a number, and as much of the file's own name as a file name may hold. */
static void make_name(struct conflict *conflict)
{
    time_t seconds = (time_t)(conflict->time / NS_PER_S);
    struct tm utc = {0};
    gmtime_r(&seconds, &utc);
    size_t size = strftime(conflict->name, sizeof(conflict->name), "%Y-%m-%dT%H:%M:%SZ", &utc);
    size += (size_t)snprintf(conflict->name + size, sizeof(conflict->name) - size, "-%llu-",
                             (unsigned long long)conflict->number);
    struct bytes base = conflict->key;
    for (size_t i = 0; i < base.size;)
        if (base.data[i++] == '/')
            base = bytes_skip(base, i), i = 0;
    for (size_t i = 0; i < base.size && size < NAME_SIZE_MAX; i++) {
        bool is_control = base.data[i] < ' ' || base.data[i] == 127;
        memcpy(&conflict->name[size++], is_control ? (const uint8_t *)"?" : &base.data[i], 1);
    }
    conflict->name[size] = '\0';
}

static const char *reason_of(const struct image *image, enum err_code code)
{
    if (image->attempt.is_open)
        return NOT_KNOWN;
    if (code == ERR_NOT_FOUND)
        return "the file was removed meanwhile";
    if (code == ERR_CANCELED)
        return "its writer was killed before it had closed the file";
    if (code == ERR_CLOSING)
        return "the mount was stopped before the file was saved";
    if (code == ERR_CONFLICT)
        return "the file was changed meanwhile";
    return err_kind(code) == ERR_KIND_RETRY || err_kind(code) == ERR_KIND_UNKNOWN ? NOT_SAVED : err_text(code);
}

static struct conflict *conflict_new(struct conflicts *conflicts, struct bytes key, const struct stat *attr)
{
    struct conflict *conflict = mem_xzalloc(sizeof(*conflict));
    conflict->key = copy_key(key);
    conflict->time = image_now();
    conflict->number = ++conflicts->number;
    conflicts->fs->metrics.conflicts_created++;
    conflict->uid = attr->st_uid;
    conflict->gid = attr->st_gid;
    make_name(conflict);
    return conflict;
}

static void say_kept(const struct keeping *keeping, enum err_code code)
{
    const struct conflict *conflict = keeping->conflict;
    struct fs *fs = keeping->errand.conflicts->fs;
    int size = (int)conflict->key.size;
    const char *key = (const char *)conflict->key.data;
    if (code == ERR_OK)
        say(fs, LOG_LEVEL_WARNING,
            mem_xformat("\"%.*s\" was not saved: %s. Its content is kept as \"%s\"; "
                        "\"concordfs conflicts restore NAME\" restores it",
                        size, key, keeping->reason, conflict->name));
    else
        say(fs, LOG_LEVEL_ERROR, mem_xformat("\"%.*s\" was not saved: %s. %s: %s", size, key, keeping->reason,
                                             conflict->is_unsettled ? "No copy is kept" : "Its content is lost",
                                             keeping->errand.err.text));
    TRACE(fs->trace, "conflict kept=%s bytes=%zu code=%s", conflict->name, (size_t)conflict->size, err_name(code));
}

/* Takes the conflict into the list, or frees it. */
static void kept(struct keeping *keeping, enum err_code code)
{
    struct conflicts *conflicts = keeping->errand.conflicts;
    struct image *image = keeping->image;
    say_kept(keeping, code);
    if (code != ERR_OK) {
        image->conflict_kept = false;
        conflict_free(keeping->conflict);
        return;
    }
    if (image->conflict)
        forget(conflicts, image->conflict);
    image->conflict = keeping->is_final ? 0 : keeping->conflict->number;
    add(conflicts, keeping->conflict);
    keep_limits(conflicts);
}

static void keep_work(struct errand *errand)
{
    struct keeping *keeping = container_of(errand, struct keeping, errand);
    errand->code = conflict_store_write(errand->conflicts->folder, errand->name, &keeping->record,
                                        keeping->content.bytes, &errand->err);
}

static void keep_ended(struct errand *errand)
{
    struct keeping *keeping = container_of(errand, struct keeping, errand);
    kept(keeping, errand->code);
    flat_release(&keeping->content);
    keeping->then(keeping->image, errand->code);
    free(keeping);
}

static struct conflict_record record_of(const struct image *image, const struct keeping *keeping)
{
    const struct conflict *conflict = keeping->conflict;
    struct stat attr;
    image_attr(image, &attr);
    return (struct conflict_record){
        .number = conflict->number, .key = conflict->key, .uid = conflict->uid, .gid = conflict->gid,
        .mode = attr.st_mode & 07777, .time = conflict->time,
        .base = image->file.mod_revision, .is_unsettled = conflict->is_unsettled,
        .reason = bytes_of_text(keeping->reason)};
}

static bool has_written(const struct staging *staging)
{
    return staging->begun && staging_has_content(staging) && staging_view(staging)->size > 0;
}

/* Stores the content, which was read as code says. Returns false if that is done, and keeping is freed. */
static bool keep_flat(struct keeping *keeping, enum err_code code)
{
    struct conflicts *conflicts = keeping->errand.conflicts;
    if (code == ERR_OK && conflicts->folder) {
        memcpy(keeping->errand.name, keeping->conflict->name, sizeof(keeping->errand.name));
        errand_begin(conflicts, &keeping->errand, keep_work, keep_ended);
        return true;
    }
    if (code == ERR_OK)
        keeping->conflict->content = blob_copy(keeping->content.bytes);
    else
        err_set(&keeping->errand.err, code, "%s", err_text(code));
    kept(keeping, code);
    flat_release(&keeping->content);
    free(keeping);
    return false;
}

static void keep_on_flat(struct flat *flat, enum err_code code)
{
    struct keeping *keeping = container_of(flat, struct keeping, content);
    struct image *image = keeping->image;
    conflict_kept then = keeping->then;
    keeping->errand.conflicts->flattening--;
    if (!keep_flat(keeping, code))
        then(image, code);
}

bool conflict_keep(struct image *image, enum err_code code, conflict_kept then)
{
    struct conflicts *conflicts = image->handles->conflicts;
    bool is_final = code == ERR_CONFLICT || code == ERR_NOT_FOUND || code == ERR_CANCELED;
    /* A truncation may be saved after its close, and then nothing else shows that it has failed. */
    if (image->conflict_kept || !(has_written(&image->staging) || ((!is_final || code == ERR_CANCELED) && image_empties_file(image))))
        return false;
    struct keeping *keeping = mem_xzalloc(sizeof(*keeping));
    keeping->image = image;
    keeping->then = then;
    keeping->conflict = conflict_new(conflicts, buf_bytes(&image->key), &image->file.attr);
    keeping->conflict->size = staging_view(&image->staging)->size;
    keeping->conflict->is_unsettled = image->attempt.is_open;
    keeping->reason = reason_of(image, code);
    keeping->is_final = is_final;
    keeping->record = record_of(image, keeping);
    image->conflict_kept = true;
    keeping->errand.conflicts = conflicts;
    if (!flat_make(&keeping->content, conflicts->fs, staging_view(&image->staging), keep_on_flat))
        return keep_flat(keeping, ERR_OK);
    conflicts->flattening++;
    return true;
}

static void on_refused_kept(struct image *image, enum err_code code)
{
    (void)code;
    image_unref(image);
}

void conflict_keep_refused(struct image *image, enum err_code code)
{
    if (has_written(&image->staging) && !conflict_keep(image_ref(image), code, on_refused_kept))
        image_unref(image);
}

/* ---- lost content ---- */

static void sync_work(struct errand *errand)
{
    errand->code = conflict_store_sync(errand->conflicts->folder, errand->name, &errand->err);
}

/* The sync runs in the background: a crash may have hit many files, and all programs wait for the restart. */
void conflict_add_lost(struct fs *fs, struct bytes key, const struct stat *attr)
{
    struct conflicts *conflicts = conflicts_of(fs);
    struct conflict *conflict = conflict_new(conflicts, key, attr);
    const struct conflict_record record = {
        .number = conflict->number, .key = key, .uid = conflict->uid, .gid = conflict->gid,
        .mode = attr->st_mode & 07777, .time = conflict->time, .is_lost = true, .reason = BYTES_LITERAL(LOST)};
    struct err err;
    conflict->is_lost = true;
    if (conflicts->folder && conflict_store_write(conflicts->folder, conflict->name, &record, BYTES_EMPTY, &err) != ERR_OK)
        fs_say(fs, LOG_LEVEL_ERROR, "cannot record the loss in \"%.*s\": %s", (int)key.size, (const char *)key.data,
               err.text);
    else if (conflicts->folder)
        errand_about(conflicts, conflict->name, sync_work, simple_ended);
    add(conflicts, conflict);
    keep_limits(conflicts);
}

/* ---- what becomes of it ---- */

void conflict_on_saved(struct image *image)
{
    if (image->conflict)
        forget(image->handles->conflicts, image->conflict);
    image->conflict = 0;
    image->conflict_kept = false;
}

void conflict_on_given_up(struct image *image)
{
    if (image->conflict && image->attempt.is_open && !image->handles->fs->stopping)
        settlings_add(image->handles->conflicts->settlings, image, image->conflict);
    image->conflict = 0;
}

static void settle_work(struct errand *errand)
{
    errand->code = conflict_store_settle(errand->conflicts->folder, errand->name, NOT_SAVED, &errand->err);
}

void conflict_settle(struct fs *fs, uint64_t number, bool is_saved)
{
    struct conflicts *conflicts = conflicts_of(fs);
    size_t index = index_of(conflicts, number);
    if (index == conflicts->count)
        return;
    struct conflict *conflict = conflicts->all[index];
    say(fs, LOG_LEVEL_NOTICE,
        mem_xformat("\"%.*s\" was %s: the conflict \"%s\" %s", (int)conflict->key.size,
                    (const char *)conflict->key.data, is_saved ? "saved after all" : "not saved", conflict->name,
                    is_saved ? "goes" : "stays"));
    conflict->is_unsettled = false;
    if (is_saved)
        drop(conflicts, index);
    else if (conflicts->folder)
        errand_about(conflicts, conflict->name, settle_work, simple_ended);
}
