#include "cluster/command/scrub/scrub.h"

#include <stdio.h>
#include <time.h>

#include "cluster/client/patience.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/scrub/repack.h"
#include "cluster/command/scrub/scrub_hosts.h"
#include "cluster/fleet/fleet_txn.h"
#include "proto/base/limits.h"
#include "proto/erasure.h"
#include "proto/hook_output.h"
#include "proto/rollout.h"

/* ---- what may still have the content ---- */

/* Removes the output of --check, --on-change and --probe before a scrub, since it may quote a
 * secret.
 *
 * The record of a rollout and the note of a rollback contain this output as the cause of a failure.
 * Compaction keeps the newest version of each key, so the scrub first writes a newer version
 * without the output.
 * Only the records of folders that overlap the scrub's scopes count.
 */

#define ROUNDS 3 /* the leader may write a record meanwhile */
/* A client cannot write the note itself; it can only make a change for which the store writes a
 * newer note. A change of this key gets a note, and affects no file, pin or setting. */
#define NOTED_KEY KV_PIN_PREFIX "scrub"

struct findings {
    const struct scrub *scrub;
    struct buf records; /* of struct kv_item, whose values have the output removed */
    bool has_note;
    struct arena arena;
};

static void findings_release(struct findings *found)
{
    buf_release(&found->records);
    arena_release(&found->arena);
}

static bool has_output(const struct findings *found)
{
    return found->records.size || found->has_note;
}

/* ---- reading ---- */

static bool overlaps(const struct scrub *scrub, struct bytes directory)
{
    struct history_scope folder = history_scope_of_directory(directory);
    for (size_t i = 0; i < scrub->scope_count; i++)
        if (history_scope_contains(&folder, scrub->scopes[i].key) ||
            history_scope_contains(&scrub->scopes[i], folder.key))
            return true;
    return false;
}

static enum err_code visit_record(void *context, const struct kv_item *item)
{
    struct findings *found = context;
    struct rollout_record record;
    struct buf value = {0};
    if (!bytes_starts_with(item->key, BYTES_LITERAL(ROLLOUT_RECORD_PREFIX)) ||
        !overlaps(found->scrub, bytes_skip(item->key, sizeof ROLLOUT_RECORD_PREFIX - 1)) ||
        !rollout_record_decode(item->value, &record) || !rollout_record_cut_output(&record))
        return ERR_OK;
    rollout_record_encode(&record, &value);
    struct kv_item clean = {.key = arena_copy(&found->arena, item->key),
                            .value = arena_copy(&found->arena, buf_bytes(&value)),
                            .mod_revision = item->mod_revision};
    buf_append(&found->records, bytes_of(&clean, sizeof clean));
    buf_release(&value);
    return ERR_OK;
}

static enum err_code visit_note(void *context, const struct kv_item *item)
{
    struct findings *found = context;
    struct note note;
    found->has_note = note_decode(item->value, &found->arena, &note) &&
                      hook_output_omit(note.message).size < note.message.size;
    return ERR_OK;
}

static enum err_code search(struct client *client, kv_rev revision, struct findings *found,
                            struct err *err)
{
    struct client_header header;
    struct client_range records = {.range = {.key = BYTES_LITERAL(ROLLOUT_PREFIX),
                                             .range_end = BYTES_LITERAL(ROLLOUT_END),
                                             .revision = revision},
                                   .context = found,
                                   .each = visit_record};
    struct client_range note = {.range = {.key = BYTES_LITERAL(KV_NOTE_KEY), .revision = revision},
                                .context = found,
                                .each = visit_note};
    enum err_code code = client_range(client, &records, &header, err);
    return code ? code : client_range(client, &note, &header, err);
}

/* Finds whether a key has output at revision. Errors: those of client_call. */
static enum err_code scrub_output_find(const struct scrub *scrub, kv_rev revision, bool *ret,
                                       struct err *err)
{
    struct findings found = {.scrub = scrub};
    enum err_code code = search(scrub->client, revision, &found, err);
    if (erased_is_cause(code, err)) /* one erased record fails the whole range */
        code = search(scrub->client, 0, &found, err);
    if (!code)
        *ret = has_output(&found);
    findings_release(&found);
    return code;
}

/* ---- replacing ---- */

/* Runs txn, and empties it. */
static enum err_code commit(struct client *client, struct fleet_txn *txn, kv_rev *revision,
                            struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_TXN, .txn = txn->txn};
    enum err_code code = client_call(client, &request, &response, err);
    if (!code && response.revision > *revision)
        *revision = response.revision;
    fleet_txn_release(txn);
    return code;
}

