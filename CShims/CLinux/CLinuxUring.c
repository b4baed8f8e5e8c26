#define _GNU_SOURCE
#include "CLinuxUring.h"

#include <errno.h>
#include <sched.h>

int apus_uring_probe(void) {
    // Only Linux 6.1 and later accept these flags. No other ring needs them.
    struct io_uring ring;
    int result =
        io_uring_queue_init(2, &ring, IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN);
    if (result < 0) return result;
    // A seccomp filter may allow io_uring_setup but deny io_uring_enter.
    result = io_uring_get_events(&ring);
    io_uring_queue_exit(&ring);
    return result < 0 ? result : 0;
}

int apus_uring_open(struct apus_uring *uring, uint32_t entries) {
    return io_uring_queue_init(entries, &uring->ring, IORING_SETUP_SUBMIT_ALL);
}

void apus_uring_close(struct apus_uring *uring) { io_uring_queue_exit(&uring->ring); }

// Submits the prepared requests, and tries again while the kernel lacks the memory for them.
static int submit(struct io_uring *ring, uint32_t completions) {
    while (true) {
        int result = io_uring_submit_and_wait(ring, completions);
        if (result >= 0) return 0;
        if (result != -EINTR && result != -EAGAIN && result != -ENOMEM) return result;
        sched_yield();
    }
}

int apus_uring_run(struct apus_uring *uring, int32_t *results) {
    struct io_uring *ring = &uring->ring;
    for (uint32_t open = io_uring_sq_ready(ring); open > 0;) {
        int result = submit(ring, open);
        if (result < 0) return result;
        uint32_t head, count = 0;
        struct io_uring_cqe *entry;
        io_uring_for_each_cqe(ring, head, entry) {
            results[entry->user_data] = entry->res;
            count++;
        }
        io_uring_cq_advance(ring, count);
        open -= count;
    }
    return 0;
}

int apus_uring_write(
    struct apus_uring *uring, int descriptor, const void *bytes, uint32_t count, int64_t offset,
    bool on_kernel_thread) {
    struct io_uring_sqe *entry = io_uring_get_sqe(&uring->ring);
    io_uring_prep_write(entry, descriptor, bytes, count, (uint64_t)offset);
    if (on_kernel_thread) entry->flags |= IOSQE_ASYNC;
    entry->user_data = 0;
    return submit(&uring->ring, 0);
}

void apus_uring_wait(struct apus_uring *uring, int64_t nanoseconds) {
    struct __kernel_timespec time = {
        .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    struct io_uring_cqe *entry;
    io_uring_wait_cqe_timeout(&uring->ring, &entry, &time);
}
