/* Planted bugs: one or two lines each, in the code they break, switched on at run time in the debug
 * build. They show that the simulator's checkers can see (make sim-mutants). One at a time, and never
 * in a program that people run: without --enable-debug a point is the constant 0, and nothing of it
 * is compiled, nor counted as code that tests must reach.
 *
 *     if (raft_log_matches(&raft->log, mark) && !MUTANT(SNAPSHOT_OVER_NEWER)) {
 *
 * A point reads as what is right, with the bug beside it. Each bug costs safety, except those named
 * SLOW_*; its sentence says what a member then does. Nobody but the points looks at the switch, the
 * checkers least of all.
 *
 * Threads: the switch is set before any other thread or child process begins.
 */
#ifndef PROTO_BASE_MUTANT_H
#define PROTO_BASE_MUTANT_H

#ifdef HAVE_CONFIG_H
#include "config.h"
#endif

#include <stdbool.h>
#include <stddef.h>

/* name, what it does wrong */
#define MUTANTS(X)                                                                                 \
    /* elections */                                                                                \
    X(VOTE_BEFORE_FLUSH, "a vote leaves before it is flushed")                                     \
    X(VOTE_NOT_REMEMBERED, "a vote that was given is forgotten at once")                           \
    X(VOTE_LOST_AT_START, "the vote in the log is not read at a start")                            \
    X(VOTE_FOR_SHORTER_LOG, "a candidate whose log is shorter gets a vote")                        \
    X(VOTE_BY_HALF, "half of an even number of voters elects")                                     \
    X(VOTE_BY_ONE_MAJORITY, "of a joint configuration one majority elects")                        \
    /* replication */                                                                              \
    X(ACK_BEFORE_FLUSH, "an append is acknowledged before it is flushed")                          \
    X(LEADER_COUNTS_EARLY, "a leader counts itself before its own flush")                          \
    X(OLD_TERM_BY_COUNT, "an entry of an earlier term is committed by count")                      \
    X(COMMIT_BY_HALF, "half of an even number of voters commits")                                  \
    X(COMMIT_BY_ONE_MAJORITY, "of a joint configuration one majority commits")                     \
    X(COMMIT_BEYOND_MATCH, "a heartbeat tells to commit what a follower is not known to have")     \
    X(PREVIOUS_NOT_COMPARED, "an append is taken though the entry before it differs")              \
    X(CONFLICT_KEPT, "an entry that conflicts with the leader's stays")                            \
    X(APPEND_CUTS_TAIL, "an append that says nothing new cuts off what follows it")                \
    X(STALE_LEADER_OBEYED, "an append of an earlier term is taken")                                \
    X(STALE_APPEND_ANSWER, "entries count as written that were replaced since")                    \
    X(APPLY_BEFORE_FLUSH, "an entry is applied that is not durable in the own log")                \
    /* configuration changes */                                                                    \
    X(CHANGE_WHILE_PENDING, "a second change is accepted while one is pending")                    \
    X(CHANGE_COUNTS_EARLY, "a leader counts by a change that is not committed")                    \
    X(CHANGE_COMES_LATE, "a late copy of a change counts on members that it was not decided on")   \
    X(LEVEL_RAISED_EARLY, "the level is raised though some members do not know it")                \
    X(EMPTIED_IS_MET, "another data folder of a known member is taken for that one")               \
    X(FORMING_NOT_AWAITED, "a first member votes before it has met the others")                    \
    /* joining */                                                                                  \
    X(JOINER_DRAWS_AGAIN, "a joiner draws another id at each start")                               \
    X(JOINING_FORGOTTEN_EARLY, "what a joiner drew goes before its identity stands")               \
    X(IDENTITY_BEFORE_LOG, "a joiner's identity stands before its log and store do")               \
    /* rollbacks, clones, recoveries */                                                            \
    X(NO_WITNESS, "no member looks for older disks, as in the first release")                      \
    X(START_NOT_COMPARED, "a start that the disk does not know is accepted")                       \
    X(POSITION_NOT_COMPARED, "every position of a known start is accepted")                        \
    X(POSITION_TOLD_EARLY, "a log position is told before it is flushed")                          \
    X(SIGHTINGS_NOT_READ, "what was seen of the others is forgotten at a start")                   \
    X(LINEAGE_NOT_READ, "the earlier starts are forgotten at a start")                             \
    X(RETIREMENT_NOT_KEPT, "a folder that was found older starts again")                           \
    X(CONFIRMED_BY_ONE, "the first peer that confirms the disk is enough")                         \
    X(CLONE_ACCEPTED, "a second process of a member takes the place of the first")                 \
    X(RECOVERY_DROPS_TAIL, "recover drops entries that are not known as committed")                \
    X(RECOVERY_WITHOUT_GAP, "a recovered cluster uses the next revision")                          \
    X(COPY_SAVES_IGNORED, "a recovered member stops although it has saves")                        \
    X(FORMER_NOT_TOLD, "old members are not told of a recovery")                                   \
    /* reads */                                                                                    \
    X(READ_BEFORE_OWN_COMMIT, "a leader answers reads before it commits in its term")              \
    X(READ_WITHOUT_QUORUM, "a leader answers reads without asking whether it leads")               \
    X(READ_BEFORE_APPLIED, "a read does not wait until its index is applied")                      \
    X(READ_SHORT_FOR_LEARNER, "a leader and an asking learner count as a majority")                \
    X(READ_SHORT_AMONG_MANY, "a leader and an asking voter count as a majority of five")           \
    /* serving after a start */                                                                    \
    X(START_SERVES_AT_ONCE, "a member serves its local state while it replays its log")            \
    X(START_WATCHES_AT_ONCE, "a watch is created while the log is replayed")                       \
    X(START_FORGETS_APPLIED, "after a kill, the replay ends at the flushed commit index")          \
    /* read leases */                                                                              \
    X(READ_LEASE_FROM_RESPONSE, "a lease counts from the arrival of the response")                 \
    X(READ_LEASE_IGNORES_SUSPEND, "a lease does not expire while its host is suspended")           \
    X(READ_LEASE_WITHOUT_MARK, "a member that is not marked gets a lease")                         \
    X(READ_LEASE_WITHOUT_MARGIN, "a holder is required without a margin for clock drift")          \
    X(READ_LEASE_BEFORE_GRANT, "a holder reads before it has applied the index of the grant")      \
    X(READ_LEASE_IGNORES_LOG, "a holder reads before it has applied its whole log")                \
    X(READ_LEASE_NOT_REQUIRED, "an entry is committed without a holder")                           \
    X(READ_LEASE_NEVER_REFUSED, "a holder that acknowledges nothing renews its lease")             \
    X(READ_LEASE_DESPITE_REFUSAL, "a refusal counts as a grant")                                   \
    X(READ_LEASE_FORGOTTEN, "a new leader does not wait for marked members")                       \
    X(READ_LEASE_OUTLIVES_MARK, "a member keeps its lease when its mark is removed")               \
    /* slow links and disks; these cost progress */                                                \
    X(SLOW_LINK_FLOODED, "the data in flight has no limit")                                        \
    X(SLOW_HEARTBEAT_WAITS, "heartbeats and votes wait behind bulk data")                          \
    X(SLOW_BYTES_IGNORED, "only a whole message is a sign of life")                                \
    X(SLOW_LOOP_FLUSHES, "the loop of any member flushes by itself")                               \
    X(SLOW_LEADER_STAYS, "a leader whose flush hangs keeps the leadership")                        \
    X(SLOW_PROBES_REPEATED, "each heartbeat repeats the entries of a probe")                       \
    X(SLOW_TIMEOUT_FIXED, "an election gets no more time where it is slow")                        \
    X(SLOW_TIMEOUT_STAYS, "a long election timeout stays when a leader is known")                  \
    X(SLOW_PROGRESS_IGNORED, "a request times out although it makes progress")                     \
    X(SLOW_PROPOSAL_REPEATED, "a proposal is repeated while it is on its way")                     \
    X(SLOW_BULK_UNLIMITED, "large proposals fill the log ahead of small ones")                     \
    /* log and recovery */                                                                         \
    X(LOG_NOT_SYNCED, "writes to the log are not synced")                                          \
    X(FLUSH_TOLD_EARLY, "a flush is said to have ended when it begins")                            \
    X(REFUSED_FLUSH_SKIPPED, "a write that was refused room is not made again")                    \
    X(REFUSED_FLUSH_TOLD, "a flush that was refused room is said to have ended")                   \
    X(TORN_RECORD_TAKEN, "a record's checksum is not looked at")                                   \
    X(TAIL_NOT_CUT, "recovery keeps entries that a later record replaced")                         \
    X(DAMAGE_CUT_OFF, "damage below a durable flush is cut off as if it were a tear")              \
    X(NEEDED_RECORD_SKIPPED, "a damaged record is skipped though no later one replaces it")        \
    X(COMMIT_GUESSED_AT_START, "everything in the log counts as committed at a start")             \
    X(MARK_BEFORE_DURABLE, "the log is given up for state that is not durable")                    \
    X(CHECKPOINT_NOT_FLUSHED, "a later checkpoint counts as durable and nothing was flushed")      \
    X(RELEASE_BEYOND_MARK, "log segments go that the last mark does not cover")                    \
    X(RELEASE_BEFORE_MARK, "log segments go before the mark that covers them is durable")          \
    /* snapshots */                                                                                \
    X(SNAPSHOT_OVER_NEWER, "a snapshot replaces state that is newer")                              \
    X(SNAPSHOT_NOT_DURABLE, "an arrived snapshot counts before it is durable")                     \
    X(REOPEN_LOSES_ROWS, "what a store opened again lacks is not applied again")                   \
    X(REFUSED_BATCH_LOST, "a batch that a full disk refused is not done again")                    \
    X(SNAPSHOT_NOT_WHOLE, "a snapshot's mark names more than its state holds")                     \
    X(INSTALL_KEEPS_MEMBERS, "the members of the old store stay after an install")                 \
    X(INSTALL_SKIPS_EVENTS, "watches are not told what a snapshot brought")                        \
    /* applying */                                                                                 \
    X(INDEX_APART, "the applied index is written in a batch of its own")                           \
    X(ANSWERS_NOT_KEPT, "a session's answers are not written with the batch")                      \
    X(REPEAT_APPLIED, "a repeated proposal is applied again")                                      \
    X(UNKNOWN_TOLD_AS_UNDONE, "an open proposal that timed out is told as not done")               \
    X(COMPARE_IS_STALE, "compares look at the state before the batch")                             \
    X(APPLY_SEES_WAITER, "applying depends on who waits for the answer")                           \
    X(REVISION_PER_OPERATION, "a txn takes a revision for each of its operations")                 \
    X(DELETE_MISSES_LAST, "a delete of a range leaves the last key")                               \
    X(NEWEST_IS_FUTURE, "a read at the newest revision is refused as one of the future")           \
    X(OLD_READ_SEES_NEXT, "a read of the past sees the revision after it")                         \
    /* history */                                                                                  \
    X(SCRUB_KEEPS_SPARES, "a scrub leaves recycled log segments as they are")                      \
    X(SCRUB_BEFORE_WALK, "a scrub rewrites the store before compaction has deleted the rows")      \
    X(SCRUB_OF_SENDER, "a received store's finished scrub counts for the receiver's log")          \
    X(RESTORE_KEEPS_NEWER, "a restore keeps the keys that its source does not have")               \
    /* the quota */                                                                                \
    X(QUOTA_IGNORES_BASE, "the files from before the rise of the level do not count")              \
    X(QUOTA_SHORTENS_EARLY, "history is deleted as soon as the total exceeds the quota")           \
    /* disk space */                                                                               \
    X(SPACE_DELETES_FOR_ONE, "history is deleted for one disk although a majority has space")      \
    X(SPACE_DELETES_IN_VAIN, "history is deleted although that cannot end the alarm")              \
    X(SPACE_LEADER_STAYS, "a leader that is short of space hands over only when it is low")        \
    X(SPACE_BACKUP_STAYS, "a disk that is short of space does not end a stalled backup")           \
    X(SPACE_ALARM_STAYS, "a leader does not clear the alarm of an earlier one")                    \
    /* damaged stores */                                                                           \
    X(DAMAGE_TRUSTS_PEER, "a value from a peer is stored without comparing its checksum")          \
    X(DAMAGE_FORGOTTEN, "a start forgets the damage that was found")                               \
    X(DAMAGE_SKIPS_VALUES, "a check does not read the values")                                     \
    X(DAMAGE_CHECK_RESUMED, "verify continues a check that began before it")                       \
    X(DAMAGE_NO_CATCH_UP, "a fetched store replaces a newer one as it is")                         \
    X(DAMAGE_CATCH_UP_NOT_DURABLE, "the entries replayed into a fetched store are not flushed")    \
    X(DAMAGE_DROPS_BATCH, "the batch that met damage counts as applied after a repair")            \
    X(DAMAGE_READ_SUCCEEDS, "a read that has waited for a repair in vain returns no error")        \
    /* compaction, leases, watches */                                                              \
    X(COMPACTION_GOES_BEYOND, "compaction looks at one revision too many")                         \
    X(ERASURE_SKIPS_WALK, "an erasure does not wait for the compaction")                           \
    X(ERASURE_TAKES_CURRENT, "an erasure takes a version that is not superseded")                  \
    X(COMPACTION_DROPS_TOMBSTONE, "the tombstones of the floor itself go")                         \
    X(LEASE_LEAVES_KEYS, "a lease ends and its keys stay")                                         \
    X(LEASE_ENDS_RENEWED, "a renewal does not move the end of a lease")                            \
    X(LEASE_ENDS_UNSEEN, "a leader ends a lease whose renewal it did not see")                     \
    X(WATCH_SKIPS_AT_PAUSE, "a watch that is left behind skips a revision")                        \
    X(WATCH_TELLS_TWICE, "a watch is told all that was read, also what it heard before")           \
    X(WATCH_FLOOR_TOO_HIGH, "a watch that ends as compacted is told to go on above the floor")     \
    X(WATCH_PREVIOUS_MISSING, "an event lacks the version before it, which is there")              \
    X(WATCH_PREVIOUS_OLDER, "an event has the version before the previous one")

