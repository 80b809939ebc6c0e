/* Checks that the operations on names are linearizable: which name has which file, and with which
 * mode. The names are in one folder, which is itself renamed.
 *
 * The check goes through the requests ("questions") and responses ("answers") in the order of time.
 * It keeps all *worlds* that explain the responses so far. A world says what each name has, and
 * which pending operations have taken effect. At its response, an operation must have taken effect.
 * In a world where it has not, the pending ones are tried before it, in every order (Lowe, "Testing
 * for linearizability", 2017: just in time). An operation that changes nothing takes effect as soon
 * as its response fits the world.
 *
 *   - An operation with an unknown outcome stays pending for ever. Of two worlds with the same
 *     names, the one in which more of those have taken effect is dropped.
 *   - A path is resolved before the operation at its end. So an operation on "p/x" that began while
 *     p existed may act in that folder, even if it is called "q" by then.
 *   - A make with an unknown outcome may have made any file that no other make has returned.
 *
 * A *place* is an index into the names, and a *number* one into the pending operations.
 *
 * OUTCOME_TOLD means that an operation was refused, with an error that the model must explain.
 * "Untold" means unknown: FILE_UNTOLD and MODE_UNTOLD stand for a file or mode that no response has
 * reported. The *guest* is the user without privileges; all other operations are root's. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "tests/linearizability/check.h"

#define NAMES_MAX (2 * GROUP_NAMES_MAX) /* each one in two folders */
#define PENDING_MAX 64
#define NONE UINT32_MAX
#define FILE_UNTOLD (UINT32_MAX - 2) /* the file of a make with an unknown outcome */
#define MODE_MADE 0644U
#define FOLDER_MODE_MADE 0755U
#define BIT(place) (UINT64_C(1) << (place))

struct name {
    struct bytes path, leaf;
    uint32_t folder; /* its place; NONE: it is always there */
    bool is_folder;
};

struct entry {
    uint32_t file, mode;
};

struct world {
    struct entry names[NAMES_MAX];
    uint64_t done;   /* a bit for each pending operation that has taken effect */
    uint64_t walked; /* a bit for each one whose folder was renamed since its request */
};

struct worlds {
    struct world *all;
    uint32_t *next;         /* of the same hash, plus 1 */
    uint32_t *table;        /* by hash; the last one, plus 1 */
    size_t count, capacity; /* the table has the same capacity */
};

struct pending {
    const struct operation *operation; /* NULL: free */
    uint32_t from, to;                 /* places; they are equal unless it is a rename */
};

struct tree {
    const struct history *history;
    struct name names[NAMES_MAX];
    uint32_t name_count;
    bool *is_made; /* files that a make was answered with, by number of path */
    struct pending pending[PENDING_MAX];
    uint64_t unknown;         /* pending ones of unknown outcome */
    struct worlds now, tried; /* the possible ones; those that on_answer is searching */
};

/* ---- sets of worlds ---- */

static uint64_t hash_of(const struct tree *tree, const struct world *world)
{
    return hash_u64(hash_bytes(1, bytes_of(world->names, sizeof world->names)) +
                    (world->done & ~tree->unknown));
}

static void link_world(struct worlds *worlds, uint32_t number, uint64_t hash)
{
    uint32_t *first = &worlds->table[hash & (worlds->capacity - 1)];
    worlds->next[number] = *first;
    *first = number + 1;
}

static void grow(const struct tree *tree, struct worlds *worlds)
{
    worlds->capacity = worlds->capacity ? 2 * worlds->capacity : 64;
    worlds->all = mem_xrealloc(worlds->all, worlds->capacity * sizeof *worlds->all);
    worlds->next = mem_xrealloc(worlds->next, worlds->capacity * sizeof *worlds->next);
    worlds->table = mem_xrealloc(worlds->table, worlds->capacity * sizeof *worlds->table);
    memset(worlds->table, 0, worlds->capacity * sizeof *worlds->table);
    for (uint32_t i = 0; i < worlds->count; i++)
        link_world(worlds, i, hash_of(tree, &worlds->all[i]));
}

/* Returns true if world makes other needless, because all that can follow from other can follow
 * from it too. The names and the finished operations are equal, but world has used no more
 * operations of unknown outcome, and has at least the same choices of renamed folders. */
