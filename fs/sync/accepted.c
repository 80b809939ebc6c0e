/* A slot for each role, and one for the source. The numbers in their records are le64:
 *
 *     tree    = source digest, setup, host
 *     source  = cluster id, adopted, output_changed, fallback, oldest_stored, is_withheld, erasure
 */
#include "fs/sync/accepted.h"

#define SOURCE_SLOT TREE_ROLE_COUNT
#define SLOT_COUNT (SOURCE_SLOT + 1)
_Static_assert(SLOT_COUNT <= STORED_SETS_MAX, "each role is stored");

static const struct accepted_tree no_tree;

static void assign(struct accepted *self, enum tree_role role, const struct accepted_tree *tree)
{
    struct file_set *old = self->trees[role].files;
    self->trees[role] = (struct accepted_tree){tree->origin, file_set_ref(tree->files)};
    file_set_unref(old);
}

/* ---- the stored form ---- */

static void decode_tree(struct accepted *self, enum tree_role role)
{
    struct cursor record = cursor_of(self->stored.slots[role].record);
    struct accepted_tree tree = {.files = self->stored.slots[role].files};
    struct bytes digest = cursor_take(&record, FILE_DIGEST_SIZE);
    tree.origin.setup = cursor_le64(&record);
    tree.origin.host = cursor_le64(&record);
    if (record.failed || !digest.data)
        return;
    memcpy(tree.origin.source.bytes, digest.data, FILE_DIGEST_SIZE);
    assign(self, role, &tree);
}

enum err_code accepted_open(struct accepted *self, const char *folder, struct err *err)
{
    *self = (struct accepted){0};
    enum err_code code = stored_sets_open(&self->stored, folder, err);
    if (code)
        return code;
    for (enum tree_role role = 0; role < TREE_ROLE_COUNT; role++)
        decode_tree(self, role);
    struct cursor record = cursor_of(self->stored.slots[SOURCE_SLOT].record);
    self->source = file_set_ref(self->stored.slots[SOURCE_SLOT].files);
    self->history.cluster_id = cursor_le64(&record);
    self->history.adopted = (kv_time)cursor_le64(&record);
    self->output_changed = (kv_rev)cursor_le64(&record);
    self->fallback = (kv_rev)cursor_le64(&record);
    self->oldest_stored = (kv_rev)cursor_le64(&record);
    self->is_withheld = cursor_le64(&record) != 0;
    /* A record written by release 2.0 or earlier ends here. In those releases, a scrub deals with
     * all erasures before it, so the revision of the last scrub serves instead. */
    self->erasure = record.rest.size ? (kv_rev)cursor_le64(&record) : self->oldest_stored;
    return ERR_OK;
}

void accepted_release(struct accepted *self)
{
    for (enum tree_role role = 0; role < TREE_ROLE_COUNT; role++)
        file_set_unref(self->trees[role].files);
    file_set_unref(self->source);
    stored_sets_release(&self->stored);
    *self = (struct accepted){0};
}

static struct stored_set encode_tree(const struct accepted_tree *tree, struct buf *record)
{
    buf_append(record, bytes_of(tree->origin.source.bytes, FILE_DIGEST_SIZE));
    buf_append_le64(record, tree->origin.setup);
    buf_append_le64(record, tree->origin.host);
    return (struct stored_set){tree->files, buf_bytes(record)};
}

static struct stored_set encode_source(const struct accepted *self, struct buf *record)
{
    buf_append_le64(record, self->history.cluster_id);
    buf_append_le64(record, (uint64_t)self->history.adopted);
    buf_append_le64(record, (uint64_t)self->output_changed);
    buf_append_le64(record, (uint64_t)self->fallback);
    buf_append_le64(record, (uint64_t)self->oldest_stored);
    buf_append_le64(record, self->is_withheld);
    buf_append_le64(record, (uint64_t)self->erasure);
    return (struct stored_set){self->source, buf_bytes(record)};
}

enum err_code accepted_save(struct accepted *self, struct err *err)
{
    struct stored_set slots[SLOT_COUNT];
    struct buf records[SLOT_COUNT] = {0};
    for (enum tree_role role = 0; role < TREE_ROLE_COUNT; role++)
        slots[role] = encode_tree(&self->trees[role], &records[role]);
    slots[SOURCE_SLOT] = encode_source(self, &records[SOURCE_SLOT]);
    enum err_code code = stored_sets_save(&self->stored, slots, SLOT_COUNT, err);
    for (size_t i = 0; i < SLOT_COUNT; i++)
        buf_release(&records[i]);
    return code;
}

