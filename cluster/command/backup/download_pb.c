/* Downloads a backup from an etcd API server to a file (download.h). */
#include "cluster/command/backup/download.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/client/remote_pb.h"
#include "cluster/member/backup/archive.h"
#include "cluster/member/backup/backups.h"
#include "cluster/net/algorithm.h"
#include "cluster/platform/clock.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define RESTARTS_MAX 60 /* one a second */

struct download {
    struct remote *remote;
    struct backend *rows; /* if not NULL, this local store is saved instead of downloading */
    struct backup_file *file;
    void (*progress)(uint64_t size);
    uint64_t size;
    EVP_MD_CTX *digest;
    struct buf tail; /* not hashed yet: the last bytes are the checksum, also of etcd's snapshots */
    struct err *err;
};

static enum err_code take(struct download *download, struct bytes bytes)
{
    struct buf *tail = &download->tail;
    buf_append(tail, bytes);
    if (tail->size > ARCHIVE_DIGEST_SIZE) {
        size_t hashed = tail->size - ARCHIVE_DIGEST_SIZE;
        CHECK(EVP_DigestUpdate(download->digest, tail->data, hashed));
        memmove(tail->data, tail->data + hashed, ARCHIVE_DIGEST_SIZE);
        tail->size = ARCHIVE_DIGEST_SIZE;
    }
    download->size += bytes.size;
    download->progress(download->size);
    return backup_file_write(download->file, bytes, download->err);
}

static enum err_code take_response(struct download *download, struct bytes message)
{
    struct arena arena = {0};
    const Api__SnapshotResponse *response =
        remote_unpack(&api__snapshot_response__descriptor, message, &arena, download->err);
    enum err_code code = response ? take(download, message_bytes(response->blob)) : ERR_CORRUPT;
    arena_release(&arena);
    return code;
}

static enum err_code take_all(struct download *download, struct remote_stream *stream)
{
    enum err_code code = ERR_OK;
    int64_t heard_ns = clock_monotonic_ns(clock_system());
    while (!code) {
        struct bytes message;
        if (remote_stream_take(stream, &message)) {
            code = take_response(download, message);
            heard_ns = clock_monotonic_ns(clock_system());
        } else if (stream->has_ended) {
            *download->err = stream->err;
            return stream->code;
        } else if (clock_monotonic_ns(clock_system()) - heard_ns > SOCKET_ANSWER_MAX_S * NS_PER_S) {
            code = err_set(download->err, ERR_TIMEOUT, "the server has sent nothing for %d s",
                           SOCKET_ANSWER_MAX_S);
        } else {
            remote_turn(download->remote, REMOTE_COMMAND_MS);
        }
    }
    return code;
}

static enum err_code take_rows(struct download *download)
{
    struct archive_writer *writer = archive_writer_new(download->rows);
    struct buf chunk = {0};
    enum err_code code = ERR_OK;
    for (uint64_t left = 1; !code && left; buf_clear(&chunk)) {
        code = archive_write(writer, TRANSFER_CHUNK_BYTES, &chunk, &left, download->err);
        if (!code)
            code = take(download, buf_bytes(&chunk));
    }
    buf_release(&chunk);
    archive_writer_free(writer);
    return code;
}

static enum err_code receive(struct download *download)
{
    if (download->rows)
        return take_rows(download);
    struct remote_stream stream = {0};
    uint8_t digest[ARCHIVE_DIGEST_SIZE];
    enum err_code code;
    do {
        code = remote_stream_open(download->remote, &stream, "/etcdserverpb.Maintenance/Snapshot",
                                  download->err);
        if (code)
            break;
        remote_stream_send(&stream, BYTES_EMPTY, true);
        code = take_all(download, &stream);
    } while (stream.needs_login && !download->size && !download->tail.size);
    remote_stream_close(&stream);
    CHECK(EVP_DigestFinal_ex(download->digest, digest, NULL));
    if (!code && !bytes_equal(buf_bytes(&download->tail), bytes_of(digest, sizeof digest)))
        code = err_set(download->err, ERR_CORRUPT,
                       "the backup arrived with a wrong checksum; save it again");
    return code;
}

static enum err_code save_once(struct download download)
{
    enum err_code code = algorithm_require_digest("SHA256", download.err);
    if (code)
        return code;
    download.digest = EVP_MD_CTX_new();
    CHECK(download.digest && EVP_DigestInit_ex(download.digest, EVP_sha256(), NULL));
    code = receive(&download);
    EVP_MD_CTX_free(download.digest);
    buf_release(&download.tail);
    return code;
}

/* Downloads, and starts again if the server has replaced its store meanwhile. The repair of a
 * damaged table does that, and ends all backups in progress. */
static enum err_code save(struct download download)
{
    for (int restarts = 0;; restarts++) {
        enum err_code code = save_once(download);
        if (!code || restarts == RESTARTS_MAX || download.err->cause != ERR_CAUSE_STORE_REPLACED ||
            !backup_file_rewind(download.file))
            return code;
        sleep(1);
    }
}

/* Loads the whole backup into a store in folder, and compacts it there. The caller closes *ret. */
static enum err_code load_present(struct download whole, const char *folder, struct backend **ret)
{
    struct archive_summary summary;
    struct backup_file file;
    FILE *stream = NULL;
    whole.file = &file;
    backup_file_init_in(&file, folder);
    enum err_code code = backup_file_create(&file, whole.err);
    if (!code)
        code = save(whole);
    if (!code)
        code = backup_file_read(&file, &stream, whole.err);
    char *store = mem_xformat("%s/store", folder);
    if (!code)
        code = backend_leveldb_open(
            ret, &(struct backend_leveldb_options){.folder = store, .create = true}, whole.err);
    if (!code)
        code = archive_read(stream, *ret, &summary, whole.err);
    if (stream)
        fclose(stream);
    backup_file_close(&file);
    free(store);
    return code ? code : restore_drop_history(*ret, summary.state.level, whole.err);
}

/* Saves a backup without history. The download always has the history, so it is loaded into a
 * temporary store, compacted there, and written out again. */
static enum err_code save_present(struct download download)
{
    const char *beside = download.file->folder;
    struct scratch_folder folder;
    enum err_code code =
        scratch_open(&folder, beside ? beside : scratch_place("/var/tmp"), download.err);
    if (!code)
        code = load_present(download, folder.path, &download.rows);
    if (!code)
        code = save(download);
    backend_close(download.rows);
    scratch_close(&folder);
    return code;
}

enum err_code download_backup(struct remote *remote, struct backup_file *file, bool has_history,
                              void (*progress)(uint64_t size), struct err *err)
{
    struct download download = {.remote = remote, .file = file, .progress = progress, .err = err};
    return has_history ? save(download) : save_present(download);
}