static bool covers(const struct tree *tree, const struct world *world, const struct world *other)
{
    return !memcmp(world->names, other->names, sizeof world->names) &&
           !((world->done ^ other->done) & ~tree->unknown) && !(world->done & ~other->done) &&
           !(other->walked & ~world->walked);
}

static void add_world(const struct tree *tree, struct worlds *worlds, const struct world *world)
{
    if (worlds->count == worlds->capacity)
        grow(tree, worlds);
    uint64_t hash = hash_of(tree, world);
    for (uint32_t i = worlds->table[hash & (worlds->capacity - 1)]; i; i = worlds->next[i - 1])
        if (covers(tree, &worlds->all[i - 1], world))
            return;
    worlds->all[worlds->count] = *world;
    link_world(worlds, (uint32_t)worlds->count++, hash);
}

static void clear_worlds(struct worlds *worlds)
{
    worlds->count = 0;
    if (worlds->capacity)
        memset(worlds->table, 0, worlds->capacity * sizeof *worlds->table);
}

static void release_worlds(struct worlds *worlds)
{
    free(worlds->all);
    free(worlds->next);
    free(worlds->table);
}

/* ---- the model ---- */

static uint32_t find_leaf(const struct tree *tree, uint32_t folder, struct bytes leaf)
{
    for (uint32_t i = 0; i < tree->name_count; i++)
        if (tree->names[i].folder == folder && bytes_equal(tree->names[i].leaf, leaf))
            return i;
    return NONE;
}

static bool has_folder(const struct tree *tree, const struct world *world, uint32_t place)
{
    uint32_t folder = tree->names[place].folder;
    return folder == NONE || world->names[folder].file == FILE_FOLDER;
}

/* Returns true if entry is file, or may be: an unknown file can be any that no make has
 * returned. */
static bool is_it(const struct tree *tree, const struct entry *entry, uint32_t file)
{
    return entry->file == file ||
           (entry->file == FILE_UNTOLD && file < FILE_UNTOLD && !tree->is_made[file]);
}

/* Returns true if the file and mode that look has reported fit entry. An unknown mode fits any. */
static bool has_seen(const struct tree *tree, const struct entry *entry,
                     const struct operation *look)
{
    return is_it(tree, entry, look->file) &&
           (look->mode == MODE_UNTOLD || entry->mode == MODE_UNTOLD || entry->mode == look->mode);
}

/* Applies a chmod or chown to its file, under whichever name that is now. A chown changes only the
 * bit MODE_OF_GUEST, and a chmod the bits below it. If an entry only may be that file, its mode
 * becomes unknown. */
static void change_mode(const struct tree *tree, struct world *world,
                        const struct operation *operation)
{
    uint32_t changed = operation->kind == OPERATION_CHOWN ? MODE_OF_GUEST : MODE_OF_GUEST - 1;
    for (uint32_t i = 0; i < tree->name_count; i++) {
        struct entry *entry = &world->names[i];
        if (!is_it(tree, entry, operation->file))
            continue;
        bool is_told = entry->file != FILE_UNTOLD && entry->mode != MODE_UNTOLD;
        entry->mode =
            is_told ? (entry->mode & ~changed) | (operation->mode & changed) : MODE_UNTOLD;
    }
}

enum { MAY_READ = 4, MAY_WRITE = 2, MAY_SEARCH = 1 };

/* Returns true if the mode of entry denies the guest the access what. The guest gets the bits of
 * the owner or of others, never those of the group. wanted is true if the recorded response was a
 * refusal. An unknown mode must fit any response, so the result is then wanted. */
static bool refuses(const struct entry *entry, uint32_t what, bool wanted)
{
    uint32_t bits = entry->mode & MODE_OF_GUEST ? entry->mode >> 6 : entry->mode;
    return entry->mode == MODE_UNTOLD ? wanted : (bits & what) != what;
}

/* Whether the folder of this place refuses it. */
static bool folder_refuses(const struct tree *tree, const struct world *world, uint32_t place,
                           uint32_t what, bool wanted)
{
    uint32_t folder = tree->names[place].folder;
    return folder != NONE && world->names[folder].file == FILE_FOLDER &&
           refuses(&world->names[folder], what, wanted);
}

