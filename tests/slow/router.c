/* A router with narrow and long links, for kernels without netem.
 *
 *     router COUNT
 *
 * Creates the TUN devices link1 to linkCOUNT, prints "ready", and forwards IPv4 packets between
 * them. The last byte of the destination address selects the device. Each packet takes this path:
 *
 *     device -> uplink of the sender -> delay -> downlink of the receiver -> device
 *
 * Each uplink and downlink has a rate and a queue that drops at its tail. A line on standard input
 * sets the conditions of all links, and the end of the input ends the router:
 *
 *     KBIT_PER_S QUEUE_MS ROUND_TRIP_MS        a rate of 0 is unlimited
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define HOSTS_MAX 8
#define MTU 1500
#define DESTINATION_LAST_BYTE 19 /* offset in an IPv4 header */
#define READS_PER_TURN 64
#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S INT64_C(1000000000)

struct packet {
    struct packet *next;
    int64_t due_ns;
    size_t size;
    unsigned char bytes[MTU];
};

/* One direction of a host's link. Packets leave it in order. */
struct link {
    struct packet *first, *last;
    int64_t idle_ns; /* when it has sent all that it holds */
};

static struct link uplinks[HOSTS_MAX], downlinks[HOSTS_MAX];
static struct pollfd fds[HOSTS_MAX + 1]; /* the devices, then standard input */
static long host_count, rate_kbit, queue_ms, round_trip_ms;

static _Noreturn void die(const char *what)
{
    perror(what);
    exit(1);
}

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

/* Takes `packet`, which reaches `link` at `arrival_ns`. Drops it if the queue is full, that is, if
 * the packets before it need more than queue_ms. It is due `delay_ns` after it has been sent. */
static void enqueue(struct link *link, struct packet *packet, int64_t arrival_ns, int64_t delay_ns)
{
    if (!rate_kbit || link->idle_ns < arrival_ns)
        link->idle_ns = arrival_ns;
    if (link->idle_ns - arrival_ns > queue_ms * NS_PER_MS) {
        free(packet);
        return;
    }
    if (rate_kbit)
        link->idle_ns += (int64_t)packet->size * 8 * NS_PER_MS / rate_kbit;
    packet->due_ns = link->idle_ns + delay_ns;
    packet->next = NULL;
    *(link->first ? &link->last->next : &link->first) = packet;
    link->last = packet;
}

static struct packet *take_due(struct link *link, int64_t now)
{
    struct packet *packet = link->first;
    if (!packet || packet->due_ns > now)
        return NULL;
    link->first = packet->next;
    return packet;
}

static long destination_of(const struct packet *packet)
{
    return packet->bytes[DESTINATION_LAST_BYTE] - 1;
}

static bool is_routable(const struct packet *packet)
{
    return packet->size > DESTINATION_LAST_BYTE && packet->bytes[0] >> 4 == 4 &&
           destination_of(packet) >= 0 && destination_of(packet) < host_count;
}

static void receive(long host)
{
    for (int i = 0; i < READS_PER_TURN; i++) {
        struct packet *packet = malloc(sizeof *packet);
        if (!packet)
            die("malloc");
        ssize_t size = read(fds[host].fd, packet->bytes, sizeof packet->bytes);
        packet->size = size > 0 ? (size_t)size : 0;
        if (is_routable(packet))
            enqueue(&uplinks[host], packet, now_ns(), round_trip_ms * NS_PER_MS / 2);
        else
            free(packet);
        if (size <= 0)
            return;
    }
}

static void forward(int64_t now)
{
    struct packet *packet;
    for (long host = 0; host < host_count; host++)
        while ((packet = take_due(&uplinks[host], now)))
            enqueue(&downlinks[destination_of(packet)], packet, packet->due_ns, 0);
    for (long host = 0; host < host_count; host++)
        while ((packet = take_due(&downlinks[host], now))) {
            if (write(fds[host].fd, packet->bytes, packet->size) < 0 && errno != EIO)
                die("write"); /* EIO: the device is down */
            free(packet);
        }
}

static int64_t earlier(int64_t due_ns, const struct link *link)
{
    return link->first && link->first->due_ns < due_ns ? link->first->due_ns : due_ns;
}

static void wait_for_work(void)
{
    /* The wait is shorter than a second, so that it fits into tv_nsec. */
    int64_t now = now_ns(), due_ns = now + NS_PER_S - 1;
    for (long host = 0; host < host_count; host++)
        due_ns = earlier(earlier(due_ns, &uplinks[host]), &downlinks[host]);
    struct timespec timeout = {.tv_nsec = due_ns > now ? due_ns - now : 0};
    if (ppoll(fds, (nfds_t)host_count + 1, &timeout, NULL) < 0 && errno != EINTR)
        die("ppoll");
}

/* Returns false at the end of the input. */
static bool read_conditions(void)
{
    char line[100], *rest = line;
    if (!fgets(line, sizeof line, stdin))
        return false;
    rate_kbit = strtol(rest, &rest, 10);
    queue_ms = strtol(rest, &rest, 10);
    round_trip_ms = strtol(rest, &rest, 10);
    if (*rest != '\n' || rate_kbit < 0 || queue_ms < 0 || round_trip_ms < 0) {
        fprintf(stderr, "router: expected KBIT_PER_S QUEUE_MS ROUND_TRIP_MS, got: %s", line);
        exit(2);
    }
    return true;
}

static int open_device(long host)
{
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    snprintf(request.ifr_name, sizeof request.ifr_name, "link%c", (char)('1' + host));
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0)
        die("/dev/net/tun");
    return fd;
}

int main(int argc, char **argv)
{
    host_count = argc == 2 ? strtol(argv[1], NULL, 10) : 0;
    if (host_count < 1 || host_count > HOSTS_MAX) {
        fprintf(stderr, "usage: router COUNT, with 1 to %d hosts\n", HOSTS_MAX);
        return 2;
    }
    for (long host = 0; host < host_count; host++)
        fds[host] = (struct pollfd){.fd = open_device(host), .events = POLLIN};
    fds[host_count] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
    setvbuf(stdin, NULL, _IONBF, 0); /* poll does not see buffered lines */
    puts("ready");
    fflush(stdout);
    for (;;) {
        wait_for_work();
        if (fds[host_count].revents && !read_conditions())
            return 0;
        for (long host = 0; host < host_count; host++)
            if (fds[host].revents)
                receive(host);
        forward(now_ns());
    }
}
