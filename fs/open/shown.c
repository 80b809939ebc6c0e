#include "fs/open/shown.h"

#include "fs/open/bypass.h"
#include "fs/open/catch_up.h"
#include "fs/open/coherence.h"
#include "fs/open/inode.h"
#include "fs/open/revalidate.h"
#include "fs/open/rewrite.h"
#include "fs/open/save_times.h"
#include "proto/base/check.h"

/* ---- the handles of a process ---- */

/* Returns how likely it is that a call of a process with several handles is for image:
 *
 *     3   it has unsaved changes
 *     2   it has only a truncation that was replaced, or it is bare and no rewrite
 *     1   it is the coherent image
 *     0   any other
 */
static int rank(const struct image *image)
{
    if (!image_is_dirty(image))
        return image == image->node->open->coherent;
    bool is_weak = image->truncation == TRUNCATION_REPLACED ||
                   (!image_is_rewrite(image) && image_is_bare(image));
    return is_weak ? 2 : 3;
}

/* Returns true for a writer whose open(2) in another thread may not have returned yet. */
static bool is_opening_elsewhere(const struct handle *handle, pid_t thread)
{
    return handle->state == HANDLE_OPENING && !handle->readable && handle->caller.thread != thread;
}

/* Returns true if the call is more likely for handle than for best. descriptor is the descriptor
 * number of the call, or -1. The first criterion that differs decides, and the later open wins a
 * tie. Of two readers of one image, the reader that is less close to being a follower is the safer
 * guess, because a follower may be shown an empty file (catch_up.h). */
static bool is_likelier(const struct handle *handle, const struct handle *best, pid_t thread,
                        int descriptor)
{
    int match = handle->descriptor < 0 ? 0 : handle->descriptor == descriptor ? 1 : -1;
    int best_match = best->descriptor < 0 ? 0 : best->descriptor == descriptor ? 1 : -1;
    if (descriptor >= 0 && match != best_match)
        return match > best_match;
    if (rank(handle->image) != rank(best->image))
        return rank(handle->image) > rank(best->image);
    if (is_opening_elsewhere(handle, thread) != is_opening_elsewhere(best, thread))
        return is_opening_elsewhere(best, thread);
    if (handle->image == best->image && handle->readable && best->readable &&
        handle->reading != best->reading)
        return handle->reading < best->reading;
    return handle->number > best->number;
}

static struct handle *find_own(const struct node *node, pid_t thread, int descriptor,
                               bool (*wants)(const struct handle *))
{
    struct handle *best = NULL;
    for (struct handle *own = NULL; (own = handle_next_own(node, thread, own)) != NULL;)
        if (wants(own) && (!best || is_likelier(own, best, thread, descriptor)))
            best = own;
    return best;
}

/* Returns true if handle shows a private rewrite that a GETATTR should still describe. A rewrite
 * that has nothing to save stops counting once this host locks the file or saves a later change. A
 * rewrite that has only truncated stops counting once a save under a lock has overtaken it. */
static bool is_rewriting(const struct handle *handle)
{
    const struct image *image = handle->image;
    const struct open_file *file = handle->node->open;
    if (!image_is_apart(image) || image->truncation == TRUNCATION_TAKEN)
        return false;
    if (!image_is_dirty(image))
        return !file->coherent && file->own_last <= image->file.mod_revision;
    return !coherence_has_overtaken(image);
}

/* Returns true unless handle writes to a private rewrite of an existing file. A handle that only
 * reads can show a rewrite too: if the rewrite was made under a lock that the handle had joined, or
 * if the file was removed. */
static bool is_not_rewriting(const struct handle *handle)
{
    return !image_is_apart(handle->image) || !handle->writable || handle->image->removed;
}

static bool is_pinned(const struct handle *handle)
{
    return handle->readable && !image_is_rewrite(handle->image) &&
           (handle->image->removed ||
            handle->image->file.mod_revision == handle->node->pinned_revision);
}

static bool takes_attributes(const struct handle *handle)
{
    return image_is_just_made(handle->image) || (handle->writable && image_is_dirty(handle->image));
}