/* Returns true if the response that the guest got fits this world. */
static bool guest_has_seen(const struct tree *tree, const struct world *world,
                           const struct operation *look, uint32_t place)
{
    const struct entry *entry = &world->names[place];
    /* True if the guest was refused. Then the modes must refuse too, and otherwise permit. */
    bool wanted = look->outcome == OUTCOME_TOLD;
    bool is_refused = folder_refuses(tree, world, place, MAY_SEARCH, wanted) ||
                      (entry->file != FILE_NONE && refuses(entry, MAY_READ, wanted));
    return wanted ? is_refused && !strcmp(look->error, "EACCES")
                  : !is_refused && has_seen(tree, entry, look);
}

static const struct entry no_entry = {FILE_NONE, 0};

static void move_name(struct world *world, uint32_t from, uint32_t to)
{
    world->names[to] = world->names[from];
    world->names[from] = no_entry;
}

static void move_folder(const struct tree *tree, struct world *world, uint32_t from, uint32_t to)
{
    move_name(world, from, to);
    for (uint32_t i = 0; i < tree->name_count; i++)
        if (tree->names[i].folder == from)
            move_name(world, i, find_leaf(tree, to, tree->names[i].leaf));
    for (uint32_t i = 0; i < PENDING_MAX; i++) {
        const struct pending *pending = &tree->pending[i];
        if (pending->operation && !(world->done & BIT(i)) &&
            (tree->names[pending->from].folder == from || tree->names[pending->to].folder == from))
            world->walked |= BIT(i);
    }
}

/* Creates the file that the response names, or FILE_UNTOLD if there was no response. */
static void make_entry(struct entry *entry, const struct operation *operation)
{
    bool is_folder = operation->kind == OPERATION_MKDIR;
    entry->mode = is_folder                                 ? FOLDER_MODE_MADE
                  : operation->kind == OPERATION_GUEST_MAKE ? MODE_MADE | MODE_OF_GUEST
                                                            : MODE_MADE;
    entry->file = is_folder                          ? FILE_FOLDER
                  : operation->outcome == OUTCOME_OK ? operation->file
                                                     : FILE_UNTOLD;
}

/* Applies an operation other than a look to world. Returns the name of the error that it gives
 * there, or NULL if it succeeds. */
static const char *do_operation(const struct tree *tree, struct world *world,
                                const struct operation *operation, uint32_t from, uint32_t to)
{
    struct entry *entry = &world->names[from], *other = &world->names[to];
    bool is_there = entry->file != FILE_NONE, is_guest = operation->kind == OPERATION_GUEST_MAKE;
    bool is_denied =
        is_guest && operation->outcome == OUTCOME_TOLD && !strcmp(operation->error, "EACCES");
    switch (operation->kind) {
    case OPERATION_PUT:
        if (is_there) /* it was opened, or found when the new file was saved */
            return operation->outcome != OUTCOME_OK || is_it(tree, entry, operation->file)
                       ? NULL
                       : "EEXIST";
        if (!has_folder(tree, world, from))
            return "ENOENT";
        make_entry(entry, operation);
        return NULL;
    case OPERATION_MKDIR:
    case OPERATION_MAKE:
    case OPERATION_GUEST_MAKE:
        /* If the name exists in a folder that the guest may not write, both EEXIST and EACCES are
         * correct. So the right to write is checked first only if the response was EACCES. */
        if (is_guest && folder_refuses(tree, world, from,
                                       is_denied ? MAY_SEARCH | MAY_WRITE : MAY_SEARCH, is_denied))
            return "EACCES";
        if (is_there || !has_folder(tree, world, from))
            return is_there ? "EEXIST" : "ENOENT";
        if (is_guest && folder_refuses(tree, world, from, MAY_WRITE, is_denied))
            return "EACCES";
        make_entry(entry, operation);
        return NULL;
    case OPERATION_UNLINK:
        *entry = no_entry;
        return is_there ? NULL : "ENOENT";
    case OPERATION_MOVE:
        if (from == to)
            return is_there ? NULL : "ENOENT";
        if (!is_there || !has_folder(tree, world, to))
            return "ENOENT";
        if (entry->file == FILE_FOLDER && other->file != FILE_NONE)
            return "ENOTEMPTY";
        if (entry->file == FILE_FOLDER)
            move_folder(tree, world, from, to);
        else
            move_name(world, from, to);
        return NULL;
    case OPERATION_SWAP:
        if (!is_there || other->file == FILE_NONE)
            return "ENOENT";
        struct entry kept = *entry;
        *entry = *other;
        *other = kept;
        return NULL;
    default: /* OPERATION_CHMOD and OPERATION_CHOWN; only a missing name explains a refusal */
        if (operation->outcome == OUTCOME_TOLD)
            return is_there ? NULL : "ENOENT";
        change_mode(tree, world, operation);
        return NULL;
    }
}