/* These are for tests/sim/mirror. */
#define MIRROR_MUTANTS(X)                                                                          \
    X(FEED_HAS_SIBLINGS, "the feed of /a/ has the keys of /a2/")                                   \
    X(FEED_TELLS_OUTER_NAMES, "the feed has renames from outside its prefix")                      \
    X(FEED_SKIPS_COMPACTED, "a feed continues at the floor instead of sending a seed")             \
    X(FEED_PROGRESS_EARLY, "a feed reports progress beyond a change that it has not sent")         \
    X(FEED_IGNORES_HISTORY, "a host continues although the cluster was rolled back")               \
    X(MIRROR_SPLITS_REVISION, "a mirror publishes a long revision in parts")                       \
    X(MIRROR_SWITCHES_EARLY, "a mirror erases its copy before the new one is durable")             \
    X(MIRROR_REPORTS_EARLY, "a mirror reports a revision before its checkpoint")                   \
    X(MIRROR_TAKES_ANY_CLUSTER, "a mirror accepts another cluster without adoption")              \
    X(MIRROR_SHOWS_JUMP, "a mirror lets readers see the revisions that it has jumped over")        \
    X(MIRROR_IGNORES_HOLD, "a mirror changes while it is held")                                    \
    X(GATE_LETS_CANDIDATE_MOVE, "a candidate changes during its check")                            \
    X(GATE_REPLAYS_HISTORY, "a host shows the revisions between two accepted ones")                \
    X(GATE_HURRIES_BARRIER, "a strict read does not wait for a check")

