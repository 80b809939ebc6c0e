/* The certificates, credentials and invitations that a daemon depends on, for its status and its
 * metrics. An item is due when its end is near enough for a warning; cluster/platform/validity.h
 * decides when that is.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_EXPIRY_LIST_H
#define CLUSTER_FLEET_EXPIRY_LIST_H

#include "cluster/fleet/records.h"
#include "cluster/net/tls_check.h"
#include "proto/status_report.h"

#define EXPIRY_LIST_MAX 64

enum expiry_kind { EXPIRY_CERTIFICATE, EXPIRY_INVITATION, EXPIRY_CREDENTIAL };

struct expiry_item {
    enum expiry_kind kind;
    char name[FLEET_NAME_SIZE]; /* an option, a group or a credential; it needs no escaping */
    uint64_t id;                /* not of a certificate */
    bool is_read_only;          /* of a credential */
    const char *path;           /* of a certificate; borrowed */
    struct validity validity;
};

/* Keeps the items that are due first, in that order. The caller sets now_s, and zeroes the rest. */
struct expiry_list {
    int64_t now_s;
    size_t count;
    struct expiry_item items[EXPIRY_LIST_MAX];
};

void expiry_list_add(struct expiry_list *list, const struct expiry_item *item);
/* Adds the files that were given, under the names of their options. */
void expiry_list_add_tls(struct expiry_list *list, struct tls_validity files,
                         const char *certificate_option, const char *authority_option);

/* Writes a line for each item that is due, with what to do. */
void expiry_list_write_status(const struct expiry_list *list, const struct status_writer *to);
/* Appends one metric, with a sample for each item. */
void expiry_list_write_metric(const struct expiry_list *list, struct buf *ret);

#endif
