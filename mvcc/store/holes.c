#include "mvcc/store/holes.h"

#include "mvcc/index/large.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/hash.h"

static enum err_code count_hole_bytes(const struct view *view, struct bytes directory,
                                      const struct kv_name *name, uint64_t *ret, struct err *err)
{
    struct arena arena = {0};
    struct head head;
    struct bytes list = BYTES_EMPTY;
    enum err_code code = index_get(view, name_joined(&arena, directory, name->name),
                                   name->mod_revision, NULL, &head, NULL, err);
    if (!code && head.list_size)
        code = large_list(view, &head, &arena, &list, err);
    *ret = code ? 0 : piece_list_hole_bytes(list);
    arena_release(&arena);
    return code;
}

enum err_code holes_measure(struct store *store, const struct view *view, struct bytes directory,
                            struct kv_name *name, struct err *err)
{
    if (!name->is_in_pieces)
        return ERR_OK;
    uint64_t hash = hash_bytes(hash_bytes(0, directory), name->name);
    struct hole_slot *shared = &store->holes.slots[hash % HOLE_CACHE_SLOTS];
    pthread_mutex_lock(&store->lock);
    struct hole_slot slot = *shared;
    pthread_mutex_unlock(&store->lock);
    if (slot.key_hash != hash || slot.revision != name->mod_revision) {
        struct err why = {0};
        slot = (struct hole_slot){.key_hash = hash, .revision = name->mod_revision};
        enum err_code code = count_hole_bytes(view, directory, name, &slot.hole_size, &why);
        if (code)
            return code == ERR_BUSY ? err_set(err, code, "%s", why.text) : ERR_OK;
        pthread_mutex_lock(&store->lock);
        *shared = slot;
        pthread_mutex_unlock(&store->lock);
    }
    name->hole_size = slot.hole_size;
    return ERR_OK;
}
