/* Which revisions are one job.
 *
 * A job is one publish, undo or restore, or the saves of one user, host and session (author.h)
 * without a pause above JOB_PAUSE_NS. A revision without a session is its own job: that of an API
 * request, or of a host with release 0.4 or earlier. The revisions of two jobs may interleave.
 *
 * Pure.
 */
#ifndef PROTO_JOB_H
#define PROTO_JOB_H

#include "proto/author.h"
#include "proto/base/limits.h"

#define JOB_PAUSE_NS (15 * (kv_time)NS_PER_S)

/* Returns true if a revision with the note later, made pause_ns after one with the note earlier,
 * continues its job. A revision without a note has a zeroed one. */
bool job_continues(const struct note *earlier, const struct note *later, kv_time pause_ns);

/* Returns true if the same person made both on the same host, also if one was under sudo. */
bool job_has_same_user(const struct note *left, const struct note *right);
/* Returns true if they also have the same session, and it is known. */
bool job_has_same_session(const struct note *left, const struct note *right);

#endif
