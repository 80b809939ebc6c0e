/* Removes what editors and shells add to typed text: byte order marks and CR LF line ends. Results
 * borrow from the arguments. Also quotes text for a shell. Pure. */
#ifndef PROTO_TEXT_H
#define PROTO_TEXT_H

#include "proto/base/bytes.h"

/* Returns text without a leading UTF-8 byte order mark. */
struct bytes text_skip_bom(struct bytes text);
/* Returns line without a leading byte order mark, and without the CRs and LFs at its end. */
struct bytes text_strip_line(struct bytes line);
/* Returns true if text has a NUL byte or begins with a UTF-16 byte order mark. */
bool text_is_binary(struct bytes text);
/* Appends word as '...' if it is printable, and otherwise as $'...' with octal escapes. */
void text_shell_quote(const char *word, struct buf *ret);

#endif