/* Returns true for an operation that changes nothing: a look, or one that was refused. */
static bool only_looks(const struct operation *operation)
{
    return operation->kind == OPERATION_LOOK || operation->kind == OPERATION_GUEST_LOOK ||
           operation->outcome == OUTCOME_TOLD;
}

/* Returns the place of the same name in the renamed folder, if that was renamed after the operation
 * began. Otherwise it returns NONE. */
static uint32_t place_now(const struct tree *tree, const struct world *world, uint32_t number,
                          uint32_t place)
{
    if (!(world->walked & BIT(number)) || tree->names[place].folder == NONE)
        return NONE;
    for (uint32_t i = 0; i < tree->name_count; i++)
        if (i != tree->names[place].folder && world->names[i].file == FILE_FOLDER)
            return find_leaf(tree, i, tree->names[place].leaf);
    return NONE;
}

/* Applies a pending operation to world, with these places, if that gives its recorded response.
 * Otherwise it returns false, and leaves world unchanged. */
static bool happen(const struct tree *tree, struct world *world, uint32_t number, uint32_t from,
                   uint32_t to)
{
    const struct operation *operation = tree->pending[number].operation;
    struct world next = *world;
    if (from == NONE || to == NONE)
        return false;
    next.done |= BIT(number);
    next.walked &= ~BIT(number);
    if (operation->kind == OPERATION_LOOK) {
        if (!has_seen(tree, &world->names[from], operation))
            return false;
    } else if (operation->kind == OPERATION_GUEST_LOOK) {
        if (!guest_has_seen(tree, world, operation, from))
            return false;
    } else {
        const char *error = do_operation(tree, &next, operation, from, to);
        /* A refused operation must give the recorded error, and any other must succeed. */
        if (operation->outcome == OUTCOME_TOLD ? !error || strcmp(error, operation->error) != 0
                                               : error != NULL)
            return false;
    }
    *world = next;
    return true;
}

/* ---- what may have happened ---- */

/* Lets the operation happen where it was asked for, or where these names are now: choice has bit 0
 * for the first one, and bit 1 for the second. */
static bool choose(const struct tree *tree, struct world *world, uint32_t number, unsigned choice)
{
    const struct pending *pending = &tree->pending[number];
    uint32_t from = choice & 1 ? place_now(tree, world, number, pending->from) : pending->from;
    uint32_t to = choice & 2 ? place_now(tree, world, number, pending->to) : pending->to;
    return happen(tree, world, number, from, to);
}

/* Lets each pending operation that changes nothing take effect, if its response fits world. */
static void look_around(const struct tree *tree, struct world *world)
{
    for (uint32_t i = 0; i < PENDING_MAX; i++) {
        const struct operation *operation = tree->pending[i].operation;
        if (!operation || world->done & BIT(i) || !only_looks(operation))
            continue;
        for (unsigned choice = 0; choice < 4 && !choose(tree, world, i, choice); choice++)
            ;
    }
}

/* Adds the worlds in which one more change has happened after the world of that number. */
static void try_changes(struct tree *tree, size_t number)
{
    for (uint32_t i = 0; i < PENDING_MAX; i++) {
        const struct operation *operation = tree->pending[i].operation;
        if (!operation || tree->tried.all[number].done & BIT(i) || only_looks(operation))
            continue;
        for (unsigned choice = 0; choice < 4; choice++) {
            struct world world = tree->tried.all[number];
            if (!choose(tree, &world, i, choice))
                continue;
            look_around(tree, &world);
            add_world(tree, &tree->tried, &world);
        }
    }
}

/* Keeps the worlds in which the pending operation has taken effect, and frees its number. The
 * search is breadth first: try_changes appends to the list that the loop goes through. Returns
 * false if there are more than worlds_max worlds to try. */