struct handle *shown_staging_handle(const struct node *node, pid_t thread)
{
    return find_own(node, thread, -1, takes_attributes);
}

/* ---- the call ---- */

/* Returns true if this host has saved a newer version than handle shows. The kernel may then still
 * reach the handle's node by a cached name, and such a call by name must not get the old
 * version. */
static bool is_superseded(const struct handle *handle)
{
    const struct image *image = handle->image;
    return !image->removed && !image_is_dirty(image) &&
           handle->node->open->own_last > image->file.mod_revision;
}

/* Returns true if the response depends on the caller's system call, so that reading /proc is worth
 * its cost: a rewrite is under way, or the caller has a follower or an outdated handle. */
static bool depends_on_call(const struct fs_op *op)
{
    LIST_FOR_EACH(link, &op->node->open->images) {
        const struct image *image = container_of(link, struct image, of_file);
        if (image_is_apart(image) && (image_is_dirty(image) || image_is_marked_rewrite(image)))
            return true;
    }
    for (const struct handle *own = NULL;
         (own = handle_next_own(op->node, op->request.pid, own)) != NULL;)
        if (own->descriptor >= 0 || is_superseded(own))
            return true;
    return false;
}

static bool is_by_name(const struct fs_op *op)
{
    return op->call.kind == CALL_STAT_NAME || op->call.kind == CALL_OPEN ||
           op->call.kind == CALL_OPEN_TRUNCATING;
}

static bool has_fellow_reader(const struct handle *handle)
{
    for (const struct handle *own = NULL;
         handle->opener > 0 && (own = handle_next_own(handle->node, handle->opener, own)) != NULL;)
        if (own != handle && own->readable)
            return true;
    return false;
}

bool shown_note_reader(struct fs_op *op, struct handle *handle, op_step step)
{
    if (handle->reading < READING_ASKING || handle->descriptor >= 0 || inode_is_page_read(op) ||
        !has_fellow_reader(handle))
        return false;
    if (callers_await_call(op, step))
        return true;
    handle->descriptor = op->call.descriptor;
    return false;
}

/* A node that has pages, or whose file is locked, is not split. Maps and locks work best with one
 * node, and programs that use them do not follow a file as tail -f does. */
bool shown_needs_own_node(const struct fs_op *op)
{
    const struct fs *fs = op->task.fs;
    const struct node *node = op->node;
    bool can_be_sent_back = op->walk.node == node->id && !fs->options.read_only;
    CHECK(op->request.kind == KERNEL_OPEN);
    if (fs->sight == FS_SIGHT_FULL || !can_be_sent_back || inode_has_pages(node) ||
        node->open->locked)
        return false;
    for (const struct handle *own = NULL;
         (own = handle_next_own(node, op->request.pid, own)) != NULL;)
        if (!own->writable || image_is_apart(own->image))
            return true;
    return false;
}

/* Notes that the thread has sent a GETATTR, so its earlier open(2) calls have returned; see
 * find_fresh in handle_attr.c. Most libraries call fstat(2) right after an open with O_TRUNC. So
 * the first GETATTR after such an open is taken for that call, which saves a read of /proc. */
static void note_opened(struct fs_op *op)
{
    pid_t thread = op->request.pid;
    for (struct handle *own = NULL;
         thread > 0 && (own = handle_next_own(op->node, thread, own)) != NULL;) {
        if (own->saw_getattr || own->caller.thread != thread)
            continue;
        own->saw_getattr = true;
        record_touch(&own->record);
        if (own->state == HANDLE_REWRITER && own->users.writers == WRITERS_NONE &&
            own->users.opener == OPENER_HAS_NOT_CLOSED &&
            !walk_has_just_found(op->walk, op->node->id))
            op->call = (struct intent_call){CALL_STAT_WRITER, -1};
    }
}

/* Guesses whether an fstat(2) is for reader rather than for rewriter. If both are likely, the
 * handle with the larger size is the safer guess: with a size that is too small, the program would
 * silently drop the end of the content, whichever handle it meant. */