/* These are for the simulation of rollouts. */
#define ROLLOUT_MUTANTS(X)                                                                         \
    X(ROLLOUT_MISSES_DELETES, "a deletion in a folder with a policy starts no rollout")            \
    X(ROLLOUT_IGNORES_MARK, "a feed has the changes that wait for a rollout")                      \
    X(ROLLOUT_ADMITS_ALL, "every feed has the target")                                             \
    X(ROLLOUT_SHOWS_STEPS_BETWEEN, "a feed that was held has each revision that it has missed")    \
    X(RETURN_OUTLASTS_JUMP, "the jump after a return lacks the changes that were taken back")      \
    X(ROLLOUT_UNDOES_EDITS, "a failed rollout restores its folder although that has changed")      \
    X(ROLLOUT_AWAITS_ABSENT, "a rollout waits for an absent host without a limit")                 \
    X(ROLLOUT_SKIPS_BAKE, "a step does not bake")                                                  \
    X(ROLLOUT_STEP_TOO_WIDE, "a step admits one host too many")                                    \
    X(ROLLOUT_COUNTS_ANY_MOUNT, "a mount that does not show the change approves a step")           \
    X(ROLLOUT_IGNORES_LIMIT, "a step admits its hosts together despite a limit")                   \
    X(ROLLOUT_RELEASES_ALL, "a way back releases its hosts together")                              \
    X(ROLLOUT_PROMOTES_ALL, "a promotion admits its hosts together despite a limit")               \
    X(ROLLOUT_IGNORES_PAUSE, "a paused rollout admits further hosts")                              \
    X(GATE_SHOWS_REJECTED, "a host shows a state that its check has rejected")                     \
    X(ROLLOUT_NEEDS_NO_SUCCESS, "a step passes without a host that has succeeded")

