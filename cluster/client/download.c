#include "cluster/client/download.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/backup/archive.h"
#include "cluster/host/clock.h"
#include "proto/base/check.h"
#include "proto/base/wire.h"

struct download {
    struct remote *remote;
    const char *path;
    void (*progress)(uint64_t size);
    int fd;
    uint64_t size;
    EVP_MD_CTX *digest;
    struct buf tail;                    /* not hashed yet: the last bytes are the checksum, also of etcd's snapshots */
    struct err *err;
};

static enum err_code fail_file(const struct download *download)
{
    return err_set(download->err, errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: \"%s\"", strerror(errno), download->path);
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
    return ERR_OK;
}

static enum err_code take_all(struct download *download, struct remote_stream *stream)
{
    enum err_code code = ERR_OK;
    int64_t heard_ns = clock_monotonic_ns(clock_system());
    while (!code) {
        struct bytes message;
        if (remote_stream_take(stream, &message)) {
            code = take(download, wire_find_bytes(message, 3));
            heard_ns = clock_monotonic_ns(clock_system());
        } else if (stream->has_ended) {
            *download->err = stream->err;
            return stream->code;
        } else if (clock_monotonic_ns(clock_system()) - heard_ns > SOCKET_ANSWER_MAX_S * NS_PER_S) {
            code = err_set(download->err, ERR_TIMEOUT, "the server has sent nothing for %d s", SOCKET_ANSWER_MAX_S);
        } else {
            remote_turn(download->remote, REMOTE_COMMAND_MS);
        }
    }
    return code;
}

static enum err_code receive(struct download *download)
{
    struct remote_stream stream = {0};
    uint8_t digest[ARCHIVE_DIGEST_SIZE];
    enum err_code code = remote_stream_open(download->remote, &stream, "/etcdserverpb.Maintenance/Snapshot", download->err);
    if (code)
        return code;
    remote_stream_send(&stream, BYTES_EMPTY, true);
    code = take_all(download, &stream);
    remote_stream_close(&stream);
    CHECK(EVP_DigestFinal_ex(download->digest, digest, NULL));
    if (!code && !bytes_equal(buf_bytes(&download->tail), bytes_of(digest, sizeof digest)))
        code = err_set(download->err, ERR_CORRUPT, "the backup arrived with a wrong checksum; save it again");
    return code;
}

static enum err_code save_directly(struct download *download)
{
    download->fd = strcmp(download->path, "-") == 0 ? dup(STDOUT_FILENO) : open(download->path, O_WRONLY | O_CLOEXEC);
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

enum err_code download_backup(struct remote *remote, const char *path, void (*progress)(uint64_t size), struct err *err)
{
    struct download download = {.remote = remote, .path = path, .progress = progress, .digest = EVP_MD_CTX_new(), .err = err};
    struct stat status;
    CHECK(download.digest && EVP_DigestInit_ex(download.digest, EVP_sha256(), NULL));
    bool is_stream = strcmp(path, "-") == 0 || (stat(path, &status) == 0 && !S_ISREG(status.st_mode));
    enum err_code code = is_stream ? save_directly(&download) : save_atomically(&download);
    if (download.fd >= 0)
        close(download.fd);
    EVP_MD_CTX_free(download.digest);
    buf_release(&download.tail);
    return code;
}
