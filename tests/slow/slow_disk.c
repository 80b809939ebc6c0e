/* Runs a program whose flushes are slow.
 *
 *     slow_disk FILE COMMAND..
 *
 * Each fsync, fdatasync and pwritev2 with RWF_DSYNC or RWF_SYNC of COMMAND and its children first
 * waits for the number of milliseconds in FILE. Flushes of several threads wait in parallel.
 *
 * COMMAND replaces this process. A child receives the calls from a seccomp filter, because a
 * preloaded library would not see those of a Go program. The child ends with COMMAND. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <pthread.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* The offset of the low 32 bits of its sixth argument. */
#define FLAGS_OF_PWRITEV2                                                                          \
    (offsetof(struct seccomp_data, args[5]) + (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 4 : 0))

static const char *delay_path;
static int listener;

static _Noreturn void die(const char *what)
{
    perror(what);
    _exit(1);
}

static int install_filter(void)
{
    /* The two numbers of a jump are the instructions to skip if the test is true, and if it is
     * false. */
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 4, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 3, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_pwritev2, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, FLAGS_OF_PWRITEV2),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, RWF_DSYNC | RWF_SYNC, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {.len = sizeof code / sizeof *code, .filter = code};
    /* Like a real flush, the wait is interrupted only by a fatal signal. */
    long fd =
        syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &filter);
    if (fd < 0)
        die("seccomp");
    return (int)fd;
}

static long read_delay_ms(void)
{
    char line[32];
    FILE *file = fopen(delay_path, "re");
    if (!file)
        return 0;
    long delay_ms = fgets(line, sizeof line, file) ? strtol(line, NULL, 10) : 0;
    fclose(file);
    return delay_ms;
}

/* Takes the notification `argument`, and lets its call continue after the delay. */
static void *delay_call(void *argument)
{
    struct seccomp_notif *call = argument;
    struct seccomp_notif_resp response = {.id = call->id,
                                          .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    free(call);
    long delay_ms = read_delay_ms();
    nanosleep(&(struct timespec){delay_ms / 1000, delay_ms % 1000 * 1000000}, NULL);
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response) < 0 && errno != ENOENT)
        die("continue a call"); /* ENOENT: the caller was killed */
    return NULL;
}

static _Noreturn void supervise(void)
{
    struct pollfd watched = {.fd = listener, .events = POLLIN};
    pid_t parent = getppid();
    /* This process has the filter too, so the listener never reports a hangup. */
    while (getppid() == parent) {
        if (poll(&watched, 1, 200) <= 0)
            continue;
        struct seccomp_notif *call = calloc(1, sizeof *call);
        pthread_t thread;
        if (!call)
            die("calloc");
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, call) < 0)
            free(call);
        else if (pthread_create(&thread, NULL, delay_call, call) || pthread_detach(thread))
            die("pthread_create");
    }
    _exit(0);
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        fputs("usage: slow_disk FILE COMMAND..\n", stderr);
        return 2;
    }
    delay_path = argv[1];
    listener = install_filter();
    pid_t child = fork();
    if (child < 0)
        die("fork");
    if (child == 0)
        supervise();
    close(listener);
    execvp(argv[2], argv + 2);
    die(argv[2]);
}
