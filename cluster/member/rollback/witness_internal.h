/* Declarations shared by witness.c, witness_gate.c and witness_texts.c. */
#ifndef CLUSTER_WITNESS_INTERNAL_H
#define CLUSTER_WITNESS_INTERNAL_H

#include "cluster/member/rollback/witness.h"

/* witness.c */
/* Returns what is known of a peer; NULL: nothing. */
struct witness_peer *witness_find(struct witness *witness, raft_id id);
/* Asks a peer to send number back. */
void witness_ask(struct witness *witness, raft_id to, uint64_t number);

/* witness_gate.c */
/* Notes that a new connection waits. */
void gate_connected(struct witness *witness);
/* Goes on with the round, and returns true if the disk is confirmed. */
bool gate_is_passed(struct witness *witness, int64_t now);

/* witness_texts.c */
/* Says why this member has retired, and what to do. Returns RETIRED. */
enum err_code witness_explain(const struct witness *witness, struct err *err);
/* Shows the members that have retired as older, and what to do; ends that if there are none. */
void witness_show_older(struct witness *witness);

#endif
