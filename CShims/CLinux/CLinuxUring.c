#define _GNU_SOURCE
#include "CLinuxUring.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

// Available since Linux 6.15, but missing from the liburing 2.3 headers.
#define APUS_FEAT_NO_IOWAIT (1U << 17)
#define APUS_ENTER_NO_IOWAIT (1U << 7)
// A call that yields fewer completions has run all deferred work.
#define APUS_DEFERRED_BATCH_MIN 16

static int give_buffers(struct apus_uring *uring) {
    size_t size = uring->buffer_count * sizeof(struct io_uring_buf);
    uring->buffers_size =
        (uint64_t)uring->buffer_count * (uring->headroom + uring->buffer_size);
    void *ring = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_ANONYMOUS | MAP_PRIVATE, -1, 0);
    if (ring == MAP_FAILED) return -errno;
    uring->buffers = ring;
    void *memory = mmap(
        NULL, uring->buffers_size, PROT_READ | PROT_WRITE, MAP_ANONYMOUS | MAP_PRIVATE, -1, 0);
    if (memory == MAP_FAILED) return -errno;
    uring->memory = memory;
    struct io_uring_buf_reg registration = {
        .ring_addr = (uint64_t)(uintptr_t)uring->buffers, .ring_entries = uring->buffer_count};
    int result = io_uring_register_buf_ring(&uring->ring, &registration, 0);
    if (result < 0) return result;
    io_uring_buf_ring_init(uring->buffers);
    for (uint32_t index = 0; index < uring->buffer_count; index++)
        apus_uring_return_buffer(uring, index);
    return 0;
}

int apus_uring_open(
    struct apus_uring *uring, uint32_t entries, uint32_t completions,
    uint32_t buffer_count, uint32_t buffer_size, uint32_t headroom) {
    memset(uring, 0, sizeof *uring);
    struct io_uring_params parameters = {
        .flags = IORING_SETUP_CQSIZE | IORING_SETUP_SUBMIT_ALL | IORING_SETUP_SINGLE_ISSUER
            | IORING_SETUP_DEFER_TASKRUN,
        .cq_entries = completions};
    int result = io_uring_queue_init_params(entries, &uring->ring, &parameters);
    if (result < 0) return result;
    uring->buffer_count = buffer_count;
    uring->buffer_size = buffer_size;
    uring->headroom = headroom;
    result = give_buffers(uring);
    if (result < 0) apus_uring_close(uring);
    return result;
}

void apus_uring_close(struct apus_uring *uring) {
    io_uring_queue_exit(&uring->ring);
    if (uring->buffers)
        munmap(uring->buffers, uring->buffer_count * sizeof(struct io_uring_buf));
    if (uring->memory) munmap(uring->memory, uring->buffers_size);
    uring->buffers = NULL;
    uring->memory = NULL;
}

void apus_uring_limit_receives(struct apus_uring *uring, uint32_t bytes) {
    // Probe with an invalid descriptor. A kernel that does not support the limit rejects the
    // request before it checks the descriptor.
    uring->receive_limit = bytes;
    apus_uring_receive(uring, -1, 0);
    struct apus_completion completion;
    bool is_supported = io_uring_submit_and_wait(&uring->ring, 1) == 1
        && apus_uring_next(uring, &completion) && completion.result == -EBADF;
    if (!is_supported) uring->receive_limit = 0;
}

// Submits and waits like io_uring_submit_and_wait_timeout, but the kernel accounts the wait as idle
// time instead of iowait. liburing 2.3 has no way to pass that flag.
static int wait_as_idle(struct io_uring *ring, uint32_t count, int64_t nanoseconds) {
    struct io_uring_sq *queue = &ring->sq;
    queue->sqe_head = queue->sqe_tail;
    io_uring_smp_store_release(queue->ktail, queue->sqe_tail);
    struct __kernel_timespec time = {
        .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    struct io_uring_getevents_arg argument = {
        .ts = nanoseconds < 0 ? 0 : (uint64_t)(uintptr_t)&time};
    long result = syscall(
        SYS_io_uring_enter, ring->ring_fd, queue->sqe_tail - *queue->khead, count,
        IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG | APUS_ENTER_NO_IOWAIT, &argument,
        sizeof argument);
    return result < 0 ? -errno : 0;
}

// Whether another batch of completions fits: a quarter of the buffers is free, and the completions
// that wait are no more than one turn handles.
static bool has_room_for_batch(struct apus_uring *uring) {
    if (io_uring_cq_ready(&uring->ring) >= 2 * uring->buffer_count) return false;
    uint32_t head, held = 0;
    struct io_uring_cqe *entry;
    io_uring_for_each_cqe(&uring->ring, head, entry) {
        if (entry->flags & IORING_CQE_F_BUFFER) held++;
    }
    return held < uring->buffer_count / 4 * 3;
}

// Recent kernels run only some 20 deferred receives per call. A loop with long turns would read
// that many sockets a turn, however many are ready. This collects further batches.
//
// A receive yields no completion if the loop has read its socket early (see EarlyReads). After a
// call that had to leave receives behind, a small batch therefore does not show that all have run.
static void collect_deferred(struct apus_uring *uring, uint32_t ready_before) {
    // Each loop has its own thread.
    static _Thread_local bool is_behind;
    uint32_t batch_min = is_behind ? 1 : APUS_DEFERRED_BATCH_MIN;
    uint32_t ready = io_uring_cq_ready(&uring->ring);
    while (ready - ready_before >= batch_min && has_room_for_batch(uring)) {
        if (io_uring_get_events(&uring->ring) < 0) return;
        ready_before = ready;
        ready = io_uring_cq_ready(&uring->ring);
    }
    is_behind = ready - ready_before >= batch_min;
}

int apus_uring_wait(struct apus_uring *uring, int64_t nanoseconds) {
    return apus_uring_wait_for(uring, 1, nanoseconds);
}

int apus_uring_wait_for(struct apus_uring *uring, uint32_t count, int64_t nanoseconds) {
    uint32_t ready_before = io_uring_cq_ready(&uring->ring);
    int result;
    if (nanoseconds == 0) {
        result = io_uring_submit_and_get_events(&uring->ring);
    } else if (uring->ring.features & APUS_FEAT_NO_IOWAIT) {
        result = wait_as_idle(&uring->ring, count, nanoseconds);
    } else if (nanoseconds < 0) {
        result = io_uring_submit_and_wait(&uring->ring, count);
    } else {
        struct __kernel_timespec time = {
            .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
        struct io_uring_cqe *entry;
        result = io_uring_submit_and_wait_timeout(&uring->ring, &entry, count, &time, NULL);
    }
    if (uring->buffers) collect_deferred(uring, ready_before);
    return result < 0 ? result : 0;
}

int apus_uring_submit(struct apus_uring *uring) {
    int result = io_uring_submit(&uring->ring);
    return result < 0 ? result : 0;
}
