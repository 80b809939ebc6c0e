/* Writes, migrates and collects values, so that test_values.sh can interrupt that at any point.
 *
 *     values-subject run FOLDER            prints the number of each batch that became durable
 *     values-subject merge FOLDER          the same for two tables and their compaction, whose
 *                                          calls are the same in each run
 *     values-subject check FOLDER DURABLE  verifies the rows as a start finds them, and goes on
 *
 * The rows after each batch are a function of its number, which is stored with it.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "mvcc/backend/values.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"

#define KEY_COUNT 24
#define VALUE_SIZE_MAX (3 * VALUES_SIZE_MIN)
#define PHASE_BATCHES 40
#define FILLER_SIZE 6000 /* fills the write buffer, so that LevelDB ends its logs by itself */
#define NUMBER_ROW BYTES_LITERAL("mnumber")

static struct backend *backend;
static atomic_bool is_writing;

static void require(bool fact, const char *text)
{
    if (fact)
        return;
    printf("failed: %s\n", text);
    fflush(stdout);
    _Exit(1);
}

#define MUST(call)                                                                                 \
    do {                                                                                           \
        struct err err = {0};                                                                      \
        require((call) == ERR_OK, err.text);                                                       \
    } while (0)

/* ---- the model ---- */

/* Some keys are written often and others seldom, so that files are partly garbage. */
static uint8_t key_of(uint64_t batch)
{
    return (uint8_t)(hash_u64(batch) % (batch % 3 ? KEY_COUNT / 6 : KEY_COUNT));
}

/* Empty: the batch deletes its key. */
static struct bytes value_of(uint64_t batch, uint8_t to[VALUE_SIZE_MAX])
{
    size_t size = batch % 7 ? 1 + hash_u64(~batch) % VALUE_SIZE_MAX : 0;
    for (size_t i = 0; i < size; i++)
        to[i] = (uint8_t)hash_u64(batch << 32 | i);
    return bytes_of(to, size);
}

static void write_batches(uint64_t after, uint64_t last, size_t filler_size)
{
    static const uint8_t filler[FILLER_SIZE];
    for (uint64_t batch = after + 1; batch <= last; batch++) {
        uint8_t key[] = {'v', key_of(batch)}, bytes[VALUE_SIZE_MAX];
        struct bytes value = value_of(batch, bytes);
        struct backend_op ops[] = {
            {bytes_of(key, sizeof key), value, .is_delete = !value.size},
            {NUMBER_ROW, bytes_of(&batch, sizeof batch), false},
            {BYTES_LITERAL("kfiller"), bytes_of(filler, filler_size), false}};
        MUST(backend->ops->write(backend, ops, ARRAY_COUNT(ops), &err));
    }
}

/* Returns the number of the last batch. */
static uint64_t verify(void)
{
    struct buf found = {0};
    struct err why = {0};
    uint64_t last = 0;
    enum err_code code = backend->ops->get(backend, NULL, NUMBER_ROW, &found, &why);
    require(!code || code == ERR_NOT_FOUND, why.text);
    if (!code)
        memcpy(&last, found.data, sizeof last);
    for (uint8_t key[] = {'v', 0}; key[1] < KEY_COUNT; key[1]++) {
        uint8_t bytes[VALUE_SIZE_MAX];
        uint64_t batch = last;
        while (batch && key_of(batch) != key[1])
            batch--;
        buf_clear(&found);
        code = backend->ops->get(backend, NULL, bytes_of(key, sizeof key), &found, &why);
        require(!code || code == ERR_NOT_FOUND, why.text);
        require(bytes_equal(buf_bytes(&found), value_of(batch, bytes)), "a value differs");
    }
    buf_release(&found);
    return last;
}

/* ---- the subject ---- */

static void open_backend(const char *folder)
{
    struct backend_leveldb_options options = {
        .folder = folder, .create = true, .write_buffer_size = 64 * KIB, .cache_size = 1};
    MUST(backend_leveldb_open(&backend, &options, &err));
    MUST(backend->ops->forget_logs(backend, &err));
}

/* Reports enough deleted bytes to make a collection due, and runs it to its end. */
static void collect(void)
{
    values_note_deleted(backend, VALUES_FILE_SIZE);
    while (values_collect_is_due(backend))
        MUST(values_collect_step(backend, &err));
}

static void *work_beside(void *unused)
{
    while (is_writing) {
        backend->ops->hasten(backend);
        collect();
    }
    return unused;
}

/* Flushes, and reports batch as durable only if LevelDB has then deleted the log that held it. A
 * start discards those logs, so only tables count. */
static void make_durable(uint64_t batch)
{
    uint64_t log;
    MUST(backend->ops->log_current(backend, &log, &err));
    MUST(backend->ops->flush(backend, &err));
    if (!backend->ops->log_exists(backend, log))
        printf("durable %llu\n", (unsigned long long)batch);
    fflush(stdout);
}

/* Writes values into tables, migrates them to value files, and then alternates writes and
 * collections. At last a second thread collects during the writes. */
static void run(void)
{
    pthread_t thread;
    uint64_t batch = PHASE_BATCHES;
    write_batches(0, batch, 0);
    make_durable(batch);
    values_enable(backend);
    collect(); /* migrates */
    for (int round = 0; round < 2; round++, batch += PHASE_BATCHES) {
        write_batches(batch, batch + PHASE_BATCHES, round ? 0 : FILLER_SIZE);
        collect();
    }
    make_durable(batch);
    is_writing = true;
    require(pthread_create(&thread, NULL, work_beside, NULL) == 0, "no thread");
    write_batches(batch, batch + 2 * PHASE_BATCHES, 0);
    is_writing = false;
    pthread_join(thread, NULL);
    make_durable(verify());
}

static void merge(void)
{
    values_enable(backend);
    for (uint64_t batch = 1; batch <= 2; batch++) {
        write_batches(batch - 1, batch, 0);
        make_durable(batch);
    }
    backend->ops->reclaim(backend, BYTES_LITERAL("a"), BYTES_LITERAL("z"));
}

static void check(uint64_t durable)
{
    uint64_t last = verify();
    require(last >= durable, "a durable batch is lost");
    values_enable(backend);
    write_batches(last, last + 3, 0);
    collect();
    require(verify() == last + 3, "it does not go on");
    require(values_disk_size(backend) <= 2 * KEY_COUNT * VALUE_SIZE_MAX, "garbage stays");
}

int main(int argc, char **argv)
{
    if (argc < 3)
        return 2;
    open_backend(argv[2]);
    if (strcmp(argv[1], "merge") == 0)
        merge();
    else if (argc == 3)
        run();
    else
        check(strtoull(argv[3], NULL, 10));
    backend_close(backend);
    return 0;
}
