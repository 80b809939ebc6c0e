/* usage: stuck MAPPED
 *
 * Holds its memory lock while it waits for a stopped mount. Both of its outputs are one file of
 * that mount. It maps the file MAPPED, and calls posix_spawn(3), whose child shares its memory. The
 * child replaces its standard output by the file "ready". The caller then starts these steps:
 *   1. by opening the FIFO "gate": the child closes its standard error;
 *   2. by a line of input: a page fault in MAPPED keeps the page locked;
 *   3. by another line: mmap(2) of MAPPED waits for that page under the memory lock.
 */
#include <err.h>
#include <fcntl.h>
#include <pthread.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static int mapped;

static void *map(void)
{
    void *page = mmap(NULL, 1, PROT_READ, MAP_PRIVATE, mapped, 0);
    if (page == MAP_FAILED)
        err(1, "mmap");
    return page;
}

/* The first close makes the child a known user of the file, so the second is examined in full. */
static void *spawn(void *unused)
{
    char name[] = "true";
    posix_spawn_file_actions_t actions;
    pid_t child;
    if (posix_spawn_file_actions_init(&actions) || posix_spawn_file_actions_addclose(&actions, 1) ||
        posix_spawn_file_actions_addopen(&actions, 1, "ready", O_WRONLY | O_CREAT, 0644) ||
        posix_spawn_file_actions_addopen(&actions, 0, "gate", O_RDONLY, 0) ||
        posix_spawn_file_actions_adddup2(&actions, 1, 2) ||
        posix_spawnp(&child, name, &actions, NULL, (char *[]){name, NULL}, environ) ||
        waitpid(child, NULL, 0) != child)
        errx(1, "cannot run \"%s\"", name);
    posix_spawn_file_actions_destroy(&actions);
    return unused;
}

static void *touch(void *page)
{
    (void)*(volatile char *)page;
    return NULL;
}

static void await_line(void)
{
    if (getchar() != '\n')
        errx(1, "the input has ended");
}

int main(int argc, char **argv)
{
    pthread_t spawner, toucher;
    if (argc != 2)
        errx(2, "usage: stuck MAPPED");
    mapped = open(argv[1], O_RDONLY | O_CLOEXEC);
    void *page = map();
    (void)dprintf(STDOUT_FILENO, "started\n");
    if (pthread_create(&spawner, NULL, spawn, NULL))
        errx(1, "cannot start a thread");
    await_line();
    if (pthread_create(&toucher, NULL, touch, page))
        errx(1, "cannot start a thread");
    await_line();
    (void)map();
    return pthread_join(spawner, NULL) || pthread_join(toucher, NULL);
}
