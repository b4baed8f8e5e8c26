#define _GNU_SOURCE
#include "CLinuxWriteRing.h"

#include <errno.h>

int apus_write_ring_open(struct io_uring *ring, int wake) {
    // The kernel posts the completion when the thread next wakes or leaves the kernel, without
    // interrupting it.
    int result = io_uring_queue_init(2, ring, IORING_SETUP_COOP_TASKRUN);
    if (result < 0) return result;
    result = io_uring_register_eventfd(ring, wake);
    if (result < 0) io_uring_queue_exit(ring);
    return result;
}

void apus_write_ring_close(struct io_uring *ring) { io_uring_queue_exit(ring); }

int apus_write_ring_start(
    struct io_uring *ring, int descriptor, const void *bytes, uint32_t count, int64_t offset) {
    struct io_uring_sqe *entry = io_uring_get_sqe(ring);
    if (!entry) return -EBUSY;
    io_uring_prep_write(entry, descriptor, bytes, count, (uint64_t)offset);
    int result = io_uring_submit(ring);
    return result == 1 ? 0 : result < 0 ? result : -EAGAIN;
}

bool apus_write_ring_take(struct io_uring *ring, bool waits, int32_t *result) {
    struct io_uring_cqe *entry;
    int code;
    do {
        code = waits ? io_uring_wait_cqe(ring, &entry) : io_uring_peek_cqe(ring, &entry);
    } while (code == -EINTR);
    if (code < 0) return false;
    *result = entry->res;
    io_uring_cqe_seen(ring, entry);
    return true;
}
