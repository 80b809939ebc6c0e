#include "fs/staging/flat.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

static enum err_code append(struct flat *flat, struct bytes bytes)
{
    flat->copied += bytes.size;
    if (flat->fd < 0) {
        buf_append(&flat->memory, bytes);
        return ERR_OK;
    }
    ssize_t written = write(flat->fd, bytes.data, bytes.size);
    if (written == (ssize_t)bytes.size)
        return ERR_OK;
    return written >= 0 || errno == ENOSPC ? ERR_NO_SPACE : ERR_IO;
}

static enum err_code show(struct flat *flat)
{
    void *map = flat->fd < 0 ? flat->memory.data
                             : mmap(NULL, flat->copied, PROT_READ, MAP_SHARED, flat->fd, 0);
    if (map == MAP_FAILED)
        return ERR_IO;
    flat->bytes = bytes_of(map, flat->copied);
    return ERR_OK;
}

static void on_fetched(struct fs_task *task, enum err_code code, struct bytes bytes)
{
    struct flat *flat = container_of(task, struct flat, task);
    if (code == ERR_OK)
        code = append(flat, bytes);
    if (code == ERR_OK && flat->copied < flat->rope.size)
        fs_timer_set(task->fs, &flat->next, 1); /* the loop serves others in between */
    else
        flat->done(flat, code ? code : show(flat));
}

static void on_next(struct fs_timer *timer)
{
    struct flat *flat = container_of(timer, struct flat, next);
    fetch_range(&flat->task, &flat->rope, flat->copied, PIECE_SIZE_MAX, on_fetched);
}

bool flat_make(struct flat *flat, struct fs *fs, const struct rope *rope,
               void (*done)(struct flat *flat, enum err_code code))
{
    flat->fd = -1;
    /* Small content that is all on this host is copied at once. */
    if (rope->size <= REQUEST_SIZE_MAX && !rope_is_stored(rope)) {
        rope_flatten(rope, &flat->memory);
        flat->bytes = buf_bytes(&flat->memory);
        return false;
    }
    /* Without a data folder, or if the file cannot be created, the copy is in memory. */
    if (fs->options.data_path)
        flat->fd = open(fs->options.data_path, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    flat->done = done;
    rope_assign(&flat->rope, rope);
    task_init(&flat->task, fs);
    fs_timer_init(&flat->next, on_next);
    fs_timer_set(fs, &flat->next, 0);
    return true;
}

void flat_release(struct flat *flat)
{
    if (flat->fd >= 0 && flat->bytes.size)
        munmap((void *)(uintptr_t)flat->bytes.data, flat->bytes.size);
    if (flat->fd >= 0)
        close(flat->fd);
    buf_release(&flat->memory);
    rope_release(&flat->rope);
    task_release(&flat->task);
}
