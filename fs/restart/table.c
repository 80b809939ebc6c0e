/* The table is an array of cells. A block takes a number of cells that its size class gives, and a
 * place is its first cell and that class.
 *
 * A commit is atomic because blocks carry commit numbers. A put or a removal stamps its block with
 * the next number, and table_commit then stores that number in the header, in one word. A reader
 * ignores the stamps of a commit that the header does not have. The words that must be atomic have
 * a hash of their value in the upper bits (with_check), so that damage is detected. */
#include "fs/restart/table.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"

#define MAGIC UINT64_C(0x454c424154534643) /* "CFSTABLE" */
#define FIRST_SIZE (64 * KIB)
#define CELL 32U         /* blocks begin at multiples of it */
#define SMALL_CLASSES 16 /* of 1 to 16 cells; larger ones double */
#define CLASS_COUNT (SMALL_CLASSES + 22)
#define CLASS_BITS 6U                          /* of a place, below its cell */
#define VALUE_BITS 48U                         /* of a word that has its own check */
#define FREE (UINT64_C(1) << (VALUE_BITS - 1)) /* in block.added, plus the class */

struct header {
    uint64_t magic;
    uint32_t version, salt;
    _Atomic uint64_t committed, cells; /* each with a check */
};
static_assert(sizeof(struct header) == CELL, "the first block follows the header");

struct block {
    _Atomic uint64_t added;   /* FREE or a commit, with a check */
    _Atomic uint64_t removed; /* 0, or a commit with a check */
    uint32_t size, checksum;
    uint8_t content[];
};

struct table {
    int fd;
    uint8_t *memory;
    size_t size;
    uint32_t salt;
    uint64_t committed, cells;
    bool has_changed, is_void;
    struct buf free[CLASS_COUNT]; /* places */
    struct buf removed;           /* in this commit */
};

/* ---- places ---- */

static uint64_t cells_of(unsigned size_class)
{
    if (size_class < SMALL_CLASSES)
        return size_class + 1;
    CHECK(size_class <= CLASS_COUNT);
    return (uint64_t)SMALL_CLASSES << (size_class - SMALL_CLASSES + 1);
}

/* Returns CLASS_COUNT if no block is large enough. */
static unsigned class_of(uint64_t size)
{
    uint64_t cells = (sizeof(struct block) + size + CELL - 1) / CELL;
    unsigned size_class = cells <= SMALL_CLASSES ? (unsigned)cells - 1 : SMALL_CLASSES;
    while (size_class < CLASS_COUNT && cells_of(size_class) < cells)
        size_class++;
    return size_class;
}

static uint64_t place_of(uint64_t cell, unsigned size_class)
{
    return cell << CLASS_BITS | size_class;
}

static unsigned class_at(uint64_t place)
{
    return (unsigned)(place & ((1U << CLASS_BITS) - 1));
}

static struct block *block_at(const struct table *table, uint64_t place)
{
    return (struct block *)(table->memory + (place >> CLASS_BITS) * CELL);
}

static struct header *header_of(const struct table *table)
{
    return (struct header *)table->memory;
}

/* A kill stops the process between two instructions, so only the compiler could reorder these. */
static void store(_Atomic uint64_t *to, uint64_t value)
{
    atomic_signal_fence(memory_order_seq_cst);
    atomic_store_explicit(to, value, memory_order_relaxed);
    atomic_signal_fence(memory_order_seq_cst);
}

static uint64_t with_check(const struct table *table, uint64_t value)
{
    return hash_u64(value ^ (uint64_t)table->salt << 32U) << VALUE_BITS | value;
}

static bool take_checked(const struct table *table, uint64_t word, uint64_t *ret)
{
    *ret = word & ((UINT64_C(1) << VALUE_BITS) - 1);
    return with_check(table, *ret) == word;
}

static uint32_t checksum_of(const struct table *table, uint64_t added, struct bytes content)
{
    return crc32c(table->salt ^ (uint32_t)added ^ (uint32_t)content.size, content);
}

