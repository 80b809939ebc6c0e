/* Schedules saves. Each file has at most one running save, so that the images of a mount do not
 * race with each other. The image of that save is the file's *saver*. The number of concurrent
 * large saves is also limited.
 *
 * Large content is copied for its transaction and for the log. Without a limit, the large saves
 * left behind by a killed program would exhaust memory and delay the small saves of other programs.
 * Large saves therefore wait for capacity, and those that a request is waiting for start first. An
 * image that waits for capacity remains its file's saver, so that the last close of a file wins.
 *
 * Loop thread only.
 */
#ifndef FS_TURNS_H
#define FS_TURNS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/limits.h"
#include "proto/base/list.h"

#define TURNS_SMALL_MAX (64 * KIB) /* the save of larger content may have to wait for capacity */
/* The bytes of large saves that run at once: about what the log writes in a tenth of a second. */
#define TURNS_BYTES_MAX (8 * MIB)

struct handles;
struct image;
struct node;

struct turns {
    struct list node; /* saves that wait for another save of the same file */
    /* Large saves that wait for capacity: those that a request is waiting for, and the others. */
    struct list soon, later;
    uint64_t bytes;   /* of large contents that are being saved */
    bool is_starting; /* turns_next runs */
};

void turns_init(struct turns *turns);
/* Begins the image's save (save_go): now, or once the file has no other saver and there is
 * capacity. */
void turns_take(struct image *image);
/* Notes that the save of image has ended. The caller then calls turns_next, once it has finished
 * with image. */
void turns_give(struct image *image);
/* Starts waiting saves: the next save of the file of node, and the large saves for which there is
 * capacity now. */
void turns_next(struct handles *handles, struct node *node);
/* Moves the queued save of image to the list soon, because a request now waits for it. */
void turns_hurry(struct image *image);

#endif
