/* What the handlers of api.h share. Each adds its members to call->response. */
#ifndef CLUSTER_COMMAND_WEB_CALL_JANSSON_H
#define CLUSTER_COMMAND_WEB_CALL_JANSSON_H

#include <jansson.h>

#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/web/api.h"
#include "cluster/fleet/rollout_overview.h"

struct web_call {
    const char *data; /* the member's data folder, also for the commands that the page offers */
    struct bytes query;
    struct client client;
    json_t *response;
    struct web_response *raw;         /* for a handler that responds with a file */
    struct rollout_overview rollouts; /* empty until call_read_rollouts */
    struct buf erased;                /* for call_name_pins */
    struct arena arena;
    struct err err;
};

enum err_code web_status(struct web_call *call) MUST_USE;
enum err_code web_activity(struct web_call *call) MUST_USE;
enum err_code web_hosts(struct web_call *call) MUST_USE;
enum err_code web_log(struct web_call *call) MUST_USE;
enum err_code web_commands(struct web_call *call) MUST_USE;
enum err_code web_deleted(struct web_call *call) MUST_USE;
enum err_code web_diff(struct web_call *call) MUST_USE;
enum err_code web_files(struct web_call *call) MUST_USE;
enum err_code web_download(struct web_call *call) MUST_USE;

/* ---- parameters; they live as long as the call ---- */

/* A NUL follows the result. Its data is NULL if the parameter is missing. */
struct bytes call_parameter(struct web_call *call, const char *name);
/* Returns the key of the parameter "path", as a user has typed it. Adds "isUnknown" if it has none. */
struct bytes call_path(struct web_call *call);
/* Returns fallback unless the parameter is a number from minimum to maximum. */
int64_t call_number(struct web_call *call, const char *name, int64_t minimum, int64_t maximum,
                    int64_t fallback);
/* Returns where the names of pins are looked up for scope. That is the folder "pinned" if it
 * contains scope, so that a user who goes down stays in the pin, whatever other pins are there. */
struct history_scope call_pin_scope(struct web_call *call, struct history_scope scope);
/* Resolves a revision, a time or a pin. A missing or empty parameter counts as fallback. Adds
 * "warning" if it is a number that looks like a date. */
enum err_code call_revision(struct web_call *call, const char *name, const char *fallback,
                            const struct history_scope *scope, enum revision_use use,
                            struct revision_argument *ret) MUST_USE;
/* Returns true if a parameter "reveal" names key: the user has asked for its content, even if it is
 * not world-readable (privacy.h). */
bool call_reveals(const struct web_call *call, struct bytes key);

/* ---- values. Control characters and bytes that are not UTF-8 become \xHH. ---- */

json_t *web_line(struct bytes text);
json_t *web_text(struct bytes text); /* keeps line ends and tabs */
/* As web_line, and releases text. */
json_t *web_take_line(struct buf *text);
/* Returns key percent-encoded, as in a parameter, so no byte is lost. A folder's ends with '/'. */
json_t *web_key(struct bytes key, bool is_directory);
/* In ms; null for 0. */
json_t *web_time(kv_time time);

/* If state is an erased version of key that a pin still shows, call_name_pins will set the member
 * name of object to that pin's name. */
void call_note_erased(struct web_call *call, json_t *object, const char *name, struct bytes key,
                      const struct history_state *state);
enum err_code call_name_pins(struct web_call *call) MUST_USE;
void call_forget_erased(struct web_call *call);

/* Appends to the array commands a "concordfs restore" that returns path to its state at revision.
 * when is the text for that revision: a number or a pin. It appends nothing if path is empty or has
 * a NUL, or if when means another pin at path. For a folder, the command has --dry-run. */
enum err_code call_add_restore(struct web_call *call, const char *when, kv_rev revision,
                               struct bytes path, json_t *commands) MUST_USE;

#endif
