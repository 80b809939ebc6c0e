/* The state of one simulated run of services, and the parts that act on it; see README.md. */
#ifndef TESTS_SIM_SERVICE_SITE_H
#define TESTS_SIM_SERVICE_SITE_H

#include "cluster/fleet/feeds.h"
#include "cluster/fleet/records.h"
#include "cluster/fleet/rollout/rollouts.h"
#include "proto/base/rand.h"
#include "proto/rollout.h"
#include "tests/sim/door/kv_direct.h"
#include "tests/sim/mirror/scenario.h"

#define FOLDER "/p/"
#define MACHINES_MAX 128
#define MODEL_COUNT 12 /* of machines; a change may harm only some */
#define ALL_MODELS ((1U << MODEL_COUNT) - 1)
#define MEMBER_COUNT 2
#define WRITER_COUNT 3
#define FILE_COUNT 4
#define VERSIONS_MAX 256
#define TICK_MS 250
#define SECONDS(count) (INT64_C(1000) * (count))
#define NEVER (INT64_MAX / 2) /* a time to which a duration can still be added */

/* The counters that a run prints. services.c has their labels in the same order. Those of the
 * events begin at SITE_EVENTS. */
enum site_total {
    SITE_ATTEMPTS,
    SITE_CONFIRMED,
    SITE_FAILED,
    SITE_EXCUSED,
    SITE_UNDONE,
    SITE_WITHDRAWN,
    SITE_RETURNS,
    SITE_LONE_RETURNS,
    SITE_RETRIES,
    SITE_UNAFFECTED,
    SITE_WITHOUT_EFFECT,
    SITE_SYNC_STOPS,
    SITE_ONE_SHOTS,
    SITE_BLOCKED,
    SITE_LARGE_FLEETS,
    SITE_INCONCLUSIVE,
    SITE_WITH_SILENT,
    SITE_WAITS,
    SITE_TIMEOUTS,
    SITE_RESTARTS,
    SITE_NEEDLESS_RESTARTS,
    SITE_LIMITS,
    SITE_PACED_CHANGES,
    SITE_PACED_RETURNS,
    SITE_PAUSES,
    SITE_PAUSED_ATTEMPTS,
    SITE_EVENTS
};

/* What a version of a file does to a service that loads it. */
enum harm {
    HARM_NONE,
    HARM_TYPO,     /* --check rejects it. Otherwise the reload fails, and the service dies */
    HARM_CRASH,    /* the reload succeeds, and the service dies before the bake can end */
    HARM_GREED,    /* the first service with it takes the whole backend, and starves the victims */
    HARM_HALT,     /* the machine shuts down cleanly before the bake can end, and stays off */
    HARM_FIREWALL, /* no new connection succeeds */
    HARM_NETWORK,  /* open connections break too */
    HARM_COUNT
};

struct version {
    enum harm harm;
    unsigned victims; /* a bit for each model */
};

/* The content of the folder, without the swap file and the key with a lease. */
struct files {
    uint8_t versions[FILE_COUNT]; /* indexes of site.versions; 0: the file does not exist */
};

/* A fault of one machine that no change has caused. */
enum defect { DEFECT_NONE, DEFECT_SERVICE, DEFECT_CHECK };

struct machine {
    struct site *site;
    struct member_key id;
    size_t number;
    enum { MACHINE_UNENROLLED, MACHINE_RUNNING, MACHINE_OFF } state;
    int64_t boot_ms; /* the last one; while it is off, the next */
    enum { CLIENT_MOUNT, CLIENT_SYNC, CLIENT_RENDERER /* sync with --render */ } kind;
    struct daemon *daemon; /* it may still be stopping while the machine is off */

    /* its service */
    unsigned unused; /* a bit for each file that its renderer ignores */
    /* Whether it has --check, whether that fails while the service is dead, and whether
     * --on-change revives a dead service. */
    bool has_check, check_needs_service, reload_starts_service;
    int64_t start_delay_ms; /* from a start of the service until its probe can pass */
    enum defect defect;
    bool awaits_mount;   /* it has booted during a trial, and its service has not started yet */
    struct files loaded; /* by the service */
    /* When the service has finished starting, when it dies, and when HARM_HALT shuts the machine
     * down. The last two may be NEVER. */
    int64_t ready_ms, dies_ms, halts_ms;

