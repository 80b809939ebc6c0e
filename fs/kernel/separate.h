/* Gives a thread its own table of descriptors.
 *
 * A thread that waits for a request on its own mount cannot be killed, and a shared table stays
 * open until the last thread has ended. It would keep the data folder locked and the ports bound,
 * so that no new daemon could start and respond to that request. Without a keeper, it would also
 * keep /dev/fuse open, so that the kernel never aborted that request.
 */
#ifndef FS_KERNEL_SEPARATE_H
#define FS_KERNEL_SEPARATE_H

/* Keeps only the standard streams and kept_fd. Does nothing if the system has no pidfd_getfd(2). */
void separate_thread(int kept_fd);
/* Returns a descriptor for the file that the process has at fd, or -1. Any thread. */
int separate_borrow(int fd);
/* Takes a result of separate_borrow. */
void separate_return(int borrowed);

#endif
