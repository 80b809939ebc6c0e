/* The feeder for a plain etcd, 3.4 or later: it reads the prefix at one revision, and then watches
 * it. Times are those of arrival. With a login or a client certificate the source is guarded.
 *
 * If etcd has another cluster id, or has lost revisions of the copy, the copy stays and the mirror
 * has a problem. To accept etcd's state, call mirror_adopt and then the feeder's reconnect.
 *
 * It keeps one file in the data folder, "etcd-rollback", and stores none of its options.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MIRROR_ETCD_FEEDER_H
#define CLUSTER_MIRROR_ETCD_FEEDER_H

#include "cluster/mirror/feeder.h"

/* Texts are borrowed until the feeder is closed. Paths must be absolute. */
struct etcd_feeder_options {
    /* Separated by commas: "https://HOST:PORT", "http://HOST:PORT", or "HOST:PORT", which is
     * encrypted if authority or certificate is set. */
    const char *endpoints;
    const char *prefix;
    const char *authority, *certificate, *key; /* --cacert, --cert, --key; may be NULL */
    /* --user NAME; NULL: no login. "NAME:PASSWORD" is refused, because ps would show it. */
    const char *user;
    /* --password-file, whose first line is read for each login. NULL: the password is that of the
     * environment variable CONCORDFS_PASSWORD. */
    const char *password_file;
};

/* Begins to connect; context is copied. Errors: INVALID (an option), IO (a file cannot be read). */
enum err_code etcd_feeder_open(struct feeder **ret, const struct feeder_context *context,
                               const struct etcd_feeder_options *options, struct err *err) MUST_USE;

#endif
