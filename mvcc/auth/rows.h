/* Encodes users and roles as store rows (mvcc/FORMAT) and decodes them. Stateless; any thread. */
#ifndef MVCC_AUTH_ROWS_H
#define MVCC_AUTH_ROWS_H

#include "mvcc/auth/table.h"

/* The fields of a user's row. It is not a struct auth_user, so that a changed user can be encoded
 * while the table still has the old one. All fields are borrowed. */
struct auth_user_row {
    struct bytes hash; /* of the password */
    uint64_t since;    /* the auth revision of its creation or of its password */
    const struct bytes *roles;
    size_t role_count;
};

void auth_user_encode(const struct auth_user_row *user, struct buf *ret);
void auth_role_encode(const struct auth_permission *permissions, size_t count, struct buf *ret);
/* Encodes the state of a table without its users and roles. */
void auth_state_encode(const struct auth_table *table, struct buf *ret);

/* These return an entity with one reference, or NULL if the row does not decode. */
struct auth_entity *auth_user_decode(struct bytes name, struct bytes row);
struct auth_entity *auth_role_decode(struct bytes name, struct bytes row);
bool auth_state_decode(struct bytes row, struct auth_table *ret);

#endif
