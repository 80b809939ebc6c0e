#include "mvcc/history/answers.h"

#include "mvcc/history/compare.h"
#include "mvcc/history/pins.h"
#include "mvcc/index/range.h"
#include "proto/base/limits.h"
#include "proto/companion.h"
#include "proto/history_edit.h"

#define CONTENTS_SIZE_MAX (2 * (size_t)CLIENT_CHUNK_BYTES) /* the result ends after passing it */

static enum err_code read_content(const struct history_source *source, struct bytes key,
                                  kv_rev revision, struct bytes *ret)
{
    struct kv_range_result found;
    enum err_code code =
        pins_check_readable(source->view, revision, source->floor, source->newest, source->err);
    if (!code)
        code = range_read(source->view, &(struct kv_range){.key = key}, revision, source->arena,
                          &found, source->err);
    if (!code && found.count)
        *ret = found.items[0].value;
    return code == ERR_COMPACTED ? ERR_OK : code;
}

static enum err_code find_lock(const struct history_source *source, struct bytes key,
                               struct bytes *ret)
{
    struct tree_side file;
    struct kv_range_result found;
    enum err_code code = tree_side_at(source, key, source->newest, false, &file);
    if (code || !file.state.exists)
        return code;
    struct kv_range locks = kv_range_of_locks(file.state.meta.file_id, source->arena);
    locks.count_only = true;
    code = range_read(source->view, &locks, source->newest, source->arena, &found, source->err);
    if (!code && found.total)
        *ret = BYTES_LITERAL("locked");
    return code;
}

static enum err_code find_protection(const struct history_source *source, struct bytes key,
                                     struct bytes *ret)
{
    struct bytes stem = companion_stem(key);
    enum err_code code = find_lock(source, key, ret);
    return code || !stem.size ? code : find_lock(source, stem, ret);
}

enum err_code answers_read(const struct history_source *source, const struct history_query *query,
                           struct history_result *ret)
{
    bool wants_locks = query->kind == HISTORY_LOCKS;
    size_t limit = wants_locks ? HISTORY_PAGE_MAX : query->revision_count, size = 0;
    struct cursor paths = cursor_of(query->edits);
    struct history_edit path;
    enum err_code code = ERR_OK;
    ret->answers = ARENA_NEW_ARRAY(source->arena, struct bytes, limit);
    while (!code && ret->answer_count < limit && size <= CONTENTS_SIZE_MAX &&
           history_edit_next(&paths, &path)) {
        size_t index = ret->answer_count++;
        struct bytes *answer = &ret->answers[index];
        code = wants_locks ? find_protection(source, path.key, answer)
                           : read_content(source, path.key, query->revisions[index], answer);
        size += answer->size;
    }
    return paths.failed ? err_set(source->err, ERR_INVALID, "the paths are malformed") : code;
}
