/* The options of a member, as one table. The command line, -o of a mount, DATA/options and the
 * fields of struct start_options and struct start are all generated from it.
 *
 * A new option needs a row here, and a function that validates its text and sets its field of
 * struct start: in client_ports.c or credentials.c, whichever has its subject.
 *
 * A row is STORED if later starts remember it, and otherwise UNSTORED. Its columns are:
 *   field       in both structs
 *   name        on the command line, and in DATA/options
 *   mount_name  for -o; "": it has none
 *   kind        TEXT, FLAG, or YES_NO, which is "yes" without a value
 *   users       MEMBER: only members; CLIENT: also client mounts and sync clients; ETCD: also those
 *               of them that have --endpoints
 *   line        its position in DATA/options. A new option gets the highest: the order of a release
 *               must stay, or an upgrade would rewrite the file, which fails on a full disk
 *   type        in struct start, where "" and 0 mean the default: char[], uint64_t or bool
 *   the rest    value, help and further fields of struct option_row (cluster/command/options.h)
 *
 * The value "none" removes a stored file name, URL or list of addresses.
 */
#ifndef CLUSTER_START_OPTION_TABLE_H
#define CLUSTER_START_OPTION_TABLE_H

#include "cluster/membership/membership.h"
#include "proto/base/limits.h"

#define START_ADDRESSES_MAX 8 /* in one list */
#define START_LIST_SIZE (START_ADDRESSES_MAX * MEMBER_ADDRESS_SIZE)

enum start_users { START_FOR_MEMBER, START_FOR_CLIENT, START_FOR_ETCD };

#define START_CLUSTER_OPTIONS(STORED, UNSTORED)                                                    \
    UNSTORED(name, "name", "name", TEXT, CLIENT, 0, void, "NAME",                                  \
             "name of the member; default: the host name")                                         \
    STORED(listen, "listen", "listen", TEXT, MEMBER, 0, char[MEMBER_ADDRESS_SIZE], "H:P",          \
           "accept connections from other members on this address")                                \
    STORED(advertise, "advertise", "advertise", TEXT, MEMBER, 1, char[MEMBER_ADDRESS_SIZE], "H:P", \
           "address that the other members connect to; default: --listen")                         \
    UNSTORED(cluster, "cluster", "", TEXT, MEMBER, 0, void, "LIST",                                \
             "create a cluster of these members: NAME=H:P,...")                                    \
    UNSTORED(                                                                                      \
        join, "join", "join", TEXT, CLIENT, 0, void, "FILE",                                       \
        "join a cluster with an invitation (concordfs member invite); -: read it from standard "   \
        "input; H:P: ask the member at this address, after \"concordfs member add\"")              \
    STORED(learner, "learner", "learner", FLAG, MEMBER, 22, bool, NULL,                            \
           "with --join: stay a learner, which does not vote")

#define START_CLIENT_OPTIONS(STORED, UNSTORED)                                                     \
    STORED(listen_client, "listen-client", "listen_client", TEXT, MEMBER, 2,                       \
           char[START_LIST_SIZE], "H:P,...",                                                       \
           "serve clients of etcd on these addresses; \"none\" turns it off")                      \
    STORED(open_clients, "open-clients", "open_clients", YES_NO, MEMBER, 3, enum open_clients,     \
           "no",                                                                                   \
           "let everybody who reaches that port read and change all files; otherwise it needs "    \
           "\"concordfs auth enable\" or --client-ca",                                             \
           .since = 20)                                                                            \
    STORED(advertise_client, "advertise-client", "advertise_client", TEXT, MEMBER, 4,              \
           char[MEMBER_ADDRESS_SIZE], "URL", "address that the member list gives clients")

#define START_HOST_OPTIONS(STORED, UNSTORED)                                                       \
    STORED(listen_hosts, "listen-hosts", "listen_hosts", TEXT, MEMBER, 6, char[START_LIST_SIZE],   \
           "H:P,...",                                                                              \
           "serve client mounts and sync clients on this address; \"none\" turns it off")          \
    STORED(advertise_hosts, "advertise-hosts", "advertise_hosts", TEXT, MEMBER, 7,                 \
           char[START_LIST_SIZE], "H:P,...",                                                       \
           "addresses of this member to put into host invitations")

#define START_OTHER_OPTIONS(STORED, UNSTORED)                                                      \
    STORED(listen_metrics, "listen-metrics", "listen_metrics", TEXT, MEMBER, 5,                    \
           char[START_LIST_SIZE], "H:P,...", "serve only health and metrics there, without TLS")   \
    STORED(progress_ms, "watch-progress", "watch_progress", TEXT, MEMBER, 8, uint64_t, "TIME",     \
           "interval of progress notifications; default: 10m")                                     \
    STORED(certificate, "cert", "cert", TEXT, ETCD, 9, char[PATH_SIZE_MAX], "FILE",                \
           "encrypt the connections of clients with this certificate")                             \
    STORED(key, "key", "key", TEXT, ETCD, 10, char[PATH_SIZE_MAX], "FILE", "the key of --cert")    \
    STORED(client_authority, "client-ca", "client_ca", TEXT, MEMBER, 11, char[PATH_SIZE_MAX],      \
           "FILE", "accept only clients with a certificate of this authority")                     \
    STORED(peer_certificate, "peer-cert", "peer_cert", TEXT, MEMBER, 12, char[PATH_SIZE_MAX],      \
           "FILE", "present this certificate to other members")                                    \
    STORED(peer_key, "peer-key", "peer_key", TEXT, MEMBER, 13, char[PATH_SIZE_MAX], "FILE",        \
           "the key of --peer-cert")                                                               \
    STORED(peer_authority, "peer-ca", "peer_ca", TEXT, MEMBER, 14, char[PATH_SIZE_MAX], "FILE",    \
           "accept only members with a certificate of this authority")                             \
    STORED(token, "auth-token", "", TEXT, MEMBER, 18, char[PATH_SIZE_MAX], "KIND",                 \
           "type of the authentication tokens: simple, or jwt,...")                                \
    STORED(token_ttl_s, "auth-token-ttl", "", TEXT, MEMBER, 20, uint64_t, "S",                     \
           "seconds until an unused simple token expires; default: 300")                           \
    STORED(password_cost, "bcrypt-cost", "", TEXT, MEMBER, 19, uint64_t, "N",                      \
           "bcrypt cost of password hashes, 4 to 31; default: 10")

/* --help lists the same groups in an order of its own. */
#define START_OPTIONS(STORED, UNSTORED)                                                            \
    START_CLUSTER_OPTIONS(STORED, UNSTORED)                                                        \
    START_CLIENT_OPTIONS(STORED, UNSTORED)                                                         \
    START_HOST_OPTIONS(STORED, UNSTORED)                                                           \
    START_OTHER_OPTIONS(STORED, UNSTORED)

#define START_SKIP(...)
#define START_GIVEN_TEXT const char *
#define START_GIVEN_YES_NO const char *
#define START_GIVEN_FLAG bool
#define START_GIVEN(field, name, mount_name, kind, ...) START_GIVEN_##kind field;

/* The options as they were typed. NULL: not given. */
struct start_options {
    START_OPTIONS(START_GIVEN, START_GIVEN)
    const char *peers[RAFT_MEMBERS_MAX]; /* each --peer: NAME=HOST:PORT,... */
    size_t peer_count;
    const char *(*guess_listen)(const char *member, struct err *err); /* may return NULL */
};

#endif