static enum err_code replace_note(struct client *client, kv_rev *revision, struct err *err)
{
    struct fleet_txn txn = {0};
    fleet_txn_put(&txn, BYTES_LITERAL(NOTED_KEY), BYTES_EMPTY);
    enum err_code code = commit(client, &txn, revision, err);
    if (code)
        return code;
    fleet_txn_delete(&txn, BYTES_LITERAL(NOTED_KEY));
    return commit(client, &txn, revision, err);
}

static enum err_code replace(struct client *client, const struct findings *found, kv_rev *revision,
                             struct err *err)
{
    const struct kv_item *records = (const void *)found->records.data;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < found->records.size / sizeof *records && !code; i++) {
        struct fleet_txn txn = {0};
        fleet_txn_require(&txn, records[i].key, KV_COMPARE_MOD, KV_EQUAL, records[i].mod_revision);
        fleet_txn_put(&txn, records[i].key, records[i].value);
        code = commit(client, &txn, revision, err);
    }
    return code || !found->has_note ? code : replace_note(client, revision, err);
}

/* Writes new versions of the keys that contain output, and advances *revision to include these
 * writes. A full quota or a running rollout can leave some output in place. Errors: those of
 * client_call. */
static enum err_code scrub_output_remove(const struct scrub *scrub, kv_rev *revision,
                                         struct err *err)
{
    enum err_code code = ERR_OK;
    bool is_clean = false;
    for (int round = 0; round < ROUNDS && !code && !is_clean; round++) {
        struct findings found = {.scrub = scrub};
        code = search(scrub->client, *revision, &found, err);
        is_clean = !has_output(&found);
        if (!code)
            code = replace(scrub->client, &found, revision, err);
        findings_release(&found);
    }
    return code == ERR_NO_SPACE ? ERR_OK : code; /* the scrub frees space for the next attempt */
}

/* ---- the scrub ---- */

#define POLL_NS (200 * NS_PER_MS)

static const char copies[] =
    "These copies are not cleaned:\n"
    "  - members and client mounts that are not reachable, until they return\n"
    "  - removed members, and hosts that were revoked, forgotten or have expired\n"
    "  - conflicts (\"concordfs conflicts\" on each host), and files that are still open\n"
    "  - seeds, and the local files that sync keeps in its folders edits, deleted and originals\n"
    "  - data folders that rejoin or recover has set aside, and backups\n"
    "  - the logs of hosts, if --check, --on-change or --probe has printed the secret\n"
    "  - free blocks and snapshots of the disks, swap, and copies on clients\n"
    "Backups that are being saved will fail.\n";

/* ---- before ---- */

static void print_pin(const struct history_pin *pin)
{
    struct bytes folder = pin->scope.kind == HISTORY_EVERYTHING ? BYTES_LITERAL("all keys")
                          : pin->scope.key.size                 ? pin->scope.key
                                                                : BYTES_LITERAL("/");
    fputs("  - ", stderr);
    terminal_write(stderr, pin->name, TERMINAL_NAME);
    fputs(" of ", stderr);
    terminal_write(stderr, folder, TERMINAL_NAME);
    fprintf(stderr, ", from revision %lld\n", (long long)pin->source);
}

void scrub_print_pins(const char *title, const struct history_pin *pins, size_t count)
{
    if (count)
        fprintf(stderr, "%s\n", title);
    for (size_t i = 0; i < count; i++)
        print_pin(&pins[i]);
}

static enum err_code query_pins(struct client *client, struct socket_response *ret, struct err *err)
{
    struct socket_request request = {
        .kind = SOCKET_HISTORY_QUERY,
        .query = {.kind = HISTORY_PINS, .scope.kind = HISTORY_EVERYTHING}};
    return client_call(client, &request, ret, err);
}

/* Sets *ret_revision to the oldest revision that will be readable, and *ret_newest. */
static enum err_code warn(struct client *client, kv_rev revision, kv_rev *ret_revision,
                          kv_rev *ret_newest, struct err *err)
{
    struct socket_response response;
    enum err_code code = query_pins(client, &response, err);
    if (code)
        return code;
    const struct history_result *found = &response.history;
    if (revision > found->newest)
        return err_set(err, ERR_FUTURE, "REVISION is in the future: the newest revision is %lld",
                       (long long)found->newest);
    revision = revision > found->floor ? revision : found->floor;
    *ret_revision = revision ? revision : 1;
    *ret_newest = found->newest;
    fprintf(
        stderr,
        "ALL history before revision %lld will be erased, for all files and keys, on every "
        "member.\n"
        "Change the secret first: others may have read it. It is erased only if it was deleted or\n"
        "overwritten by that revision, under each of its names.\n",
        (long long)*ret_revision);
    scrub_print_pins("These pins keep their files (\"concordfs pin\" releases them):", found->pins,
                     found->count);
    return ERR_OK;
}

