/* Connects by TCP to one of the addresses of a name.
 *
 * The addresses are tried in order. Each gets an equal part of the time, at most
 * NET_CONNECT_TURNS_MS, before the next one is tried too. Earlier attempts go on, and the first
 * that succeeds wins. A shorter pause would let a near balancer without a backend beat a distant
 * server.
 */
#ifndef CLUSTER_DIAL_H
#define CLUSTER_DIAL_H

#include <netdb.h>
#include <stdint.h>

/* Returns a non-blocking socket, or a negative errno. next is the list from getaddrinfo(3). */
int dial_any(const struct addrinfo *next, int64_t until_ms);

#endif