/* ---- roles ---- */

static bool is_same_source(const struct tree_origin *left, const struct tree_origin *right)
{
    return left->setup && file_digest_equal(&left->source, &right->source);
}

bool accepted_has_origin(const struct accepted *self, enum tree_role role,
                         const struct tree_origin *origin)
{
    const struct tree_origin *own = &self->trees[role].origin;
    CHECK(origin->setup);
    return own->setup == origin->setup && is_same_source(own, origin) &&
           (own->host == origin->host || !own->host || !origin->host);
}

bool accepted_has_files(const struct accepted *self, enum tree_role role,
                        const struct file_set *files)
{
    return self->trees[role].origin.setup && file_set_equal(self->trees[role].files, files);
}

const struct accepted_tree *accepted_find(const struct accepted *self,
                                          const struct tree_origin *origin)
{
    for (enum tree_role role = 0; role < TREE_ROLE_COUNT; role++)
        if (accepted_has_origin(self, role, origin))
            return &self->trees[role];
    return NULL;
}

kv_rev accepted_return_revision(const struct accepted *self)
{
    const struct accepted_tree *confirmed = &self->trees[TREE_CONFIRMED];
    bool is_usable = confirmed->origin.setup == self->trees[TREE_INSTALLED].origin.setup;
    return is_usable && !accepted_has_files(self, TREE_INSTALLED, confirmed->files) ? self->fallback
                                                                                    : 0;
}

void accepted_propose(struct accepted *self, const struct accepted_tree *tree)
{
    assign(self, TREE_CANDIDATE, tree);
}

/* Called before another tree replaces the installed one, which becomes the previous tree, and
 * perhaps also the applied or the confirmed tree. If the mirror has a new fallback, a trial has
 * just begun, so the outgoing tree has the confirmed files. */
static void retire_installed(struct accepted *self, const struct tree_installation *how)
{
    const struct accepted_tree *installed = &self->trees[TREE_INSTALLED];
    assign(self, TREE_PREVIOUS, installed);
    if (how->follows_success && !self->is_withheld)
        assign(self, TREE_APPLIED, installed);
    if (how->fallback != self->fallback)
        assign(self, TREE_CONFIRMED, how->fallback ? installed : &no_tree);
    self->fallback = how->fallback;
}

bool accepted_is_new_history(const struct accepted *self, const struct tree_installation *how)
{
    return !self->output_changed || how->revision < self->output_changed ||
           how->history.cluster_id != self->history.cluster_id ||
           how->history.adopted != self->history.adopted;
}

void accepted_note_installed(struct accepted *self, const struct accepted_tree *tree,
                             struct file_set *source, const struct tree_installation *how)
{
    struct file_set *old_source = self->source;
    bool is_new_history = accepted_is_new_history(self, how);
    bool is_new_source = !is_same_source(&self->trees[TREE_INSTALLED].origin, &tree->origin);
    if (is_new_history)
        self->oldest_stored = self->fallback = 0;
    /* An erasure before the first installation concerns no copy of this host. */
    if (!self->output_changed || (is_new_history && how->erasure < self->erasure))
        self->erasure = how->erasure;
    if (is_new_history || (is_new_source && !accepted_has_files(self, TREE_INSTALLED, tree->files)))
        self->output_changed = how->revision;
    if (is_new_source)
        retire_installed(self, how);
    for (enum tree_role role = TREE_INSTALLED; role < TREE_ROLE_COUNT; role++)
        if (role == TREE_INSTALLED || is_same_source(&self->trees[role].origin, &tree->origin))
            assign(self, role, tree);
    if (accepted_has_origin(self, TREE_CANDIDATE, &tree->origin))
        assign(self, TREE_CANDIDATE, &no_tree);
    self->history = how->history;
    self->is_withheld = false;
    self->source = file_set_ref(source);
    file_set_unref(old_source);
}

void accepted_forget_old(struct accepted *self, kv_rev fallback)
{
    assign(self, TREE_CANDIDATE, &no_tree);
    assign(self, TREE_APPLIED, &no_tree);
    assign(self, TREE_PREVIOUS, &no_tree);
    if (!fallback || fallback != self->fallback)
        assign(self, TREE_CONFIRMED, &no_tree);
}
