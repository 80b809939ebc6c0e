/* Removes the output of a host's command from a text that contains hook_failure_format
 * (host_report.h). The output may quote a secret. Its end is not marked, so the text is cut after
 * the first exit status that has output.
 *
 * An erasure cuts notes when it is applied, so the result must not change without a feature level.
 *
 * Pure.
 */
#ifndef PROTO_HOOK_OUTPUT_H
#define PROTO_HOOK_OUTPUT_H

#include "proto/base/bytes.h"

/* Precedes the number. It is part of stored texts. */
#define HOOK_EXIT_STATUS "exit status "

/* Returns the part of text before the output. */
struct bytes hook_output_omit(struct bytes text);
/* Shortens text to that part. Returns true if it had output. */
bool hook_output_cut(char *text);
/* Replaces ret by an encoded note (author.h) whose message is shortened likewise. Returns true if
 * that had output. */
bool hook_output_cut_note(struct bytes note, struct buf *ret);

#endif