    /* its network */
    int64_t cut_until_ms;
    int64_t connected_ms; /* NEVER: it has no working connection */
    int64_t contact_ms;   /* when it last had one */
};

struct site_member {
    int64_t started_ms; /* in the future while it is down */
    int64_t heard_ms;   /* when it was last up */
};

struct writer {
    struct files change; /* the versions of its last change; 0: it leaves that file alone */
    struct files copied; /* what its job writes */
    unsigned unsaved;    /* a bit for each file that is still to be saved */
    int64_t next_save_ms;
    kv_time saved; /* the time of its last save */
    unsigned job;  /* the number of the job of that save; 0: none */
};

struct site {
    struct scenario_clock time;
    int64_t now_ms;
    struct rand rand;
    struct rand operator_rand; /* decides on restarts, limits and pauses */
    bool has_operator, is_paused;
    uint64_t *totals;
    bool is_verbose;
    char *scratch;       /* the real folder of this run */
    unsigned sync_count; /* of the clients that have got folders in it */

    struct kv_direct store;
    struct feeds *feeds;
    struct rollouts *engine; /* NULL: all members are down */
    struct report_table reports;
    struct site_member members[MEMBER_COUNT];
    bool wants_turn;

    struct machine machines[MACHINES_MAX];
    size_t machine_count;

    /* the backend, which every service needs */
    int64_t backend_up_ms;        /* in the future during an outage */
    const struct machine *greedy; /* that has taken it, or NULL */

    struct rollout_policy policy;
    struct version versions[VERSIONS_MAX];
    size_t version_count;
    struct writer writers[WRITER_COUNT];
    unsigned job_count;
    kv_rev last_edit; /* the last revision that wrote a file, even the leader's undo */
    kv_rev corrected; /* the change whose result the end of a run waits for */

    /* promises.c keeps these current */
    struct rollout_record record;
    struct files folder, confirmed;
    struct observations *seen;
};

#define FOR_EACH_MACHINE(name, site)                                                               \
    for (struct machine * (name) = (site)->machines;                                               \
         (name) < (site)->machines + (site)->machine_count; (name)++)

/* Returns a random number from 0 to bound - 1. */
static inline int64_t draw(struct site *site, int64_t bound)
{
    return (int64_t)rand_below(&site->rand, (uint64_t)bound);
}

static inline bool files_equal(struct files left, struct files right)
{
    return memcmp(&left, &right, sizeof left) == 0;
}

#define FILES_FORMAT "[%d %d %d %d]"
#define FILES_ARGUMENTS(files)                                                                     \
    (files).versions[0], (files).versions[1], (files).versions[2], (files).versions[3]