/* These are for the simulation of services under a policy. */
#define SERVICE_MUTANTS(X)                                                                         \
    /* returns */                                                                                  \
    X(RETURN_NOT_SENT, "hosts keep the files of an attempt that has ended unconfirmed")            \
    X(RETURN_NEEDS_MEMBER, "a host that a change has cut off does not return by itself")           \
    X(MOUNT_STARTS_ON_TRIAL, "a mount starts with unconfirmed files although a member answers")    \
    /* fair tests */                                                                               \
    X(ROLLOUT_TRIES_BROKEN, "a host that fails on the confirmed files is tried like any other")    \
    X(ROLLOUT_COUNTS_UNAFFECTED, "a host whose output is unchanged approves a step")               \
    X(ROLLOUT_IGNORES_VANISHED, "a change that affects only vanished hosts is confirmed")          \
    X(ROLLOUT_COUNTS_RETURN, "a return is taken for an effect of the next attempt")                \
    X(ROLLOUT_SKIPS_ROUND_TRIP, "a host succeeds without an answer after the bake")                \
    X(ROLLOUT_BLAMES_STOPPED, "a host that has stopped cleanly fails the rollout")                 \
    X(ROLLOUT_BLAMES_OUTAGE, "hosts are blamed for an outage of members")                          \
    X(PROBE_HAS_NO_GRACE, "the first failure of a probe counts")                                   \
    X(ROLLOUT_EXCUSES_VICTIMS, "hosts that begin to fail without the change never count")          \
    X(ROLLOUT_BLAMES_SILENT, "one silent host fails the last step")                                \
    X(ROLLOUT_IGNORES_SILENT, "silent hosts do not prolong the last bake")                         \
    X(ROLLOUT_IGNORES_SHUTDOWNS, "a change may shut down one host after another")                  \
    /* repeats */                                                                                  \
    X(ROLLOUT_FORGETS_LOST, "a repeated change goes to new hosts although others are lost")        \
    X(ROLLOUT_REPEATS_AT_ONCE, "files that have failed twice are tried again without a delay")     \
    X(ROLLOUT_FORGETS_HEALTH, "in a repeat, the victims count as failing before")                  \
    X(ROLLOUT_LOSES_STOPPED, "each host that stops cleanly is lost")                               \
    X(ROLLOUT_COUNTS_OLD_LOSSES, "losses before a confirmation block other changes")               \
    X(ROLLOUT_FORGETS_OLD_LOSSES, "a confirmation forgets all losses")                             \
    /* undos and withdrawals */                                                                    \
    X(ROLLOUT_UNDOES_OTHER_JOBS, "a failure undoes the changes of several jobs")                   \
    X(ROLLOUT_UNDOES_RUNNING_JOB, "an undo does not wait for the job to end")                      \
    X(ROLLOUT_IGNORES_WITHDRAWAL, "an attempt continues after its change was taken back")          \
    X(ROLLOUT_IGNORES_UNDO, "an undo to an unconfirmed version is no withdrawal")                  \
    X(ROLLOUT_WITHDRAWS_LATE, "a partial withdrawal ends the last step")                           \
    X(ROLLOUT_RESTARTS_ALWAYS, "a restart stops a rollout behind which only a swap file waits")    \
    X(ROLLOUT_UNDOES_MITIGATION, "a change that only failing hosts have tried is undone")          \
    /* commands of hosts */                                                                        \
    X(GATE_CHECKS_APPLIED_FILES, "a check can reject the files that were last applied")            \
    X(GATE_NEVER_REPEATS, "a failed check is not repeated")                                        \
    X(PROBE_NEVER_REPEATS, "a probe is not repeated")                                              \
    /* reports, and the engine of sync */                                                          \
    X(REPORT_SKIPS_RECONNECT, "a host does not connect again after a reload")                      \
    X(REPORT_SKIPS_GATE, "the gate does not learn the result of the hook")                         \
    X(REPORT_HIDES_PROBLEM, "the problem of the engine is not reported")                           \
    X(ENGINE_INSTALLS_UNSAVED, "the engine installs a state that is not durable")                  \
    X(ENGINE_CHECKS_UNDO, "a check can reject the output that was last applied")

