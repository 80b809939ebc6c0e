/* Encodes users and roles as store rows (mvcc/FORMAT) and decodes them. Stateless; any thread. */
#ifndef MVCC_AUTH_ROWS_H
#define MVCC_AUTH_ROWS_H

#include "mvcc/auth/table.h"

/* What a row is made of: what is to be changed may differ from what stands in a table. Borrowed. */
struct auth_user_row {
    struct bytes hash;
    uint64_t since;
    const struct bytes *roles;
    size_t role_count;
};

void auth_user_encode(const struct auth_user_row *user, struct buf *ret);
void auth_role_encode(const struct auth_permission *permissions, size_t count, struct buf *ret);
/* The state of a table but for its users and roles. */
void auth_state_encode(const struct auth_table *table, struct buf *ret);

/* One reference. NULL: the row does not decode. */
struct auth_entity *auth_user_decode(struct bytes name, struct bytes row);
struct auth_entity *auth_role_decode(struct bytes name, struct bytes row);
bool auth_state_decode(struct bytes row, struct auth_table *ret);

#endif
