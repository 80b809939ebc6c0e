/* Finds pins, whose keys mvcc/index/pinned.h describes. Results live in the source's arena. */
#ifndef MVCC_HISTORY_PINS_H
#define MVCC_HISTORY_PINS_H

#include "mvcc/history/source.h"

#define PIN_VALUE_SIZE 16

/* Returns the key that finds the pin of a folder by its name. */
struct bytes pin_name_key(const struct history_scope *scope, struct bytes name,
                          struct arena *arena);
/* Writes the value of that key. */
void pin_value_encode(const struct history_pin *pin, uint8_t ret[PIN_VALUE_SIZE]);

/* Finds the pin of exactly this folder. NOT_FOUND (no text). */
enum err_code pins_find(const struct history_source *source, const struct history_scope *scope,
                        struct bytes name, struct history_pin *ret) MUST_USE;
/* The two forms of HISTORY_PINS. */
enum err_code pins_find_nearest(const struct history_source *source,
                                const struct history_scope *scope, struct bytes name,
                                struct history_result *ret) MUST_USE;
enum err_code pins_list(const struct history_source *source, const struct history_scope *scope,
                        struct history_result *ret) MUST_USE;

/* Returns COMPACTED unless the pin with this revision exists at newest. */
enum err_code pins_check_exists(const struct view *view, kv_rev revision, kv_rev newest,
                                struct err *err) MUST_USE;
/* Does that for the revision of a pin, and range_check_revision for any other. */
enum err_code pins_check_readable(const struct view *view, kv_rev revision, kv_rev floor,
                                  kv_rev newest, struct err *err) MUST_USE;
/* Checks that scope can be read at revision, which may be a pin's. Returns that pin, or else one
 * that has only revision as its source. COMPACTED, FUTURE; INVALID: the pin does not cover scope.
 */
enum err_code pins_check_source(const struct history_source *source,
                                const struct history_scope *scope, kv_rev revision,
                                struct history_pin *ret) MUST_USE;

#endif
