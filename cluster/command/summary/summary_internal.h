/* A summary while it is put together. Its functions take text that is not escaped. */
#ifndef CLUSTER_COMMAND_SUMMARY_SUMMARY_INTERNAL_H
#define CLUSTER_COMMAND_SUMMARY_SUMMARY_INTERNAL_H

#include "cluster/command/summary/summary.h"

struct summary {
    const struct status_report *status;
    const struct status_member *members; /* see member_table_read; NULL: unknown */
    struct buf server_option;            /* directs a suggested command to the same server */
    struct buf facts;
    struct summary_problem *problems;     /* errors first */
    struct summary_problem *last_problem; /* the one that a remedy continues */
    size_t problem_count;
};

/* Returns a copy of text that lives as long as the status. */
const char *summary_string(const struct summary *summary, struct bytes text);

void summary_add_fact(struct summary *summary, const char *label, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void summary_add_problem(struct summary *summary, enum severity level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Continues the last problem with advice, and a line "concordfs WORDS OPERAND". operand is quoted
 * for a shell, and may be NULL. */
void summary_add_remedy(struct summary *summary, const char *advice, const char *words,
                        const char *operand);
/* The same for a command that the text of the problem already names. The web page offers it for
 * copying. */
void summary_repeat_remedy(struct summary *summary, const char *advice, const char *words);

void summary_find_facts(struct summary *summary); /* adds the lines such as "Revision" (facts.c) */
void summary_find_problems(struct summary *summary); /* adds the errors and warnings (problems.c) */
/* Adds the facts and problems of hosts and rollouts. It needs a quorum. hosts.c */
void summary_read_hosts(struct summary *summary, struct client *client);

#endif