static bool on_answer(struct tree *tree, uint32_t number, size_t worlds_max)
{
    struct worlds before = tree->now;
    tree->now = tree->tried;
    tree->tried = before;
    clear_worlds(&tree->now);
    for (size_t i = 0; i < tree->tried.count; i++) {
        struct world world = tree->tried.all[i];
        if (world.done & BIT(number)) {
            world.done &= ~BIT(number);
            add_world(tree, &tree->now, &world);
        } else {
            try_changes(tree, i);
        }
        if (tree->tried.count > worlds_max)
            return false;
    }
    tree->pending[number].operation = NULL;
    return true;
}

/* ---- setting up ---- */

static uint32_t place_of(struct tree *tree, struct bytes path)
{
    for (uint32_t i = 0; i < tree->name_count; i++)
        if (bytes_equal(tree->names[i].path, path))
            return i;
    CHECK(tree->name_count < NAMES_MAX);
    tree->names[tree->name_count] = (struct name){.path = path, .leaf = path, .folder = NONE};
    return tree->name_count++;
}

static uint32_t place_of_path(struct tree *tree, uint32_t path)
{
    const char *text = tree->history->paths[path];
    return place_of(tree, bytes_of(text, strlen(text)));
}

static bool is_in(struct bytes path, struct bytes folder)
{
    return path.size > folder.size + 1 && bytes_starts_with(path, folder) &&
           path.data[folder.size] == '/';
}

/* Each name that is in one of the folders may be in each of them. */
static void add_leaves(struct tree *tree)
{
    for (uint32_t i = 0; i < tree->name_count; i++)
        for (uint32_t j = 0; j < tree->name_count; j++)
            if (is_in(tree->names[i].path, tree->names[j].path)) {
                tree->names[j].is_folder = true;
                tree->names[i].folder = j;
                tree->names[i].leaf = bytes_skip(tree->names[i].path, tree->names[j].path.size + 1);
            }
    for (uint32_t i = 0, count = tree->name_count; i < count; i++)
        for (uint32_t j = 0; j < count && tree->names[i].folder != NONE; j++) {
            if (!tree->names[j].is_folder || find_leaf(tree, j, tree->names[i].leaf) != NONE)
                continue;
            CHECK(tree->name_count < NAMES_MAX);
            tree->names[tree->name_count++] = (struct name){
                .path = tree->names[i].path, .leaf = tree->names[i].leaf, .folder = j};
        }
}

/* Collects the names, and finds out which are folders. Both names of a move are folders if one is.
 * The operation that shows this may come after the move, hence the second pass. */
static void find_names(struct tree *tree, const uint32_t *operations, size_t count)
{
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < count; i++) {
            const struct operation *operation = &tree->history->operations[operations[i]];
            struct name *name = &tree->names[place_of_path(tree, operation->path)];
            name->is_folder |= operation->kind == OPERATION_MKDIR || operation->file == FILE_FOLDER;
            if (operation->kind != OPERATION_MOVE)
                continue;
            struct name *to = &tree->names[place_of_path(tree, operation->to)];
            name->is_folder = to->is_folder = name->is_folder || to->is_folder;
        }
    add_leaves(tree);
}

/* Adds a pending operation, and returns its number; PENDING_MAX if there are too many. */
static uint32_t on_question(struct tree *tree, const struct operation *operation)
{
    uint32_t number = 0;
    while (number < PENDING_MAX && tree->pending[number].operation)
        number++;
    if (number == PENDING_MAX)
        return number;
    struct pending *pending = &tree->pending[number];
    pending->operation = operation;
    pending->from = pending->to = place_of_path(tree, operation->path);
    if (is_rename(operation->kind))
        pending->to = place_of_path(tree, operation->to);
    if (operation->outcome == OUTCOME_UNKNOWN)
        tree->unknown |= BIT(number);
    for (size_t i = 0; i < tree->now.count && only_looks(operation); i++)
        look_around(tree, &tree->now.all[i]);
    return number;
}

/* ---- the verdict ---- */