/* These are for the simulation of waits and guards. */
#define VERDICT_MUTANTS(X) \
    X(WAIT_ACCEPTS_UNDONE, "a wait reports success for a change that was undone") \
    X(GUARD_ROLLS_BACK_TWICE, "a guard rolls back a change that was already rolled back") \
    X(GUARD_DISAGREES, "the leader judges a guard by other rules than the command")

enum mutant {
    MUTANT_NONE,
#define X(name, text) MUTANT_##name,
    MUTANTS(X)
        MUTANT_END,
    MIRROR_MUTANTS(X) ROLLOUT_MUTANTS(X) SERVICE_MUTANTS(X) VERDICT_MUTANTS(X)
#undef X
};

#ifdef CONCORD_VERIFY
extern enum mutant mutant_on;
#define MUTANT(name) (__builtin_expect(mutant_on == MUTANT_##name, 0))

/* Switches this one on and every other off; MUTANT_NONE: all off. */
void mutant_select(enum mutant mutant);
/* MUTANT_NONE: there is none of this name. */
enum mutant mutant_find(const char *name);
/* Of one that is not MUTANT_NONE. */
const char *mutant_name(enum mutant mutant);
const char *mutant_text(enum mutant mutant);
#else
#define MUTANT(name) 0
#endif

#endif