static bool is_reader_likelier(const struct handle *reader, const struct handle *rewriter)
{
    if (reader->number > rewriter->number)
        return true;
    return (!rewriter->readable && reader->reading == READING_CONTENT) ||
           image_size(reader->image) > image_size(rewriter->image);
}

/* Returns true if the call may be an fstat(2) of rewriter. other is the likeliest other handle of
 * the process, or NULL. */
static bool may_mean_rewrite(const struct fs_op *op, const struct handle *rewriter,
                             const struct handle *other)
{
    bool has_reader = other && !other->writable;
    switch (op->call.kind) {
    case CALL_UNASKED: /* a dirty rewrite has begun while the request was waiting */
        return !image_is_dirty(rewriter->image) &&
               (!has_reader || other->number < rewriter->number);
    case CALL_UNKNOWN:
    case CALL_OTHER:
    case CALL_STAT_DESCRIPTOR:
        return !has_reader || !is_reader_likelier(other, rewriter);
    default:
        return op->call.kind == CALL_STAT_WRITER;
    }
}

/* Returns true if the caller may have inherited a reader from a relative of rewrite. */
static bool may_have_inherited_reader(const struct fs_op *op, const struct image *rewrite)
{
    LIST_FOR_EACH(link, &op->node->handles) {
        const struct handle *handle = container_of(link, struct handle, of_node);
        if (!handle->writable && rewrite_has_relative(rewrite, handle->opener) &&
            callers_descend(rewrite->handles, callers_process(op), handle->opener))
            return true;
    }
    return false;
}

/* Returns the rewrite that op is for, if the caller has not opened it but has inherited a
 * descriptor of it; otherwise NULL. own is the likeliest handle that the caller has opened, or
 * NULL. */
static struct image *find_inherited(const struct fs_op *op, const struct handle *own)
{
    if (op->call.kind == CALL_STAT_WRITER)
        return own && own->writable ? NULL : rewrite_of_relative(op);
    struct image *rewrite =
        op->call.kind == CALL_STAT_DESCRIPTOR && !own ? rewrite_of_relative(op) : NULL;
    return rewrite && !may_have_inherited_reader(op, rewrite) ? rewrite : NULL;
}

/* ---- the choice ---- */

struct choice {
    struct handle *handle; /* NULL: the caller has none that shows image */
    struct image *image;   /* NULL: the newest version */
};

static struct choice choice_of(struct handle *handle)
{
    return (struct choice){handle, handle ? handle->image : NULL};
}

static struct choice choose_for_invisible(const struct fs_op *op)
{
    struct image *owner = inode_owner(op->node);
    if (owner && image_is_rewrite(owner))
        return (struct choice){.image = owner};
    return choice_of(find_own(op->node, 0, -1, is_pinned));
}

/* Returns the last reader that the calling thread has opened, if it has opened no writer. */
static struct handle *find_reader_of_thread(const struct fs_op *op)
{
    struct handle *last = NULL;
    for (struct handle *own = NULL;
         (own = handle_next_own(op->node, op->request.pid, own)) != NULL;) {
        if (own->caller.thread != op->request.pid)
            continue;
        if (own->writable)
            return NULL;
        last = last && last->number > own->number ? last : own;
    }
    return last;
}

/* Applies rules 1 to 3 of shown.h. If the call is only inferred to be an fstat(2), a thread that
 * has opened nothing but readers gets its last one. */
static struct choice choose_for_process(const struct fs_op *op)
{
    struct image *coherent = op->node->open->coherent;
    bool is_guess = op->call.kind == CALL_STAT_DESCRIPTOR && !coherent;
    struct handle *reader = is_guess ? find_reader_of_thread(op) : NULL;
    if (reader)
        return choice_of(reader);
    int descriptor = op->call.kind == CALL_UNASKED ? -1 : op->call.descriptor;
    struct handle *rewriter = find_own(op->node, op->request.pid, -1, is_rewriting);
    struct handle *other = find_own(op->node, op->request.pid, descriptor, is_not_rewriting);
    if (other && is_by_name(op) && is_superseded(other))
        other = NULL;
    if (rewriter && may_mean_rewrite(op, rewriter, other) &&
        (!other || rank(rewriter->image) >= rank(other->image)))
        return choice_of(rewriter);
    struct image *inherited = find_inherited(op, other);
    if (inherited)
        return (struct choice){.image = inherited};
    bool may_differ = coherent && (other ? other->image != coherent : image_is_rewrite(coherent));
    return may_differ && holders_include_caller(op) ? (struct choice){.image = coherent}
                                                    : choice_of(other);
}