static void mark_free(struct table *table, uint64_t place)
{
    store(&block_at(table, place)->added, with_check(table, FREE + class_at(place)));
}

static void free_block(struct table *table, uint64_t place)
{
    mark_free(table, place);
    buf_append_le64(&table->free[class_at(place)], place);
}

/* ---- the file ---- */

static bool resize(struct table *table, size_t size)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && size > limit.rlim_cur) {
        errno = EFBIG; /* instead of SIGXFSZ */
        return false;
    }
    if (ftruncate(table->fd, (off_t)size) != 0)
        return false;
    void *memory = table->memory
                       ? mremap(table->memory, table->size, size, MREMAP_MAYMOVE)
                       : mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, table->fd, 0);
    if (memory == MAP_FAILED)
        return false;
    table->memory = memory;
    table->size = size;
    return true;
}

static enum err_code fail(struct table *table, enum err_code code)
{
    table_close(table);
    return code;
}

enum err_code table_create(struct table **ret, struct err *err)
{
    struct table *table = mem_xzalloc(sizeof(*table));
    table->fd = memfd_create("concordfs-table", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (table->fd < 0 || !resize(table, FIRST_SIZE) ||
        fcntl(table->fd, F_ADD_SEALS, F_SEAL_SHRINK) != 0)
        return fail(table, err_set(err, ERR_IO, "cannot make the table of open files: %s",
                                   strerror(errno)));
    struct header *header = header_of(table);
    table->salt = (uint32_t)rand_system_seed();
    table->cells = 1;
    header->magic = MAGIC;
    header->version = TABLE_VERSION;
    header->salt = table->salt;
    store(&header->committed, with_check(table, 0));
    store(&header->cells, with_check(table, table->cells));
    *ret = table;
    return ERR_OK;
}

void table_close(struct table *table)
{
    if (!table)
        return;
    if (table->memory)
        munmap(table->memory, table->size);
    if (table->fd >= 0)
        close(table->fd);
    for (unsigned size_class = 0; size_class < CLASS_COUNT; size_class++)
        buf_release(&table->free[size_class]);
    buf_release(&table->removed);
    free(table);
}

int table_fd(const struct table *table)
{
    return table->fd;
}

/* ---- reading ---- */

enum finding { FOUND_RECORD, FOUND_FREE, FOUND_DAMAGE };

static enum finding examine(const struct table *table, uint64_t cell, unsigned *ret_class)
{
    const struct block *block = block_at(table, place_of(cell, 0));
    uint64_t added, removed = 0;
    *ret_class = class_of(block->size);
    if (*ret_class == CLASS_COUNT || cells_of(*ret_class) > table->cells - cell ||
        !take_checked(table, block->added, &added))
        return FOUND_DAMAGE;
    if (added == FREE + *ret_class || added == table->committed + 1)
        return FOUND_FREE;
    if (added == 0 || added > table->committed ||
        (block->removed && !take_checked(table, block->removed, &removed)) ||
        block->checksum != checksum_of(table, added, bytes_of(block->content, block->size)))
        return FOUND_DAMAGE;
    return removed && removed <= table->committed ? FOUND_FREE : FOUND_RECORD;
}

/* Visits all records, and rebuilds the free lists. After damage it is not known where blocks begin,
 * so it advances by single cells, which become free blocks, until a record has a valid checksum.
 * Returns true if there was damage. */
static bool scan(struct table *table, void (*visit)(void *, uint64_t, struct bytes), void *context)
{
    bool is_damaged = false, is_searching = false;
    unsigned size_class;
    for (uint64_t cell = 1; cell < table->cells; cell += cells_of(size_class)) {
        enum finding finding = examine(table, cell, &size_class);
        struct block *block = block_at(table, place_of(cell, 0));
        is_searching = finding == FOUND_DAMAGE || (is_searching && finding == FOUND_FREE);
        is_damaged |= is_searching;
        if (is_searching)
            block->size = size_class = 0;
        if (finding == FOUND_RECORD) {
            store(&block->removed, 0);
            visit(context, place_of(cell, size_class), bytes_of(block->content, block->size));
        } else {
            free_block(table, place_of(cell, size_class));
        }
    }
    return is_damaged;
}

enum err_code table_open(struct table **ret, int fd,
                         void (*visit)(void *context, uint64_t place, struct bytes record),
                         void *context, bool *ret_is_damaged, struct err *err)
{
    struct table *table = mem_xzalloc(sizeof(*table));
    struct stat file;
    table->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (table->fd < 0 || fstat(table->fd, &file) != 0 || !resize(table, (size_t)file.st_size))
        return fail(table, err_set(err, ERR_IO, "cannot read the table of open files: %s",
                                   strerror(errno)));
    const struct header *header = header_of(table);
    table->salt = header->salt;
    if (table->size < FIRST_SIZE || header->magic != MAGIC ||
        !take_checked(table, header->committed, &table->committed) ||
        !take_checked(table, header->cells, &table->cells) || table->cells > table->size / CELL)
        return fail(table, err_set(err, ERR_CORRUPT, "the table of open files is damaged"));
    if (header->version > TABLE_VERSION)
        return fail(table, err_set(err, ERR_OUTDATED,
                                   "the table of open files is damaged, or was written by a newer "
                                   "version of concordfs"));
    *ret_is_damaged = scan(table, visit, context);
    *ret = table;
    return ERR_OK;
}

/* ---- writing ---- */

static uint64_t take_block(struct table *table, size_t content_size)
{
    unsigned size_class = class_of(content_size);
    if (size_class == CLASS_COUNT)
        return 0;
    struct buf *free = &table->free[size_class];
    if (free->size) {
        free->size -= sizeof(uint64_t);
        return get_le64(free->data + free->size);
    }
    uint64_t place = place_of(table->cells, size_class), end = table->cells + cells_of(size_class);
    size_t size = table->size;
    while (size < end * CELL)
        size *= 2;
    if (size > table->size && !resize(table, size))
        return 0;
    block_at(table, place)->size = (uint32_t)content_size;
    mark_free(table, place);
    table->cells = end;
    store(&header_of(table)->cells, with_check(table, end));
    return place;
}

static bool is_equal(const struct table *table, uint64_t place, struct bytes record)
{
    const struct block *block = block_at(table, place);
    return class_at(place) == class_of(record.size) && block->size == record.size &&
           memcmp(block->content, record.data, record.size) == 0;
}

uint64_t table_put(struct table *table, uint64_t place, struct bytes record)
{
    if (place && is_equal(table, place, record))
        return place;
    if (place)
        table_remove(table, place);
    place = table->is_void ? 0 : take_block(table, record.size);
    if (!place) {
        /* The table lacks a record now, so no later daemon may accept it. */
        header_of(table)->magic = 0;
        table->is_void = true;
        return 0;
    }
    struct block *block = block_at(table, place);
    store(&block->added, with_check(table, table->committed + 1));
    store(&block->removed, 0);
    block->size = (uint32_t)record.size;
    block->checksum = checksum_of(table, table->committed + 1, record);
    memcpy(block->content, record.data, record.size);
    table->has_changed = true;
    return place;
}

void table_remove(struct table *table, uint64_t place)
{
    store(&block_at(table, place)->removed, with_check(table, table->committed + 1));
    buf_append_le64(&table->removed, place);
    table->has_changed = true;
}

void table_commit(struct table *table)
{
    if (!table->has_changed)
        return;
    table->has_changed = false;
    store(&header_of(table)->committed, with_check(table, ++table->committed));
    for (size_t at = 0; at < table->removed.size; at += sizeof(uint64_t))
        free_block(table, get_le64(table->removed.data + at));
    buf_clear(&table->removed);
}

bool table_is_void(const struct table *table)
{
    return table->is_void;
}
