#ifndef APUS_CLINUX_SYSTEM_H
#define APUS_CLINUX_SYSTEM_H

// Wrappers for system calls that return a negated errno on failure, so that nothing can overwrite
// errno before it is read. The shims contain no policy.

#include <stddef.h>
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdlib.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

// One event from epoll_wait, without the packed union of `struct epoll_event`.
struct apus_ready {
    uint64_t token;
    uint32_t events;
};

enum {
    APUS_EPOLL_READ = 0x001,
    APUS_EPOLL_WRITE = 0x004,
    APUS_EPOLL_ERROR = 0x008,
    APUS_EPOLL_HANGUP = 0x010,
    APUS_EPOLL_READ_HANGUP = 0x2000,
};

int apus_epoll_create(void);
int apus_epoll_add(int epoll, int descriptor, uint32_t events, uint64_t token);
int apus_epoll_remove(int epoll, int descriptor);
// Waits at most `nanoseconds`, or indefinitely if it is negative.
int apus_epoll_wait(int epoll, struct apus_ready *ready, int limit, int64_t nanoseconds);

// One descriptor of apus_await_readable. A negative one is ignored.
struct apus_watch {
    int descriptor;
    short wanted;
    // Not zero if the descriptor is readable.
    short found;
};
// Waits as apus_epoll_wait does. Returns the number of readable descriptors, or a negated errno.
int apus_await_readable(struct apus_watch *watches, int count, int64_t nanoseconds);

int apus_eventfd(void);
int apus_eventfd_signal(int descriptor);
int apus_close(int descriptor);

// Creates a non-blocking, close-on-exec stream socket. `family` is AF_INET, AF_INET6 or AF_UNIX.
int apus_socket(int family);
// Creates a datagram socket. `family` is AF_INET or AF_INET6.
int apus_datagram_socket(int family);
int apus_bind(int descriptor, const struct sockaddr *address, uint32_t size);
int apus_listen(int descriptor, int backlog);
int apus_connect(int descriptor, const struct sockaddr *address, uint32_t size);
int apus_accept(int listener, struct sockaddr_storage *peer, uint32_t *size);
int apus_local_address(int descriptor, struct sockaddr_storage *address, uint32_t *size);
int apus_peer_address(int descriptor, struct sockaddr_storage *address, uint32_t *size);
int apus_set_option(int descriptor, int level, int name, int value);
// The bytes in a socket's send queue.
int apus_unacknowledged_bytes(int descriptor);
int apus_socket_error(int descriptor);
int apus_shutdown_write(int descriptor);
int apus_duplicate(int descriptor);

long apus_receive(int descriptor, void *bytes, size_t count);
long apus_send(int descriptor, const void *bytes, size_t count);
long apus_send_vector(int descriptor, const struct iovec *parts, int count);
// Receive or send one datagram. A receive returns the datagram's full size, even if it was
// truncated.
long apus_receive_from(
    int descriptor, void *bytes, size_t count, struct sockaddr_storage *from, uint32_t *size);
long apus_send_to(
    int descriptor, const void *bytes, size_t count, const struct sockaddr *to, uint32_t size);

// Resolves a host name to at most `limit` addresses, blocking on DNS. Returns their number, or an
// error code that apus_resolve_error describes.
int apus_resolve(const char *name, struct sockaddr_storage *addresses, int limit);
const char *apus_resolve_error(int result);
// Gets at most `limit` IP addresses of the interfaces that are up. Returns their number.
int apus_interface_addresses(struct sockaddr_storage *addresses, int limit);

// Clocks, all in nanoseconds: the boot clock, and the time since 1970.
uint64_t apus_boot_clock(void);
uint64_t apus_wall_clock(void);
// Any thread may read the CPU time of the thread that called apus_own_cpu_clock. It is 0 once that
// thread has exited.
int apus_own_cpu_clock(void);
uint64_t apus_cpu_time(int clock);
// 1 if a time service keeps the wall clock synchronized. 0 if not, or if the call is forbidden.
int apus_clock_is_synchronized(void);

// CPU affinity: the number of CPUs that this thread may run on, the `position`-th of those CPUs,
// and pinning the thread to one CPU.
int apus_allowed_cpu_count(void);
int apus_allowed_cpu(int position);
int apus_pin_thread(int cpu);

// Starts a thread with all signals blocked, so that signals go to the main thread. Join the handle
// with apus_join_thread. Returns 0 or a negated errno.
int apus_start_thread(void *(*body)(void *), void *argument, uint64_t *handle);
int apus_join_thread(uint64_t handle);

// apus_block_signals blocks SIGTERM, SIGINT and SIGHUP for this thread and the threads that it
// starts later. apus_next_signal waits for the next of these signals and returns it.
int apus_block_signals(void);
int apus_next_signal(void);
// Like apus_next_signal, but returns -EAGAIN after the timeout, or -EINTR if another signal
// interrupts the wait.
int apus_next_signal_within(int64_t nanoseconds);
// Gives this thread the main thread's CPU affinity, and blocks only SIGTERM, SIGINT and SIGHUP. A
// program that the thread executes inherits both settings.
void apus_resemble_main_thread(void);
// Ignores SIGPIPE, so that writing to a closed pipe or socket returns an error instead of killing
// the process.
void apus_ignore_broken_pipes(void);

void apus_name_thread(const char *name);
// Reduces this thread's timer slack (50 microseconds by default), so that the kernel does not delay
// its timers to save wake-ups.
void apus_be_punctual(void);
// Waits until an eventfd or the other descriptor is readable, and resets the eventfd. A negative
// descriptor is ignored.
void apus_eventfd_wait(int descriptor, int other, int milliseconds);
// Sleeps for the given time, or until a signal arrives.
void apus_pause(int64_t nanoseconds);
// Sleeps while `*word` is `value`, for at most `nanoseconds`, or indefinitely if that is negative.
// It may return early. Whoever changes the word must call apus_futex_wake.
void apus_futex_wait(uint32_t *word, uint32_t value, int64_t nanoseconds);
void apus_futex_wake(uint32_t *word);
uint64_t apus_thread_number(void);

// Returns freed memory to the kernel on a separate thread. Does nothing if a trim is already
// running.
void apus_trim_memory(void);
// Sets how long the allocator keeps a freed large block for reuse. Initially that is 0.
void apus_keep_large_blocks(size_t milliseconds);

// The soft and hard limits on open descriptors. Setting the soft limit returns 0 or a negated
// errno.
uint64_t apus_descriptor_limit(void);
uint64_t apus_descriptor_hard_limit(void);
int apus_set_descriptor_limit(uint64_t limit);
// Grows the kernel's descriptor table to `count` entries. `count` must be within the soft limit.
int apus_reserve_descriptors(uint64_t count);
// Makes a child close all descriptors from `first` on. Returns 0 or a negated errno.
int apus_spawn_close_from(posix_spawn_file_actions_t *actions, int first);

#endif
