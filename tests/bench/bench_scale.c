/* The helper of bench_scale.sh, which measures how a large request delays other programs.
 *
 *   bench_scale fill DATA PREFIX COUNT      puts COUNT small keys below PREFIX, many in one
 *                                           transaction
 *   bench_scale probe FOLDER                saves a small file in FOLDER and reads another one,
 *                                           again and again, until SIGTERM; prints the longest save
 *                                           and the longest read, in ms
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/bench/bench.h"
#include "tests/fill.h"

#define PROBE_PAUSE_NS 2000000

static void fill_folder(const char *data, const char *prefix, long count)
{
    struct client client = {0};
    struct err err = {0};
    if (client_open(&client, data, &err) != ERR_OK || fill(&client, prefix, count, &err) != ERR_OK)
        bench_die("cannot fill %s: %s", prefix, err.text);
    client_close(&client);
}

/* ---- what others wait for ---- */

/* Saves path, and returns how long that took. */
static int64_t save_ns(const char *path)
{
    int64_t start = bench_now_ns();
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0 || write(fd, "probe\n", 6) != 6 || close(fd) != 0)
        bench_die("cannot save %s", path);
    return bench_now_ns() - start;
}

static int64_t read_ns(const char *path)
{
    char room[16];
    int64_t start = bench_now_ns();
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || read(fd, room, sizeof(room)) != 6)
        bench_die("cannot read %s", path);
    close(fd);
    return bench_now_ns() - start;
}

static void probe(const char *folder)
{
    char saved[4096], kept[4096];
    int64_t longest_save = 0, longest_read = 0;
    const struct timespec pause = {.tv_nsec = PROBE_PAUSE_NS};
    sigset_t term;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, NULL); /* so that it cannot interrupt a save */
    snprintf(saved, sizeof(saved), "%s/saved", folder);
    snprintf(kept, sizeof(kept), "%s/kept", folder);
    save_ns(kept);
    do {
        int64_t save = save_ns(saved), read = read_ns(kept);
        longest_save = save > longest_save ? save : longest_save;
        longest_read = read > longest_read ? read : longest_read;
    } while (sigtimedwait(&term, NULL, &pause) != SIGTERM);
    printf("%.1f %.1f\n", (double)longest_save / 1e6, (double)longest_read / 1e6);
}

int main(int argc, char **argv)
{
    if (argc == 5 && strcmp(argv[1], "fill") == 0) {
        fill_folder(argv[2], argv[3], atol(argv[4]));
        return 0;
    }
    if (argc == 3 && strcmp(argv[1], "probe") == 0) {
        probe(argv[2]);
        return 0;
    }
    fputs("usage: bench_scale fill DATA PREFIX COUNT | probe FOLDER\n", stderr);
    return 2;
}