static struct choice choose(const struct fs_op *op)
{
    const struct node *node = op->node;
    if (handle_of(op) || !node_is_open(node))
        return choice_of(handle_of(op));
    struct choice choice = op->request.pid > 0 ? choose_for_process(op) : choose_for_invisible(op);
    if (!choice.image && node->pending)
        choice.image = container_of(node->open->images.next, struct image, of_file);
    return choice;
}

/* Returns true if the GETATTR of an invisible caller at this node can only be for the reader
 * handle: the file's name leads to a newer version, at another node, and no rewrite is under way.
 * Otherwise the caller may be any program. */
static bool is_left_to_reader(const struct handle *handle)
{
    LIST_FOR_EACH(link, &handle->node->open->images) {
        const struct image *image = container_of(link, struct image, of_file);
        if (image_is_apart(image) && (image_is_dirty(image) || image_is_marked_rewrite(image)))
            return false;
    }
    return handle->rewritten.revision > handle->image->file.mod_revision;
}

static void on_call_known(struct fs_op *op, enum err_code code)
{
    op_step step = op->keep.step;
    if (!shown_prepare(op, step))
        step(op, code);
}

bool shown_prepare(struct fs_op *op, op_step step)
{
    CHECK(op->request.kind == KERNEL_GETATTR);
    note_opened(op);
    op->keep.step = step;
    if (!op->request.has_handle && depends_on_call(op) && callers_await_call(op, on_call_known))
        return true;
    if (is_by_name(op) && handle_await_commits(op, op->node, on_call_known))
        return true;
    struct handle *handle = choose(op).handle;
    if (!handle)
        return false;
    bool may_be_strangers = op->request.pid == 0 && !is_left_to_reader(handle);
    /* Only a request that is certainly for handle may count towards making it a follower. */
    bool is_certain = op->request.has_handle || !(has_fellow_reader(handle) || may_be_strangers) ||
                      (handle->descriptor >= 0 && handle->descriptor == op->call.descriptor);
    return catch_up_for_attr(op, handle, is_certain, step);
}

bool shown_attr(struct fs_op *op, struct stat *ret)
{
    struct choice choice = choose(op);
    bypass_on_shown(op, op->node, choice.image);
    if (!choice.image)
        return false;
    image_attr(choice.image, ret);
    /* The file has been removed. The kernel stores the link count of the response, and ends the
     * inotify watches of a file at its last close only if that count is 0. */
    if (op->node->has_ended || op->node->is_end_reported)
        ret->st_nlink = 0;
    revalidate_show_alias(op, choice.handle ? choice.handle->alias : 0, ret);
    bool is_writer = choice.handle ? choice.handle->writable
                                   : users_has_writer(choice.image, callers_process(op));
    if (!op->request.has_handle && is_writer)
        save_times_on_shown(choice.image);
    bool is_altered = choice.handle && catch_up_alter_attr(choice.handle, ret);
    bool is_private =
        is_altered || (image_is_rewrite(choice.image) && image_is_dirty(choice.image));
    /* The kernel must not store this size: the node's other users have another one (inode.h). */
    op->hides_size =
        !op->request.has_handle && (is_private || (!choice.handle && op->node->pinned_revision));
    return true;
}

void shown_overlay(const struct fs_op *op, struct stat *attr)
{
    const struct handle *handle =
        op->request.pid > 0 ? shown_staging_handle(op->node, op->request.pid) : NULL;
    if (handle && image_is_rewrite(handle->image))
        image_lay_attributes_over(handle->image, attr);
}
