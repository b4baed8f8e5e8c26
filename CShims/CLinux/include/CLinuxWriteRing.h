#ifndef APUS_CLINUX_WRITE_RING_H
#define APUS_CLINUX_WRITE_RING_H

// An io_uring instance for one file write at a time. On failure, functions return a negated errno.

#include <liburing.h>
#include <stdbool.h>
#include <stdint.h>

// Every completion signals the eventfd `wake`.
int apus_write_ring_open(struct io_uring *ring, int wake);
void apus_write_ring_close(struct io_uring *ring);
// Submits a write. After a failure, the ring must be closed.
int apus_write_ring_start(
    struct io_uring *ring, int descriptor, const void *bytes, uint32_t count, int64_t offset);
// Returns false if the write has not completed. Otherwise `result` is the number of bytes written
// or a negated errno. Makes no system call unless `waits` is set.
bool apus_write_ring_take(struct io_uring *ring, bool waits, int32_t *result);

#endif
