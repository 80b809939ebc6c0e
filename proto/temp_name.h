/* Recognizes the temporary and backup files of editors and tools by their names.
 *
 * There are several rules, because a wrong match costs each caller something else. The more it
 * costs, the fewer names the rule matches. They follow in that order.
 */
#ifndef PROTO_TEMP_NAME_H
#define PROTO_TEMP_NAME_H

#include "proto/base/bytes.h"

/* Returns true for an editor's swap or lock file. Such a file starts no rollout, and is not
 * installed or undone, so no name that a person might choose may match. This is a rule of apply. */
bool temp_name_is_swap(struct bytes key);

/* Returns true for a copy of earlier content, which may stay when a rollout's change is taken back.
 * NAME.new, NAME.tmp and NAME.save do not match: their content is new, so it is still a change. */
bool temp_name_is_backup(struct bytes key);

/* Returns NAME for NAME~, NAME.~1~, NAME.bak and the like, #NAME#, and .NAME.swp or .NAME.XXXXXX;
 * also for vim's .NAME.un~, and SQLite's NAME-journal and NAME-wal; otherwise nothing. The result
 * borrows from name. A reader of the deleted file also needs the permissions of NAME, and erasing
 * NAME erases it. A missed match reveals secrets. */
struct bytes temp_name_original(struct bytes name);

/* Return true if key is named like a backup of file, or like a draft from which file is saved. The
 * log has seen a rename between the two, and only decides whether to show it as a part of a save.
 * So a hint suffices: "f~", "f.1" and ".f.Xa3k9"; for a draft also "sedXa3k9q", ".x" and "tmp7". */
bool temp_name_may_be_backup(struct bytes key, struct bytes file);
bool temp_name_may_be_draft(struct bytes key, struct bytes file);

#endif