enum err_code scrub_confirm(const char *question, bool is_sure, struct err *err)
{
    fputs(copies, stderr);
    if (is_sure)
        return ERR_OK;
    if (!flags_has_terminal())
        return err_set(err, ERR_INVALID, "nothing was changed; without a terminal, use --yes");
    fputs(question, stderr);
    return flags_ask_yes(err);
}

enum err_code scrub_prepare(struct scrub *scrub, const struct history_scope *large, size_t count,
                            bool may_save, kv_rev *revision, struct err *err)
{
    enum err_code code = may_save ? scrub_output_remove(scrub, revision, err) : ERR_OK;
    if (!code)
        code = repack_files(scrub, large, count, may_save, revision, err);
    return code ? code : scrub_output_find(scrub, *revision, &scrub->keeps_output, err);
}

/* ---- pins that keep what the scrub erases ---- */

struct old_pins {
    struct buf array; /* of struct history_pin */
    struct arena arena;
};

static bool has_pin(const struct old_pins *pins, kv_rev id)
{
    const struct history_pin *known = (const void *)pins->array.data;
    for (size_t i = 0; i < pins->array.size / sizeof *known; i++)
        if (known[i].revision == id)
            return true;
    return false;
}

/* Returns true if pin has the same files as revision, and so keeps nothing old. This is usually
 * true of the pin in which each rollout policy keeps its confirmed state. */
static bool is_same_as(struct client *client, const struct history_pin *pin, kv_rev revision)
{
    struct socket_request request = {.kind = SOCKET_HISTORY_QUERY,
                                     .query = {.kind = HISTORY_DIFF,
                                               .scope = pin->scope,
                                               .revision = pin->revision,
                                               .other = revision,
                                               .limit = 1}};
    struct socket_response response;
    return client_call(client, &request, &response, &(struct err){0}) == ERR_OK &&
           !response.history.count && !response.history.more;
}

/* Adds the pins that have something from before revision. It runs before and after the compaction,
 * because a rollout may create or release a pin at any time. */
static enum err_code note_old_pins(struct client *client, kv_rev revision, struct old_pins *pins,
                                   struct err *err)
{
    struct socket_response response;
    enum err_code code = query_pins(client, &response, err);
    if (code)
        return code;
    size_t count = response.history.count;
    struct history_pin *found = history_pins_copy(response.history.pins, count, &pins->arena);
    for (const struct history_pin *pin = found; count--; pin++)
        if (pin->source < revision && !has_pin(pins, pin->revision) &&
            !is_same_as(client, pin, revision))
            buf_append(&pins->array, bytes_of(pin, sizeof *pin));
    return ERR_OK;
}

static void print_old_pins(const struct old_pins *pins)
{
    const struct history_pin *known = (const void *)pins->array.data;
    if (!pins->array.size)
        return;
    (void)fflush(stdout);
    scrub_print_pins("concordfs compact: these pins keep older data, which was NOT erased:", known,
                     pins->array.size / sizeof *known);
    fputs("If one has the secret, scrub again after its release. A rollout policy releases its pin "
          "when "
          "the next change is confirmed.\n",
          stderr);
}

/* ---- waiting ---- */

/* Lists the members that have not finished in ret. Returns true if one of them makes progress. */
static bool list_pending(const struct status_report *report, struct buf *ret)
{
    bool is_working = false;
    buf_clear(ret);
    for (const struct status_field *field = report->fields; field; field = field->next) {
        if (field->key != STATUS_SCRUB)
            continue;
        buf_append_format(ret, "%s%s", ret->size ? "; " : "", field->text);
        is_working |= field->problem != STATUS_PROBLEM_SCRUB_STALLED;
    }
    return is_working;
}

/* Prints each change of the progress. ret_pending gets the members that cannot finish now. */
static enum err_code wait_for_members(struct client *client, struct buf *ret_pending,
                                      struct err *err)
{
    const struct status_report *status;
    struct buf shown = {0};
    enum err_code code;
    while (!(code = client_read_status(client, &status, err)) &&
           list_pending(status, ret_pending)) {
        if (!bytes_equal(buf_bytes(&shown), buf_bytes(ret_pending)))
            terminal_print_line(stderr, "scrubbing: %.*s", (int)ret_pending->size,
                                (const char *)ret_pending->data);
        buf_assign(&shown, buf_bytes(ret_pending));
        nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    }
    buf_release(&shown);
    return code;
}

