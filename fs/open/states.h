/* The transitions between the states of images (image.h) and handles (handles.h), and the
 * validation of an open file. A transition that is not in the tables of states.c, and a broken
 * invariant, abort the program. Loop thread only. */
#ifndef FS_OPEN_STATES_H
#define FS_OPEN_STATES_H

#include "fs/open/handles.h"

/* For all four functions, entering the current state does nothing. */
void image_enter(struct image *image, enum image_state state);
void image_enter_truncation(struct image *image, enum image_truncation truncation);
void handle_enter(struct handle *handle, enum handle_state state);
void handle_enter_reading(struct handle *handle, enum handle_reading reading);

/* Notes a request that proves that the open(2) of handle has returned, so that no O_TRUNC can
 * follow. This ends the state HANDLE_OPENING. */
void handle_note_use(struct handle *handle);

/* Checks the invariants of file, its images and its handles. Call it between requests. */
void open_file_validate(const struct open_file *file);

#endif
