#include "fs/kernel/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/kernel/device.h"
#include "proto/base/hash.h"
#include "proto/base/hash_table.h"
#include "proto/base/list.h"

#define SLOTS_FIRST 16

/* The format is covered by HANDOVER_VERSION. */
struct slot {
    uint32_t size;      /* of the whole request; 0: there is none, or it is being written */
    uint8_t data[2044]; /* a name has at most 1024 bytes on these kernels */
};

struct file {
    uint8_t inbox[JOURNAL_REQUEST_SIZE_MAX];
    uint32_t is_void;
    struct slot slots[];
};

/* The state of a slot in this daemon. */
struct journal_entry {
    struct list link;          /* while it is in the list free or left */
    struct hash_link by_token; /* while it is in the table kept */
    const void *token;
    size_t index;
};

struct journal {
    int fd, device;
    uint8_t *inbox;    /* a mapping of its own, because file moves when it grows */
    struct file *file; /* NULL: not mapped yet */
    size_t slot_count;
    struct list free, left; /* left: earlier daemons have not responded */
    struct hash_table kept;
};

static size_t file_size(size_t slot_count)
{
    return sizeof(struct file) + slot_count * sizeof(struct slot);
}

static uint64_t hash_token(const void *token)
{
    return hash_u64((uintptr_t)token);
}

/* ---- slots ---- */

/* The new slots are free. */
static bool grow(struct journal *journal, size_t slot_count)
{
    size_t size = file_size(slot_count);
    struct rlimit limit; /* beyond it, ftruncate raises SIGXFSZ */
    if (getrlimit(RLIMIT_FSIZE, &limit) != 0 || size > limit.rlim_cur ||
        ftruncate(journal->fd, (off_t)size) != 0)
        return false;
    void *file = journal->file
                     ? mremap(journal->file, file_size(journal->slot_count), size, MREMAP_MAYMOVE)
                     : mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, journal->fd, 0);
    if (file == MAP_FAILED)
        return false;
    journal->file = file;
    while (journal->slot_count < slot_count) {
        struct journal_entry *entry = mem_xzalloc(sizeof(*entry));
        entry->index = journal->slot_count++;
        list_push_back(&journal->free, &entry->link);
    }
    return true;
}

static size_t kept_size(size_t size)
{
    return size < sizeof((struct slot){0}.data) ? size : sizeof((struct slot){0}.data);
}

/* Copies request to a free slot. Returns NULL if there is none. */
static struct journal_entry *store(struct journal *journal, struct bytes request)
{
    if (list_is_empty(&journal->free) && !grow(journal, 2 * journal->slot_count)) {
        journal->file->is_void = true;
        return NULL;
    }
    struct journal_entry *entry =
        container_of(list_pop_front(&journal->free), struct journal_entry, link);
    struct slot *slot = &journal->file->slots[entry->index];
    slot->size = 0;
    atomic_signal_fence(memory_order_seq_cst); /* the daemon may be killed at any instruction */
    memcpy(slot->data, request.data, kept_size(request.size));
    atomic_signal_fence(memory_order_seq_cst);
    slot->size = (uint32_t)request.size;
    return entry;
}

void journal_keep(struct journal *journal, const void *token, struct bytes request)
{
    struct journal_entry *entry = store(journal, request);
    if (!entry)
        return;
    entry->token = token;
    hash_table_insert(&journal->kept, &entry->by_token, hash_token(token));
}

void journal_drop(struct journal *journal, const void *token)
{
    HASH_TABLE_FOR_HASH(link, &journal->kept, hash_token(token)) {
        struct journal_entry *entry = container_of(link, struct journal_entry, by_token);
        if (entry->token == token) {
            hash_table_remove(&journal->kept, link);
            list_push_back(&journal->free, &entry->link);
            return;
        }
    }
    CHECK(journal_is_void(journal));
}

ssize_t journal_read(struct journal *journal, struct bytes *ret)
{
    list_splice_back(&journal->free, &journal->left);
    ssize_t size = read(journal->device, journal->inbox, JOURNAL_REQUEST_SIZE_MAX);
    if (size < 0)
        return -errno;
    *ret = bytes_of(journal->inbox, (size_t)size);
    return size;
}

/* ---- what earlier daemons have left ---- */