static void print_world(const struct tree *tree, const struct world *world, struct buf *ret)
{
    for (uint32_t i = 0; i < tree->name_count; i++) {
        const struct name *name = &tree->names[i];
        const struct entry *entry = &world->names[i];
        if (entry->file == FILE_NONE)
            continue;
        buf_append_u8(ret, ' ');
        if (name->folder != NONE) {
            buf_append(ret, tree->names[name->folder].path);
            buf_append_u8(ret, '/');
        }
        buf_append(ret, name->leaf);
        buf_append_format(ret, " is %s",
                          entry->file == FILE_FOLDER   ? "a folder"
                          : entry->file == FILE_UNTOLD ? "some file"
                                                       : tree->history->paths[entry->file]);
        if (entry->file != FILE_UNTOLD && entry->mode != MODE_UNTOLD)
            buf_append_format(ret, " of mode %o,", entry->mode);
        else
            buf_append_format(ret, ",");
    }
}

static void conclude(const struct tree *tree, const struct operation *operation,
                     const struct world *last, bool is_decided, struct verdict *verdict)
{
    struct buf text = {0};
    buf_append_format(&text, is_decided ? "no order explains this answer; before it"
                                        : "given up; before it");
    print_world(tree, last, &text);
    buf_append_u8(&text, 0);
    verdict_wrong(verdict, tree->history, operation, (const char *)text.data);
    /* verdict_wrong has counted a violation. A search that gave up is only undecided. */
    verdict->violations -= !is_decided;
    verdict->undecided += !is_decided;
    buf_release(&text);
}

struct moment {
    int64_t time;
    bool is_answer;
    const struct operation *operation;
};

/* At one instant questions stand before answers: then both orders are possible. */
static int by_time(const void *left, const void *right)
{
    const struct moment *a = left, *b = right;
    if (a->time != b->time)
        return a->time < b->time ? -1 : 1;
    if (a->is_answer != b->is_answer)
        return a->is_answer ? 1 : -1;
    return (a->operation > b->operation) - (a->operation < b->operation);
}

static size_t list_moments(const struct tree *tree, const uint32_t *operations, size_t count,
                           struct moment *ret)
{
    size_t moments = 0;
    for (size_t i = 0; i < count; i++) {
        const struct operation *operation = &tree->history->operations[operations[i]];
        if (operation->outcome == OUTCOME_NONE)
            continue;
        ret[moments++] = (struct moment){.time = operation->asked, .operation = operation};
        if (operation->outcome != OUTCOME_UNKNOWN)
            ret[moments++] = (struct moment){operation->answered, true, operation};
    }
    qsort(ret, moments, sizeof *ret, by_time);
    return moments;
}

static uint32_t number_of(const struct tree *tree, const struct operation *operation)
{
    uint32_t number = 0;
    while (tree->pending[number].operation != operation)
        number++;
    return number;
}

static void go_through(struct tree *tree, const struct moment *moments, size_t count,
                       size_t worlds_max, struct verdict *verdict)
{
    for (size_t i = 0; i < count; i++) {
        const struct operation *operation = moments[i].operation;
        struct world last = tree->now.all[0];
        bool is_decided = moments[i].is_answer
                              ? on_answer(tree, number_of(tree, operation), worlds_max)
                              : on_question(tree, operation) < PENDING_MAX;
        verdict->states += tree->tried.count;
        if (is_decided && tree->now.count)
            continue;
        conclude(tree, operation, &last, is_decided, verdict);
        return;
    }
}

/* Whether it makes a file that no other has made. */
static bool is_make(enum operation_kind kind)
{
    return kind == OPERATION_MAKE || kind == OPERATION_GUEST_MAKE;
}

void check_names(const struct history *history, const uint32_t *operations, size_t count,
                 size_t worlds_max, struct verdict *verdict)
{
    struct tree tree = {.history = history, .is_made = mem_xzalloc(history->path_count + 1)};
    struct moment *moments = mem_xalloc((2 * count + 1) * sizeof *moments);
    struct world first = {0};
    for (uint32_t i = 0; i < NAMES_MAX; i++)
        first.names[i] = no_entry;
    for (size_t i = 0; i < history->count; i++)
        if (is_make(history->operations[i].kind) && history->operations[i].file != FILE_NONE)
            tree.is_made[history->operations[i].file] = true;
    find_names(&tree, operations, count);
    add_world(&tree, &tree.now, &first);
    go_through(&tree, moments, list_moments(&tree, operations, count, moments), worlds_max,
               verdict);
    verdict->trees++;
    free(moments);
    free(tree.is_made);
    release_worlds(&tree.now);
    release_worlds(&tree.tried);
}
