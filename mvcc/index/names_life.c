/* Finds the last state of the file or folder that had a name: see kv_lookup.life.
 *
 * A *life* of a key is a run of versions with the same create revision. It ends at a tombstone, or
 * at a version with another create revision. For a directory, it is the life of its record. The
 * revisions of a life are one interval, so its end is found by bisection. */
#include "mvcc/index/names.h"
#include "mvcc/index/names_internal.h"

/* Whether the life of key that began at create goes on at revision at. */
static enum err_code lives_at(const struct view *view, struct bytes key, kv_rev create, kv_rev at,
                              bool *ret, struct err *err)
{
    struct head head;
    enum err_code code = index_newest(view, key, at, &head, err);
    *ret = !code && !head.is_tombstone && head.create_revision == create;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* The last revision, from at up to newest, of the life that key has at revision at. */
static enum err_code last_of_life(const struct view *view, struct bytes key, kv_rev at,
                                  kv_rev newest, kv_rev *ret, struct err *err)
{
    struct head head;
    enum err_code code = index_newest(view, key, at, &head, err);
    if (!code && head.is_tombstone)
        code = ERR_NOT_FOUND;
    kv_rev last = at, ended = newest + 1, middle = newest;
    while (!code && ended - last > 1) {
        bool lives;
        code = lives_at(view, key, head.create_revision, middle, &lives, err);
        *(lives ? &last : &ended) = middle;
        middle = last + (ended - last) / 2;
    }
    *ret = last;
    return code;
}

/* The last revision at which key lived; newest when it never did. */
static enum err_code last_of_all(const struct view *view, struct bytes key, kv_rev newest,
                                 kv_rev *ret, struct err *err)
{
    struct head head;
    enum err_code code = index_newest(view, key, newest, &head, err);
    *ret = !code && head.is_tombstone ? head.mod.main - 1 : newest;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum err_code keep_part(enum kv_life life, struct kv_name *name)
{
    if (life == KV_LIFE_DIRECTORY) {
        name->has_value = name->has_node = false;
        return name->is_directory ? ERR_OK : ERR_NOT_FOUND;
    }
    name->is_directory = false;
    return name->has_value ? ERR_OK : ERR_NOT_FOUND;
}

enum err_code names_find_life_end(const struct view *view, const struct kv_lookup *lookup,
                                  kv_rev newest, struct arena *arena, kv_rev *ret, struct err *err)
{
    struct bytes key = name_joined(arena, lookup->directory, lookup->name);
    if (lookup->life == KV_LIFE_DIRECTORY)
        key = name_joined(arena, BYTES_LITERAL(KV_DIR_PREFIX), key);
    return lookup->revision ? last_of_life(view, key, lookup->revision, newest, ret, err)
                            : last_of_all(view, key, newest, ret, err);
}

enum err_code names_lookup_life(const struct view *view, const struct kv_lookup *lookup,
                                kv_rev newest, struct arena *arena, struct kv_name *ret,
                                struct err *err)
{
    if (name_is_top(lookup) || !name_is_proper(lookup->directory, lookup->name))
        return ERR_NOT_FOUND;
    kv_rev last;
    enum err_code code = names_find_life_end(view, lookup, newest, arena, &last, err);
    if (!code)
        code = last == newest ? names_lookup(view, lookup, arena, ret, err)
                              : names_lookup_at(view, lookup, last, arena, ret, err);
    return code ? code : keep_part(lookup->life, ret);
}