enum err_code scrub_request(struct scrub *scrub, kv_rev revision, struct err *err)
{
    struct socket_request request = {.kind = SOCKET_COMPACT,
                                     .compact = {.revision = revision, .scrub = true}};
    struct socket_response response;
    return client_call(scrub->client, &request, &response, err);
}

int scrub_finish(struct scrub *scrub, kv_rev revision, const char *done)
{
    const char *command = scrub->command;
    struct buf pending = {0};
    struct err err = {0};
    int64_t begun_ms = deadline_now_ms();
    enum err_code code = wait_for_members(scrub->client, &pending, &err);
    bool is_done = !code && !pending.size;
    if (code)
        (void)cmd_fail_reading(command, code, &err);
    else if (!is_done)
        terminal_print_line(stderr, "concordfs %s: not scrubbed yet: %.*s", command,
                            (int)pending.size, (const char *)pending.data);
    if (scrub->unpacked_count)
        fprintf(stderr,
                "concordfs %s: the overwritten bytes of the files named above were NOT erased. "
                "Stop the programs that use them, or make space if it is short, and %s.\n",
                command, scrub->retry);
    if (is_done)
        puts(done);
    else
        fputs("Each member continues the scrub when it can. \"concordfs status\" shows it until "
              "all have finished.\n",
              stderr);
    buf_release(&pending);
    (void)fflush(stdout);
    if (!code)
        is_done &= scrub_hosts_wait(scrub, revision, begun_ms);
    if (scrub->is_unannounced)
        fprintf(
            stderr,
            "concordfs %s: for lack of space, sync clients were NOT told to drop their copies of "
            "adopted files. When saves work again, run \"concordfs compact --scrub 1\".\n",
            command);
    if (scrub->keeps_output)
        fprintf(stderr,
                "concordfs %s: the output of a host's failed command was NOT erased. When no "
                "rollout runs, %s.\n",
                command, scrub->retry);
    return is_done && !scrub->unpacked_count && !scrub->keeps_output && !scrub->is_unannounced
               ? CMD_OK
               : CMD_FAILED;
}

/* ---- concordfs compact --scrub ---- */

static int compact(struct scrub *scrub, kv_rev revision, struct old_pins *pins)
{
    struct err err = {0};
    char done[64];
    enum err_code code = note_old_pins(scrub->client, revision, pins, &err);
    if (!code)
        code = scrub_hosts_announce(scrub, revision, &err);
    if (code)
        return cmd_fail_reading("compact", code, &err);
    code = scrub_request(scrub, revision, &err);
    if (code)
        return cmd_fail("compact", code, &err);
    if (note_old_pins(scrub->client, revision, pins, &err))
        cmd_warn("compact", "cannot list the pins again: %s", err.text);
    snprintf(done, sizeof done, "scrubbed revision %lld on every member", (long long)revision);
    int status = scrub_finish(scrub, revision, done);
    print_old_pins(pins);
    return pins->array.size ? CMD_FAILED : status;
}

int scrub_run(struct client *client, const char *when, bool is_sure, bool ignores_absent)
{
    struct revision_argument found;
    struct old_pins pins = {0};
    struct err err = {0};
    int status =
        revision_argument_resolve(client, "compact", when, NULL, REVISION_TO_SCRUB, &found);
    if (status != CMD_OK)
        return status;
    kv_rev revision = 0, newest = 0;
    struct scrub scrub = {.client = client,
                          .command = "compact",
                          .retry = "scrub again without REVISION",
                          .scopes = &(struct history_scope){.kind = HISTORY_EVERYTHING},
                          .scope_count = 1,
                          .ignores_absent = ignores_absent};
    enum err_code code = warn(client, found.revision, &revision, &newest, &err);
    /* scrub_prepare may save keys again, but the old bytes disappear only if the scrub also covers
     * these new saves. So it may save only if the whole history is scrubbed, and it then advances
     * revision. */
    bool is_now = strcasecmp(when, "now") == 0 || revision == newest;
    if (!code)
        code = scrub_confirm("Erase this history?", is_sure, &err);
    if (!code)
        code = scrub_prepare(&scrub, scrub.scopes, 1, is_now, &revision, &err);
    if (!code)
        code = repack_count_pinned(&scrub, revision, &err);
    if (code)
        return cmd_fail_reading("compact", code, &err);
    status = compact(&scrub, revision, &pins);
    if (found.is_lowered) {
        fputs("concordfs compact: a secret may NOT have been erased, because a clock was wrong. "
              "Scrub again with the revision that is named above.\n",
              stderr);
        status = CMD_FAILED;
    }
    buf_release(&pins.array);
    arena_release(&pins.arena);
    return status;
}