void site_trace(const struct site *site, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- cluster.c ---- */

void cluster_init(struct site *site);
void cluster_release(struct site *site);
void cluster_tick(struct site *site);
/* The member restarts after duration_ms, without its reports. */
void cluster_stop_member(struct site *site, size_t member, int64_t duration_ms);
bool cluster_has_member(const struct site *site, size_t member);

/* ---- daemon.c: the client of a machine ---- */

void daemon_install(struct machine *machine);
void daemon_uninstall(struct machine *machine);
void daemon_boot(struct daemon *daemon, bool is_once);
bool daemon_is_running(const struct daemon *daemon);
bool daemon_is_on_trial(const struct daemon *daemon);
/* For a mount. Returns false until it is mounted. */
bool daemon_read_mount(struct daemon *daemon, struct files *ret);
/* Returns true if the check has rejected its first copy, at which a real client exits. */
bool daemon_cannot_start(struct daemon *daemon);
/* After a clean stop, a sync client may run for some more ticks. */
void daemon_halt(struct daemon *daemon, bool is_clean);
/* Call it also while the machine is off. */
void daemon_tick(struct daemon *daemon);
/* If it is connected to member, it tries another one after pause_ms. */
void daemon_lose_member(struct daemon *daemon, size_t member, int64_t pause_ms);
const struct host_report *daemon_report(const struct daemon *daemon);

/* ---- sync_client.c: the directory of a sync client ---- */

struct files directory_files(const struct daemon *daemon);
/* Edits a file locally: appends a comment, which means nothing to the service. Returns false
 * without such a file. For a client mount, this function and the next return false. */
bool directory_edit(const struct daemon *daemon, size_t file);
bool directory_has_edit(const struct daemon *daemon);
/* The first replaces a file with a folder that the client does not own; the second removes it. */
void directory_block(const struct daemon *daemon, size_t file);
void directory_unblock(const struct daemon *daemon, size_t file);

/* ---- machine.c: a host with its service ---- */

void machine_init(struct machine *machine, struct site *site);
void machine_tick(struct machine *machine);
void machine_shut_down(struct machine *machine, bool is_clean, int64_t duration_ms);
/* Its client ends cleanly, and is about to close the connection. */
void machine_note_exit(struct machine *machine);
bool machine_uses(const struct machine *machine, size_t file);
/* Compares only the files that machine uses. */
bool machine_sees_equal(const struct machine *machine, struct files left, struct files right);
/* Returns a bit for each enum harm that files do to machine. */
unsigned machine_harms(const struct machine *machine, struct files files);
/* Returns true if a change between these files makes machine reload. */
bool machine_is_affected(const struct machine *machine, struct files from, struct files to);
bool machine_is_reachable(const struct machine *machine, bool is_new_connection);
bool machine_is_dead(const struct machine *machine);
bool machine_is_starved(const struct machine *machine);
bool machine_has_backend(const struct machine *machine);
/* Runs a command that sees files. Returns true if it succeeds. */
bool machine_run(struct machine *machine, enum hook_command command, struct files files);
void machine_start_service(struct machine *machine);

/* ---- writers.c: users and commands ---- */

/* Reads the folder at revision; 0: the newest. */
struct files folder_files_at(struct store *store, kv_rev revision);
void writers_init(struct site *site);
void writers_tick(struct site *site);
/* Begins a job that gives up to three files new versions, one of them with harm. */
void writer_change(struct site *site, struct writer *writer, enum harm harm);
void writer_change_file(struct site *site, struct writer *writer, size_t file, enum harm harm);
/* The first writes the writer's last change again. The second gives the files of that change their
 * confirmed versions. */
void writer_repeat(struct site *site, struct writer *writer);
void writer_revert(struct site *site, struct writer *writer);
/* Takes the last save or publish back, with "undo" or "restore". */
void writer_undo(struct site *site, struct writer *writer);
/* Publishes files as the whole folder. */
void write_files(struct site *site, struct files files);
/* Publishes a new, good version of each file. */
void write_correction(struct site *site);
/* Two kinds of noise in the folder, which no service reads: a key with a lease, and the swap file
 * of an editor. */
void write_heartbeat(struct site *site);
void write_swap_file(struct site *site);
/* These two write the requests of "rollout retry" and "rollout restart". */
void write_retry(struct site *site);
void write_restart(struct site *site);
/* Each is 0 if it does not apply, as in rollout_policy. */
void write_limit(struct site *site, uint32_t count, uint32_t percent);
void write_pause(struct site *site, bool is_paused);
void write_enrolment(struct machine *machine, bool is_enrolled);

/* ---- promises.c: a broken promise ends the process ---- */

enum origin { ORIGIN_LEADER, ORIGIN_SAVE, ORIGIN_PUBLISH, ORIGIN_UNDO, ORIGIN_OTHER };

void promises_init(struct site *site);
void promises_require(const struct site *site, bool holds, const char *promise);
/* Follows each write. written has a bit for each file that a save or publish of job has written. */
void promises_note_write(struct site *site, enum origin origin, unsigned job, unsigned written);
/* The service of machine is about to load files. */
void promises_note_reload(struct machine *machine, struct files files);
/* It has booted during a trial, and its mount is there now. */
void promises_note_mounted(struct machine *machine);
void promises_note_failed_check(struct machine *machine, struct files files);
void promises_note_passed_probe(struct machine *machine);
/* The sync client of machine ends without a crash. */
void promises_note_sync_end(struct machine *machine, bool is_once, bool has_succeeded);
/* machine has crashed, was cut off, or has got a defect. */
void promises_note_accident(struct machine *machine);
void promises_note_once(struct machine *machine);
void promises_note_retry(struct site *site);
/* The change that machine has loaded is about to shut it down. */
void promises_note_halt(struct machine *machine);
void promises_tick(struct site *site);
/* Returns true if a host that had an unconfirmed change has not recovered since. */
bool promises_may_need_retry(struct site *site);

#endif
