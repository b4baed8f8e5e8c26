#ifndef APUS_CLINUX_URING_H
#define APUS_CLINUX_URING_H

// Shims for io_uring. Requests are inline functions, because they run several times per turn. The
// caller must not prepare more requests than the ring has entries.
//
// A ring is not tied to a thread, but only one thread may use it at a time.

#include <liburing.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/uio.h>

#ifndef IORING_SETUP_DEFER_TASKRUN
#error "Apus needs liburing 2.3 or newer (Debian 12, Ubuntu 24.04)"
#endif

struct apus_uring {
    struct io_uring ring;
};

// Returns 0 if this process may use io_uring and the kernel is recent enough, or a negated errno.
int apus_uring_probe(void);

// apus_uring_open returns 0 or a negated errno.
int apus_uring_open(struct apus_uring *uring, uint32_t entries);
void apus_uring_close(struct apus_uring *uring);

// Submits the prepared socket requests, none of which waits, and stores the result of each in
// `results[token]`. Returns 0 or a negated errno.
int apus_uring_run(struct apus_uring *uring, int32_t *results);

static inline void apus_uring_receive(
    struct apus_uring *uring, int descriptor, void *bytes, uint32_t count, uint64_t token) {
    struct io_uring_sqe *entry = io_uring_get_sqe(&uring->ring);
    io_uring_prep_recv(entry, descriptor, bytes, count, MSG_DONTWAIT);
    entry->user_data = token;
}

static inline void apus_uring_send(
    struct apus_uring *uring, int descriptor, const void *bytes, uint32_t count,
    uint64_t token) {
    struct io_uring_sqe *entry = io_uring_get_sqe(&uring->ring);
    io_uring_prep_send(entry, descriptor, bytes, count, MSG_DONTWAIT | MSG_NOSIGNAL);
    entry->user_data = token;
}

// `message` and its iovecs must stay valid until the request has run.
static inline void apus_uring_send_vector(
    struct apus_uring *uring, int descriptor, const struct msghdr *message, uint64_t token) {
    struct io_uring_sqe *entry = io_uring_get_sqe(&uring->ring);
    io_uring_prep_sendmsg(entry, descriptor, message, MSG_DONTWAIT | MSG_NOSIGNAL);
    entry->user_data = token;
}

// Submits a file write. With `on_kernel_thread`, the submitting thread does not enter the file
// system at all. Returns 0 or a negated errno.
int apus_uring_write(
    struct apus_uring *uring, int descriptor, const void *bytes, uint32_t count, int64_t offset,
    bool on_kernel_thread);

// Waits at most `nanoseconds` for a completion, and leaves it in the ring.
void apus_uring_wait(struct apus_uring *uring, int64_t nanoseconds);

static inline bool apus_uring_has_completion(struct apus_uring *uring) {
    return io_uring_cq_ready(&uring->ring) > 0;
}

// Removes the oldest completion, which must exist, and returns its result.
static inline int32_t apus_uring_take_result(struct apus_uring *uring) {
    struct io_uring_cq *queue = &uring->ring.cq;
    int32_t result = queue->cqes[*queue->khead & *queue->kring_mask].res;
    io_uring_cq_advance(&uring->ring, 1);
    return result;
}

#endif
