#include "cluster/command/download.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/client/remote_pb.h"
#include "cluster/member/backup/archive.h"
#include "cluster/platform/clock.h"
#include "cluster/platform/datadir.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define WRITE_BEHIND_BYTES (96 * KIB)

struct download {
    struct remote *remote;
    struct backend *rows; /* the source in place of remote; may be NULL */
    const char *path;
    void (*progress)(uint64_t size);
    int fd;
    uint64_t size, started; /* the latter: on their way to the disk */
    EVP_MD_CTX *digest;
    struct buf tail; /* not hashed yet: the last bytes are the checksum, also of etcd's snapshots */
    struct err *err;
};

static enum err_code fail_file(const struct download *download)
{
    return err_set(download->err, errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: \"%s\"",
                   strerror(errno), download->path);
}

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
    while (bytes.size) {
        ssize_t written = write(download->fd, bytes.data, bytes.size);
        if (written < 0)
            return fail_file(download);
        bytes = bytes_skip(bytes, (size_t)written);
    }
    /* The disk works meanwhile, and no log's flush waits behind one large one. It does not wait, so
     * fsync gets the errors. */
    if (download->size - download->started >= WRITE_BEHIND_BYTES) {
        (void)sync_file_range(download->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        download->started = download->size;
    }
    return ERR_OK;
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

static enum err_code save_directly(struct download *download)
{
    download->fd = strcmp(download->path, "-") == 0 ? dup(STDOUT_FILENO)
                                                    : open(download->path, O_WRONLY | O_CLOEXEC);
    return download->fd < 0 ? fail_file(download) : receive(download);
}

/* Gives the file called part its name, durably. */
static enum err_code publish(const struct download *download, const char *part)
{
    char copy[PATH_SIZE_MAX];
    int folder = -1;
    snprintf(copy, sizeof copy, "%s", download->path);
    if (fsync(download->fd) == 0 && rename(part, download->path) == 0)
        folder = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum err_code code = folder < 0 || fsync(folder) != 0 ? fail_file(download) : ERR_OK;
    if (folder >= 0)
        close(folder);
    return code;
}

static enum err_code save_atomically(struct download *download)
{
    char part[PATH_SIZE_MAX + 16];
    snprintf(part, sizeof part, "%s.part-XXXXXX", download->path);
    download->fd = mkostemp(part, O_CLOEXEC);
    if (download->fd < 0)
        return fail_file(download);
    enum err_code code = receive(download);
    if (!code)
        code = publish(download, part);
    if (code)
        unlink(part);
    return code;
}

static bool is_stream(const char *path)
{
    struct stat status;
    return strcmp(path, "-") == 0 || (stat(path, &status) == 0 && !S_ISREG(status.st_mode));
}

static enum err_code save(struct download download)
{
    download.digest = EVP_MD_CTX_new();
    CHECK(download.digest && EVP_DigestInit_ex(download.digest, EVP_sha256(), NULL));
    enum err_code code =
        is_stream(download.path) ? save_directly(&download) : save_atomically(&download);
    if (download.fd >= 0)
        close(download.fd);
    EVP_MD_CTX_free(download.digest);
    buf_release(&download.tail);
    return code;
}

/* Loads the whole backup into a store in folder, and compacts it there. The caller closes *ret. */
static enum err_code load_present(struct download whole, const char *folder, struct backend **ret)
{
    struct archive_summary summary;
    char *path = mem_xformat("%s/whole", folder);
    whole.path = path;
    enum err_code code = save(whole);
    FILE *file = code ? NULL : fopen(path, "re");
    if (!code)
        code = file ? backend_leveldb_open(
                          ret, &(struct backend_leveldb_options){.folder = folder, .create = true},
                          whole.err)
                    : fail_file(&whole);
    if (!code)
        code = archive_read(file, *ret, &summary, whole.err);
    if (file)
        fclose(file);
    unlink(path);
    free(path);
    return code ? code : restore_drop_history(*ret, summary.state.level, whole.err);
}

static enum err_code save_present(struct download download)
{
    const char *temporary = getenv("TMPDIR");
    char *folder = is_stream(download.path)
                       ? mem_xformat("%s/concordfs-XXXXXX", temporary ? temporary : "/var/tmp")
                       : mem_xformat("%s.part-XXXXXX", download.path);
    struct err ignored;
    bool is_made = mkdtemp(folder);
    enum err_code code = is_made
                             ? load_present(download, folder, &download.rows)
                             : fail_file(&(struct download){.path = folder, .err = download.err});
    if (!code)
        code = save(download);
    backend_close(download.rows);
    if (is_made)
        (void)!datadir_remove_tree(folder, &ignored);
    free(folder);
    return code;
}

enum err_code download_backup(struct remote *remote, const char *path, bool has_history,
                              void (*progress)(uint64_t size), struct err *err)
{
    struct download download = {.remote = remote, .path = path, .progress = progress, .err = err};
    return has_history ? save(download) : save_present(download);
}
