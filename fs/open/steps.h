/* What requests for open files keep in op->keep, where several files share it. */
#ifndef FS_OPEN_STEPS_H
#define FS_OPEN_STEPS_H

#include "fs/tree/op.h"

/* What a request for an open file keeps between its steps, here and in fs/request. */
struct file_steps {
    struct handle *handle; /* WRITE, FALLOCATE */
    struct image *image;   /* READ */
    size_t size;
    op_step next;    /* write_check.c, refusal.c */
    kv_rev revision; /* READ: of the image, when it began to wait for a save */
    uint32_t saves;  /* READ: that it has waited for */
    int error;       /* FLUSH: of its save; WRITE: why it is refused */
};
OP_SPACE_DEFINE(file_steps_of, struct file_steps, keep)

/* What the SETATTR of a size keeps between its steps (handle_attr.c). */
struct resize_steps {
    struct image *image;    /* referenced */
    bool answers_committed; /* with the attributes of the committed file */
    bool saves;
};
OP_SPACE_DEFINE(resize_steps_of, struct resize_steps, keep)

#endif
