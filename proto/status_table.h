/* The fields of a status. The text, the JSON, "health", the summary and the web page follow this
 * table, so a new field needs one row here, and one call that writes it (status_report.h).
 *
 * A row has the key, which code writes as STATUS_KEY, then the name, the type and the severity, and
 * then further members of struct status_row. Only the name is sent, so keys may be reordered. A
 * released name never changes (tests/released/names).
 */
#ifndef PROTO_STATUS_TABLE_H
#define PROTO_STATUS_TABLE_H

#include <stdbool.h>

/* The numbers are sent over the local socket. */
enum status_type {
    STATUS_NONE, /* in place of any type, if the value is absent */
    STATUS_TEXT,
    STATUS_NUMBER,
    STATUS_FLAG,
    STATUS_LINE, /* only in the text; never sent as a field */
};

/* What a text means if it is present. An error makes the server unhealthy. */
enum severity { SEVERITY_INFO, SEVERITY_WARNING, SEVERITY_ERROR };

struct status_row {
    const char *name;
    enum status_type type;
    enum severity severity;
    const char *array;          /* of a field that repeats: the name of its array in JSON */
    const char *title, *advice; /* surround the text of a problem in the summary; may be NULL */
    bool in_health;             /* "health" names it, although it is no error */
    bool has_no_line;
};