static struct bytes content_of(const struct journal *journal, const struct journal_entry *entry)
{
    const struct slot *slot = &journal->file->slots[entry->index];
    return bytes_of(slot->data, kept_size(slot->size));
}

static uint64_t number_of(struct bytes request)
{
    bool is_resent;
    return device_number_of(request, &is_resent);
}

/* Returns true if the kernel waits for request, and no entry in left has it yet. */
static bool is_missing(const struct journal *journal, struct bytes request)
{
    if (!device_is_waiting(journal->device, request))
        return false;
    LIST_FOR_EACH(link, &journal->left)
        if (number_of(content_of(journal, container_of(link, struct journal_entry, link))) ==
            number_of(request))
            return false;
    return true;
}

/* Moves the slots whose requests the kernel still waits for to left. The last request may be only
 * in the inbox, if the previous daemon died before it had kept it. */
static void find_left(struct journal *journal)
{
    LIST_FOR_EACH_SAFE(link, &journal->free) {
        struct journal_entry *entry = container_of(link, struct journal_entry, link);
        if (journal->file->slots[entry->index].size <= JOURNAL_REQUEST_SIZE_MAX &&
            is_missing(journal, content_of(journal, entry))) {
            list_remove(link);
            list_push_back(&journal->left, link);
        }
    }
    struct bytes last = device_request_in(bytes_of(journal->inbox, JOURNAL_REQUEST_SIZE_MAX));
    struct journal_entry *entry = is_missing(journal, last) ? store(journal, last) : NULL;
    if (entry)
        list_push_back(&journal->left, &entry->link);
}

void journal_resend(struct journal *journal, void (*repeat)(void *context, struct bytes request),
                    void *context)
{
    for (struct list *link; (link = list_pop_front(&journal->left)) != NULL;) {
        const struct journal_entry *entry = container_of(link, struct journal_entry, link);
        size_t size = journal->file->slots[entry->index].size;
        uint8_t *request = mem_xzalloc(size + 2); /* it may have lost the ends of two names */
        memcpy(request, content_of(journal, entry).data, kept_size(size));
        repeat(context, bytes_of(request, size));
        free(request);
        list_push_back(&journal->free, link);
    }
}

/* ---- life ---- */

static bool map(struct journal *journal)
{
    struct stat attr;
    size_t slot_count = SLOTS_FIRST;
    if (journal->fd < 0 || fstat(journal->fd, &attr) != 0)
        return false;
    while (file_size(slot_count) < (size_t)attr.st_size)
        slot_count *= 2;
    if (!grow(journal, slot_count))
        return false;
    void *inbox =
        mmap(NULL, JOURNAL_REQUEST_SIZE_MAX, PROT_READ | PROT_WRITE, MAP_SHARED, journal->fd, 0);
    journal->inbox = inbox == MAP_FAILED ? NULL : inbox;
    return journal->inbox != NULL;
}

struct journal *journal_open(int fd, int device)
{
    struct journal *journal = mem_xzalloc(sizeof(*journal));
    journal->device = device;
    journal->fd =
        fd < 0 ? memfd_create("concordfs-journal", MFD_CLOEXEC) : fcntl(fd, F_DUPFD_CLOEXEC, 0);
    list_init(&journal->free);
    list_init(&journal->left);
    if (!map(journal)) {
        journal_close(journal);
        return NULL;
    }
    find_left(journal);
    return journal;
}

void journal_close(struct journal *journal)
{
    if (!journal)
        return;
    list_splice_back(&journal->free, &journal->left);
    LIST_FOR_EACH_SAFE(link, &journal->free)
        free(container_of(link, struct journal_entry, link));
    HASH_TABLE_FOR_EACH(link, &journal->kept)
        free(container_of(link, struct journal_entry, by_token));
    hash_table_release(&journal->kept);
    if (journal->inbox)
        munmap(journal->inbox, JOURNAL_REQUEST_SIZE_MAX);
    if (journal->file)
        munmap(journal->file, file_size(journal->slot_count));
    if (journal->fd >= 0)
        close(journal->fd);
    free(journal);
}

int journal_fd(const struct journal *journal)
{
    return journal->fd;
}

bool journal_is_void(const struct journal *journal)
{
    return journal->file->is_void;
}
