/* The manifest of "concordfs sync": what is accepted has only valid paths, and is stored again
 * without a loss. The same input serves as its list of recent edits. */
#include "fs/sync/install_manifest.h"
#include "fs/sync/install_state.h"
#include "fs/sync/recent_edits.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_copy(const struct sync_manifest *manifest, const struct sync_manifest *copy)
{
    CHECK(copy->records.count == manifest->records.count);
    CHECK(copy->owned_files == manifest->owned_files);
    HASH_TABLE_FOR_EACH(link, &manifest->records) {
        const struct manifest_record *record = container_of(link, struct manifest_record, by_path);
        const struct manifest_record *twin = sync_manifest_find(copy, record->path);
        CHECK(file_path_is_valid(bytes_of_text(record->path)));
        CHECK(twin && twin->ownership == record->ownership && twin->progress == record->progress);
        CHECK(twin->mode_limit == record->mode_limit);
        CHECK(file_owner_equal(twin->local_owner, record->local_owner));
        CHECK(twin->access.identity == record->access.identity);
        CHECK(file_access_equal(&twin->access, &record->access));
        CHECK(manifest_record_matches(twin, &record->installed));
        CHECK(!record->intent ||
              file_version_same_content(&twin->intent->version, &record->intent->version));
        CHECK(list_is_empty(&twin->in_pending) == list_is_empty(&record->in_pending));
        CHECK(sync_manifest_is_first(copy, twin->path) ==
              sync_manifest_is_first(manifest, twin->path));
    }
}

static void check_recent_edits(struct bytes payload)
{
    struct recent_edits edits = {0};
    struct buf paths = {0};
    if (recent_edits_decode(&edits, payload)) {
        recent_edits_list(&edits, &paths);
        recent_edits_expire(&edits, 0);
    }
    for (const char *path = NULL; (path = installer_next_path(&paths, path));)
        CHECK(file_path_is_valid(bytes_of_text(path)));
    buf_release(&paths);
    recent_edits_release(&edits);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sync_manifest manifest, copy;
    struct buf stored = {0};
    sync_manifest_init(&manifest, "", "");
    sync_manifest_init(&copy, "", "");
    if (sync_manifest_decode(&manifest, bytes_of(data, size))) {
        sync_manifest_encode(&manifest, &stored);
        CHECK(sync_manifest_decode(&copy, buf_bytes(&stored)));
        check_copy(&manifest, &copy);
    }
    buf_release(&stored);
    sync_manifest_release(&copy);
    sync_manifest_release(&manifest);
    check_recent_edits(bytes_of(data, size));
    return 0;
}