/* clang-format off */
#define STATUS_TABLE(X)                                                                            \
    /* "health" names its fields in this order. */                                                 \
    X(QUORUM,          "quorum",           FLAG,   INFO,    .in_health = true)                     \
    X(NO_ADDRESS,      "no address",       TEXT,   WARNING, .in_health = true)                     \
    X(MISSING,         "missing",          TEXT,   INFO,    .in_health = true)                     \
    X(ALARM,           "alarm",            TEXT,   ERROR,   .array = "alarms",                     \
      .advice = "The daemon's log has the details.")                                               \
    X(LAST_ERROR,      "last error",       TEXT,   ERROR,   .array = "last_errors",                \
      .advice = "The daemon's log has the details.")                                               \
    X(OWN_DISK,        "own disk",         TEXT,   INFO,    .in_health = true)                     \
    X(LOST_LOCKS,      "lost locks",       TEXT,   ERROR,                                          \
      .title = "locks have expired while they were held: ")                                        \
    /* No error, because an unauthenticated peer must not decide the verdict. */                   \
    X(REFUSED,         "refused",          TEXT,   WARNING, .in_health = true, .title = "refused: ") \
    /* A member. */                                                                                \
    X(VERSION,         "version",          TEXT,   INFO)                                           \
    X(DATA,            "data",             TEXT,   INFO)                                           \
    X(CLIENTS,         "clients",          TEXT,   INFO)                                           \
    X(CLIENT_ACCESS,   "client access",    TEXT,   INFO)                                           \
    X(CLUSTER,         "cluster",          TEXT,   INFO)                                           \
    X(MEMBER,          "member",           TEXT,   INFO)                                           \
    X(LEADER,          "leader",           TEXT,   INFO)                                           \
    X(QUORUM_LOST_S,   "quorum_lost_s",    NUMBER, INFO,    .has_no_line = true)                   \
    X(LOW_ON_DISK,     "low on disk",      TEXT,   WARNING,                                        \
      .title = "members with a nearly full disk: ", .advice = "Free space there.")                 \
    X(OLDER_DISK,      "older disk",       TEXT,   WARNING, .title = "older disk: ")               \
    X(WAITING,         "waiting",          TEXT,   WARNING, .title = "waiting: ")                  \
    X(TRANSFER,        "transfer",         TEXT,   WARNING, .title = "transfer: ")                 \
    X(SLOW_DISK,       "slow disk",        TEXT,   WARNING, .title = "slow disk: ",                \
      .advice = "Saves take longer.")                                                              \
    X(SLOW_LINK,       "slow link",        TEXT,   WARNING, .title = "slow link: ",                \
      .advice = "Saves take longer.")                                                              \
    X(BACKUP,          "backup",           TEXT,   WARNING, .title = "backup: ")                   \
    X(SLOW_READS,      "slow reads",       TEXT,   WARNING, .title = "slow reads: ")               \
    X(STARTING,        "starting",         TEXT,   WARNING, .title = "starting: ")                 \
    X(PEER,            "peer ",            TEXT,   WARNING) /* the member's name follows */        \
    X(SCRUB,           "scrub",            TEXT,   WARNING, .array = "scrubs",                     \
      .title = "old history is not erased yet on ")                                                \
    X(DAMAGED_FILES,   "damaged files",    NUMBER, INFO)                                           \
    X(DAMAGED_FILE,    "damaged file",     TEXT,   WARNING, .array = "damaged_file_names",         \
      .title = "this file is damaged: ", .advice = "Replace it from a backup, or delete it.")      \
    X(DAMAGED_HISTORY, "damaged history",  TEXT,   WARNING)                                        \
    X(DAMAGED_MEMBERS, "damaged members",  TEXT,   WARNING, .title = "members with damaged data: ", \
      .advice = "They repair themselves; \"concordfs verify\" waits for that.")                    \
    X(VERIFIED,        "verified",         TEXT,   INFO)                                           \
    X(ADVICE,          "advice",           TEXT,   WARNING)                                        \
    X(WARNING,         "warning",          TEXT,   WARNING)                                        \
    X(CLIENT_KEYS,     "client keys",      TEXT,   INFO)                                           \
    X(REVISION,        "revision",         NUMBER, INFO)                                           \
    X(COMPACTED,       "compacted",        NUMBER, INFO)                                           \
    X(ERASED,          "erased",           NUMBER, INFO)                                           \
    X(HISTORY,         "history",          TEXT,   INFO)                                           \
    X(LAST_BACKUP,     "last backup",      TEXT,   INFO)                                           \
    X(KEYS,            "keys",             NUMBER, INFO)                                           \
    X(QUOTA,           "quota",            LINE,   INFO)                                           \
    X(QUOTA_USED,      "quota_used",       NUMBER, INFO,    .has_no_line = true)                   \
    X(QUOTA_LIMIT,     "quota_limit",      NUMBER, INFO,    .has_no_line = true)                   \
    X(QUOTA_AVAILABLE, "quota_available",  NUMBER, INFO,    .has_no_line = true)                   \
    X(QUOTA_LIVE,      "quota_live",       NUMBER, INFO,    .has_no_line = true)                   \
    X(HISTORY_BYTES,   "history_bytes",    NUMBER, INFO)                                           \
    X(MAX_FILE_SIZE,   "max_file_size",    NUMBER, INFO)                                           \
    X(RENAME_KEYS,     "rename_keys",      NUMBER, INFO,    .has_no_line = true)                   \
    X(RENAME_BYTES,    "rename_bytes",     NUMBER, INFO,    .has_no_line = true)                   \
    X(DISK,            "disk",             LINE,   INFO)                                           \
    X(DISK_FREE,       "disk_free",        NUMBER, INFO,    .has_no_line = true)                   \
    X(DISK_TOTAL,      "disk_total",       NUMBER, INFO,    .has_no_line = true)                   \
    X(TERM,            "term",             NUMBER, INFO)                                           \
    X(INDEX,           "index",            NUMBER, INFO)                                           \
    X(APPLIED,         "applied",          NUMBER, INFO)                                           \
    X(LAG,             "lag",              NUMBER, INFO)                                           \
    X(FLUSHES,         "flushes",          NUMBER, INFO)                                           \
    X(ENTRIES,         "entries",          NUMBER, INFO)                                           \
    X(LOG_BYTES,       "log_bytes",        NUMBER, INFO)                                           \
    X(READ_LEASE,      "read lease",       TEXT,   INFO)                                           \
    X(LEASE_READS,     "lease_reads",      NUMBER, INFO)                                           \
    X(LEASE_GRANTS,    "lease_grants",     NUMBER, INFO)                                           \
    X(LEASE_REFUSALS,  "lease_refusals",   NUMBER, INFO)                                           \
    X(READ_ROUNDS,     "read_rounds",      NUMBER, INFO)                                           \
    X(CLOCK,           "clock",            TEXT,   INFO)                                           \
    X(CLOCK_BEHIND,    "clock behind",     LINE,   INFO)                                           \
    X(CLOCK_BEHIND_S,  "clock_behind_s",   NUMBER, INFO,    .has_no_line = true)                   \
    X(LEVEL,           "level",            NUMBER, INFO)                                           \
    X(CERTIFICATE,     "certificate",      TEXT,   WARNING)                                        \
    X(EXPIRY,          "expiry",           TEXT,   WARNING, .array = "expiry")                     \
    X(LOCKED_OUT,      "locked out",       TEXT,   WARNING)                                        \
    X(PAUSED,          "paused",           TEXT,   WARNING, .array = "pauses", .title = "paused: ", \
      .advice = "Pipelines cannot change it until \"concordfs rollout resume\".")                   \
    /* A server of etcd's API, and a mounted backup. */                                            \
    X(ENDPOINT,        "endpoint",         TEXT,   INFO)                                           \
    X(ETCD_VERSION,    "etcd version",     TEXT,   INFO)                                           \
    X(ROLE,            "role",             TEXT,   INFO)                                           \
    X(FILE,            "file",             TEXT,   INFO)                                           \
    /* A mount. */                                                                                 \
    X(FMASK,           "fmask",            TEXT,   INFO)                                           \
    X(DMASK,           "dmask",            TEXT,   INFO)                                           \
    X(WRITABLE,        "writable",         FLAG,   INFO)                                           \
    X(RESTART,         "restart",          FLAG,   INFO)                                           \
    X(KEEPER,          "keeper",           NUMBER, INFO)                                           \
    X(RESTARTS,        "restarts",         NUMBER, INFO)                                           \
    X(UPGRADES,        "upgrades",         NUMBER, INFO)                                           \
    X(LOCKS,           "locks",            NUMBER, INFO,    .has_no_line = true)                   \
    X(SHARED_MAPPINGS, "shared mappings",  FLAG,   INFO)                                           \
    X(CALLERS,         "callers",          TEXT,   WARNING)                                        \
    X(REWRITES,        "rewrites",         TEXT,   WARNING, .title = "rewrites: ")                 \
    X(UNFINISHED,      "unfinished",       TEXT,   WARNING, .title = "unfinished files: ")         \
    X(CONFLICTS,       "conflicts",        NUMBER, INFO)                                           \
    X(HELP,            "help",             TEXT,   INFO)                                           \
    /* Only in .fs/status. */                                                                      \
    X(MOUNT,           "mount",            LINE,   INFO)                                           \
    X(REQUESTS,        "requests",         LINE,   INFO)                                           \
    X(NODES,           "nodes",            LINE,   INFO)                                           \
    X(DROPPED,         "dropped",          LINE,   INFO)                                           \
    /* A client mount or sync client. */                                                           \
    X(NAME,            "name",             TEXT,   INFO)                                           \
    X(HOST,            "host",             TEXT,   INFO)                                           \
    X(GROUP,           "group",            TEXT,   INFO)                                           \
    X(SOURCE,          "source",           TEXT,   INFO)                                           \
    X(ENDPOINTS,       "endpoints",        TEXT,   INFO)                                           \
    X(CONNECTED,       "connected",        FLAG,   INFO)                                           \
    X(PREFIX,          "prefix",           TEXT,   INFO)                                           \
    X(ROLLOUT,         "rollout",          TEXT,   INFO)                                           \
    X(DURABLE,         "durable",          NUMBER, INFO)                                           \
    X(AGE,             "age",              LINE,   INFO)                                           \
    X(AGE_S,           "age_s",            NUMBER, INFO,    .has_no_line = true)                   \
    X(CONFIRMED,       "confirmed",        TEXT,   INFO)                                           \
    X(BYTES,           "bytes",            NUMBER, INFO)                                           \
    X(TIMES,           "times",            TEXT,   INFO)                                           \
    X(FETCHING,        "fetching",         TEXT,   INFO)                                           \
    X(JOIN_IGNORED,    "join warning",     TEXT,   WARNING)                                        \
    X(RENDER,          "render",           TEXT,   INFO)                                           \
    X(CHECK,           "check",            TEXT,   INFO)                                           \
    X(ON_CHANGE,       "on-change",        TEXT,   INFO)                                           \
    X(PROBE,           "probe",            TEXT,   INFO)                                           \
    /* A sync client. */                                                                           \
    X(DIRECTORY,       "directory",        TEXT,   INFO)                                           \
    X(DIRECTORY_ID,    "directory id",     TEXT,   INFO)                                           \
    X(PATHS,           "paths",            TEXT,   INFO)                                           \
    X(INSTALLED,       "installed",        NUMBER, INFO)                                           \
    X(UP_TO_DATE,      "up to date",       FLAG,   INFO)                                           \
    X(FILES,           "files",            NUMBER, INFO)                                           \
    X(LOCAL_EDITS,     "local edits",      NUMBER, INFO)                                           \
    X(EDITS_SAVED_IN,  "edits saved in",   TEXT,   WARNING,                                        \
      .title = "local edits were replaced, and are kept in ",                                      \
      .advice = "Make changes in the cluster instead.")                                            \
    X(SYNC_EXPOSED,    "exposure warning", TEXT,   WARNING)                                        \
    X(SYNC_LOCKOUT,    "access warning",   TEXT,   WARNING)                                        \
    X(SYNC_OUTSIDE,    "paths warning",    TEXT,   WARNING)                                        \
    X(SYNC_COPIES,     "space warning",    TEXT,   WARNING)

#define STATUS_KEY_OF(key, ...) STATUS_##key,
enum status_key {
    STATUS_TABLE(STATUS_KEY_OF)
    STATUS_UNKNOWN /* of a later release; only JSON shows it */
};
/* clang-format on */

extern const struct status_row status_table[STATUS_UNKNOWN + 1];

#endif
