#include "fs/special/versions.h"

#include <errno.h>
#include <unistd.h>

#include "fs/special/past_access.h"
#include "fs/special/snapshot.h"
#include "fs/special/state_internal.h"
#include "proto/base/hash.h"
#include "proto/when.h"

bool versions_include(const struct fs_file *file)
{
    return file->has_key && !S_ISDIR(file->attr.st_mode);
}

uint64_t versions_ino(const struct node *parent, struct bytes name)
{
    return layout_past_ino(hash_bytes(parent->told.attr.st_ino, name), 0);
}

/* ---- finding what a node stands for, and checking the access to it ---- */

/* The order of the search: the current state, the last file, the last folder. With X_OK, only
 * folders count. */
struct versions_search {
    struct past_question question;
    enum kv_life life; /* of the lookup in flight */
    op_step step;
};

static void search_on_found(struct fs_op *op, enum err_code code);

static void search_look(struct fs_op *op, enum kv_life life, kv_rev revision, op_step step)
{
    struct versions_search *search = snapshot_of(op)->search;
    bool is_first = life == KV_LIFE_ANY && revision == 0;
    search->life = life;
    op_look_history(op, task_key(&op->task, search->question.node), life, revision, 0, is_first,
                    step);
}

static void search_on_last_state(struct fs_op *op, enum err_code code)
{
    struct versions_search *search = snapshot_of(op)->search;
    if (code == ERR_OK && search->question.is_directory == S_ISDIR(op->task.file.attr.st_mode))
        past_access_test(op, &search->question, search->step);
    else
        search->step(op, ERR_DENIED);
}

static void search_on_removal(struct fs_op *op, enum err_code code)
{
    struct versions_search *search = snapshot_of(op)->search;
    const struct history_result *found = op->task.kv.history;
    kv_rev last = code == ERR_OK && found->count ? found->points[0].revision - 1 : 0;
    if (last <= search->question.revision) {
        search->step(op, code ? code : ERR_DENIED);
        return;
    }
    search->question.revision = last;
    search_look(op, KV_LIFE_ANY, last, search_on_last_state);
}

/* If access to a removed file or folder is refused at its last change, finds the revision of its
 * removal, to check again just before that (versions.h). */
static void search_on_tested(struct fs_op *op, enum err_code code)
{
    struct versions_search *search = snapshot_of(op)->search;
    const struct past_question *question = &search->question;
    bool is_removed = question->revision != 0;
    if (code != ERR_DENIED || !is_removed) {
        search->step(op, code);
        return;
    }
    const struct history_query query = {
        .kind = HISTORY_LOG,
        .scope = {question->is_directory ? HISTORY_TREE : HISTORY_FILE,
                  task_key(&op->task, question->node)},
        .serializable = true,
        .limit = 1};
    snapshot_query(op, &query, search_on_removal);
}

static void search_on_confirmed(struct fs_op *op, enum err_code code)
{
    struct versions_search *search = snapshot_of(op)->search;
    if (code == ERR_OK)
        past_access_test(op, &search->question, search_on_tested);
    else
        search->step(op, code);
}

/* Returns the revision of the last change of file, or the oldest readable one if that is later. */
static kv_rev last_change_of(struct fs *fs, const struct fs_file *file)
{
    struct kv_status status;
    kv_status_get(fs->kv, &status);
    kv_rev revision =
        file->mod_revision > file->meta_mod_revision ? file->mod_revision : file->meta_mod_revision;
    return revision > status.compact_revision ? revision : status.compact_revision;
}

static void search_on_found(struct fs_op *op, enum err_code code)
{
    struct versions_search *search = snapshot_of(op)->search;
    struct past_question *question = &search->question;
    question->is_directory = code == ERR_OK && S_ISDIR(op->task.file.attr.st_mode);
    bool is_file = code == ERR_OK && question->wants != X_OK && versions_include(&op->task.file);
    if (code == ERR_OK && !question->is_directory && !is_file)
        code = ERR_NOT_FOUND;
    bool is_absent = code == ERR_NOT_FOUND || code == ERR_COMPACTED;
    if (is_absent && search->life != KV_LIFE_DIRECTORY) {
        enum kv_life next = search->life == KV_LIFE_ANY ? KV_LIFE_VALUE : KV_LIFE_DIRECTORY;
        search_look(op, next, 0, search_on_found);
    } else if (code == ERR_OK && search->life != KV_LIFE_ANY) {
        /* The store may still have the rows of a name that was removed before a compaction. */
        question->revision = last_change_of(op->task.fs, &op->task.file);
        search_look(op, KV_LIFE_ANY, question->revision, search_on_confirmed);
    } else {
        search_on_confirmed(op, code);
    }
}

static void search_start(struct fs_op *op, const struct node *node, int wants, op_step step)
{
    bool is_view = node_is_view(node);
    snapshot_of(op)->search = ARENA_NEW(&op->task.arena, struct versions_search);
    *snapshot_of(op)->search = (struct versions_search){
        .question = {.node = node, .is_directory = is_view, .wants = wants, .is_current = true},
        .step = step};
    if (is_view)
        op_look(op, node->parent->parent, true, search_on_confirmed);
    else
        search_look(op, KV_LIFE_ANY, 0, search_on_found);
}

void versions_opendir(struct fs_op *op, op_step step)
{
    search_start(op, op->node, R_OK, step);
}

bool versions_found_file(const struct fs_op *op)
{
    return !snapshot_of(op)->search->question.is_directory;
}

/* ---- LOOKUP ---- */

static void answer_folder(struct fs_op *op, struct node *node)
{
    struct fs_file file = {.attr = op->node->told.attr};
    file.attr.st_ino = versions_ino(op->node, node_name(node));
    file.attr.st_mode = S_IFDIR | 0555;
    op_answer_entry(op, node, &file);
}

void versions_lookup_self(struct fs_op *op)
{
    answer_folder(op, snapshot_take_node(op, NODE_VERSIONS, op->request.name, 0));
}

static void component_on_checked(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK)
        answer_folder(op, op->examined);
    else
        op_answer_code(op, code == ERR_DENIED ? ERR_NOT_FOUND : code, true);
}

static void parent_on_checked(struct fs_op *op, enum err_code code)
{
    struct layout_name name;
    if (code != ERR_OK) {
        op_answer_code(op, code, true);
    } else if (!layout_decode_name(op->request.name, node_name_place(op->node), &name) ||
               name.kind != LAYOUT_COMPONENT) {
        op_answer_errno(op, ENOENT);
    } else {
        struct node *node = snapshot_take_node(op, NODE_VERSIONS, bytes_of(name.raw, name.size), 0);
        search_start(op, node, 0, component_on_checked);
    }
}

static void lookup_component(struct fs_op *op)
{
    search_start(op, op->node, X_OK, parent_on_checked);
}

static void version_on_found(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK && versions_include(&op->task.file))
        op_answer_entry(op, op->examined, &op->task.file);
    else if (code == ERR_OK || code == ERR_NOT_FOUND || code == ERR_COMPACTED || code == ERR_FUTURE)
        lookup_component(op);
    else
        op_answer_code(op, code, true);
}

void versions_lookup(struct fs_op *op)
{
    struct bytes name = op->request.name;
    struct when when = when_parse_name(name);
    /* Only the form TIME_rREVISION can be a version; a plain number is an ordinary name. */
    if (when.kind == WHEN_REVISION && memchr(name.data, '_', name.size) && !node_is_view(op->node))
        snapshot_find(op, when.revision, version_on_found);
    else
        lookup_component(op);
}
