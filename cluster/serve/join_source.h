/* Interprets the argument of --join: a member's address, or the location of an invitation.
 *
 * An invitation is a secret, so it is read from a file or from standard input. On the command line
 * it would be visible to every user of the host.
 */
#ifndef CLUSTER_JOIN_SOURCE_H
#define CLUSTER_JOIN_SOURCE_H

#include "cluster/start/start.h"

/* Puts the invitation into options->join, if it names one, and chooses options->listen_default: the
 * address of this host from which it reaches the members, with their port if that is free. Both
 * live until the next call. INVALID: it is neither; the text says why. */
enum err_code join_source_read(struct start_options *options, struct err *err) MUST_USE;

#endif
