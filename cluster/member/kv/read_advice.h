/* Names reads=lease in the status and in the log when the reads of a strict mount are slow because
 * of distance.
 *
 * Many rounds in a row must be slow, so an election or a stalled process does not count. The link
 * must also be long without its queues, so a slow disk or a saturated link does not count either.
 * The status keeps the notice until a round is fast, or for NOTICE_NS after the last read. The log
 * gets one line in the life of the process.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_READ_ADVICE_H
#define CLUSTER_READ_ADVICE_H

#include "cluster/member/part/common.h"

#define READ_ADVICE_FAR_NS (10 * NS_PER_MS)
#define READ_ADVICE_ROUNDS 20

/* Zeroed memory has seen no round. */
struct read_advice {
    unsigned slow_rounds; /* in a row, up to READ_ADVICE_ROUNDS */
    bool is_logged;
};

/* Notes a ReadIndex of a strict mount, which has taken round_ns. */
void read_advice_on_round(struct read_advice *advice, struct common *common, int64_t round_ns);

#endif
