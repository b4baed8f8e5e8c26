#define _GNU_SOURCE
#include "CLinuxSystem.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <linux/futex.h>
#include <malloc.h>
#include <net/if.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static inline int checked(int result) { return result < 0 ? -errno : result; }

int apus_epoll_create(void) { return checked(epoll_create1(EPOLL_CLOEXEC)); }

int apus_epoll_add(int epoll, int descriptor, uint32_t events, uint64_t token) {
    struct epoll_event event = {.events = events, .data = {.u64 = token}};
    return checked(epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event));
}

int apus_epoll_remove(int epoll, int descriptor) {
    return checked(epoll_ctl(epoll, EPOLL_CTL_DEL, descriptor, NULL));
}

#define APUS_SHORT_WAIT_NANOSECONDS 5000000

_Static_assert(sizeof(struct apus_watch) == sizeof(struct pollfd), "a watch is a pollfd");

int apus_await_readable(struct apus_watch *watches, int count, int64_t nanoseconds) {
    for (int index = 0; index < count; index++) watches[index].wanted = POLLIN;
    struct timespec time = {
        .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    int found = ppoll((struct pollfd *)watches, count, nanoseconds < 0 ? NULL : &time, NULL);
    return found < 0 ? -errno : found;
}

int apus_epoll_wait(int epoll, struct apus_ready *ready, int limit, int64_t nanoseconds) {
    struct epoll_event events[512];
    if (limit > 512) limit = 512;
    struct timespec time = {
        .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    int count = epoll_pwait2(epoll, events, limit, nanoseconds < 0 ? NULL : &time, NULL);
    if (count < 0 && (errno == ENOSYS || errno == EPERM)) {
        // Kernels before 5.11 and some seccomp filters lack epoll_pwait2. epoll_wait rounds up to
        // whole milliseconds, which would distort a short wait, so ppoll does that waiting.
        if (nanoseconds > 0 && nanoseconds < APUS_SHORT_WAIT_NANOSECONDS) {
            struct pollfd entry = {.fd = epoll, .events = POLLIN};
            int polled = ppoll(&entry, 1, &time, NULL);
            if (polled == 0) return 0;
            if (polled > 0) nanoseconds = 0;
        }
        int64_t milliseconds = nanoseconds < 0 ? -1 : (nanoseconds + 999999) / 1000000;
        if (milliseconds > INT32_MAX) milliseconds = INT32_MAX;
        count = epoll_wait(epoll, events, limit, (int)milliseconds);
    }
    if (count < 0) return -errno;
    for (int index = 0; index < count; index++) {
        ready[index].token = events[index].data.u64;
        ready[index].events = events[index].events;
    }
    return count;
}

int apus_eventfd(void) { return checked(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)); }

int apus_eventfd_signal(int descriptor) {
    uint64_t one = 1;
    return write(descriptor, &one, sizeof one) < 0 ? -errno : 0;
}

int apus_close(int descriptor) { return checked(close(descriptor)); }

int apus_socket(int family) {
    return checked(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

int apus_datagram_socket(int family) {
    return checked(socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

int apus_bind(int descriptor, const struct sockaddr *address, uint32_t size) {
    return checked(bind(descriptor, address, size));
}

int apus_listen(int descriptor, int backlog) { return checked(listen(descriptor, backlog)); }

int apus_connect(int descriptor, const struct sockaddr *address, uint32_t size) {
    return checked(connect(descriptor, address, size));
}

int apus_accept(int listener, struct sockaddr_storage *peer, uint32_t *size) {
    *size = sizeof *peer;
    return checked(
        accept4(listener, (struct sockaddr *)peer, size, SOCK_NONBLOCK | SOCK_CLOEXEC));
}

int apus_local_address(int descriptor, struct sockaddr_storage *address, uint32_t *size) {
    *size = sizeof *address;
    return checked(getsockname(descriptor, (struct sockaddr *)address, size));
}

int apus_peer_address(int descriptor, struct sockaddr_storage *address, uint32_t *size) {
    *size = sizeof *address;
    return checked(getpeername(descriptor, (struct sockaddr *)address, size));
}

int apus_unacknowledged_bytes(int descriptor) {
    int count = 0;
    return ioctl(descriptor, TIOCOUTQ, &count) == 0 ? count : -errno;
}

int apus_set_option(int descriptor, int level, int name, int value) {
    return checked(setsockopt(descriptor, level, name, &value, sizeof value));
}

int apus_socket_error(int descriptor) {
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &size) < 0) return errno;
    return error;
}


int apus_shutdown_write(int descriptor) { return checked(shutdown(descriptor, SHUT_WR)); }

int apus_duplicate(int descriptor) { return checked(fcntl(descriptor, F_DUPFD_CLOEXEC, 0)); }

long apus_receive(int descriptor, void *bytes, size_t count) {
    long result = recv(descriptor, bytes, count, MSG_DONTWAIT);
    return result < 0 ? -errno : result;
}

long apus_send(int descriptor, const void *bytes, size_t count) {
    long result = send(descriptor, bytes, count, MSG_DONTWAIT | MSG_NOSIGNAL);
    return result < 0 ? -errno : result;
}

long apus_send_vector(int descriptor, const struct iovec *parts, int count) {
    struct msghdr message = {.msg_iov = (struct iovec *)parts, .msg_iovlen = (size_t)count};
    long result = sendmsg(descriptor, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
    return result < 0 ? -errno : result;
}

long apus_receive_from(
    int descriptor, void *bytes, size_t count, struct sockaddr_storage *from, uint32_t *size) {
    *size = sizeof *from;
    long result = recvfrom(
        descriptor, bytes, count, MSG_DONTWAIT | MSG_TRUNC, (struct sockaddr *)from, size);
    return result < 0 ? -errno : result;
}

long apus_send_to(
    int descriptor, const void *bytes, size_t count, const struct sockaddr *to, uint32_t size) {
    long result = sendto(descriptor, bytes, count, MSG_DONTWAIT | MSG_NOSIGNAL, to, size);
    return result < 0 ? -errno : result;
}

int apus_resolve(const char *name, struct sockaddr_storage *addresses, int limit) {
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *found = NULL;
    int result = getaddrinfo(name, NULL, &hints, &found);
    if (result != 0) return result;
    int count = 0;
    for (struct addrinfo *next = found; next && count < limit; next = next->ai_next) {
        if (next->ai_addrlen > sizeof *addresses) continue;
        memset(&addresses[count], 0, sizeof *addresses);
        memcpy(&addresses[count++], next->ai_addr, next->ai_addrlen);
    }
    freeaddrinfo(found);
    return count;
}

const char *apus_resolve_error(int result) { return gai_strerror(result); }

int apus_interface_addresses(struct sockaddr_storage *addresses, int limit) {
    struct ifaddrs *found = NULL;
    if (getifaddrs(&found) < 0) return -errno;
    int count = 0;
    for (struct ifaddrs *next = found; next && count < limit; next = next->ifa_next) {
        if (next->ifa_addr == NULL || !(next->ifa_flags & IFF_UP)) continue;
        int family = next->ifa_addr->sa_family;
        if (family != AF_INET && family != AF_INET6) continue;
        size_t size = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
        memset(&addresses[count], 0, sizeof *addresses);
        memcpy(&addresses[count++], next->ifa_addr, size);
    }
    freeifaddrs(found);
    return count;
}

static inline uint64_t read_clock(clockid_t clock) {
    struct timespec time;
    if (clock_gettime(clock, &time) < 0) return 0;
    return (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
}

uint64_t apus_boot_clock(void) { return read_clock(CLOCK_BOOTTIME); }
uint64_t apus_wall_clock(void) { return read_clock(CLOCK_REALTIME); }
uint64_t apus_cpu_time(int clock) { return read_clock(clock); }

int apus_own_cpu_clock(void) {
    clockid_t clock = CLOCK_THREAD_CPUTIME_ID;
    pthread_getcpuclockid(pthread_self(), &clock);
    return clock;
}

// Whether the process may make the system calls of `attempt`, which returns -1 if one fails. A
// filter such as systemd's ~@resources kills the caller, so a child process tries them. The child
// reports through a pipe, because an embedding program may collect exit statuses itself.
static int filter_allows(int (*attempt)(void)) {
    if (prctl(PR_GET_SECCOMP) == 0) return 1;
    int ends[2];
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0) return 0;
    char survived = 1;
    pid_t child = fork();
    if (child == 0) {
        prctl(PR_SET_DUMPABLE, 0);
        signal(SIGSYS, SIG_DFL);
        _exit(attempt() < 0 || write(ends[1], &survived, 1) != 1);
    }
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {}
    int is_allowed = read(ends[0], &survived, 1) == 1;
    close(ends[0]);
    close(ends[1]);
    return is_allowed;
}

static int may_set_priority;

static int repeat_priority(void) {
    return (int)syscall(SYS_setpriority, PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0));
}

static void probe_priority(void) { may_set_priority = filter_allows(repeat_priority); }

// Replaces the C library's function, because libdispatch calls it in each thread of Swift's pool.
int setpriority(__priority_which_t which, id_t who, int niceness) {
    static pthread_once_t probed = PTHREAD_ONCE_INIT;
    pthread_once(&probed, probe_priority);
    if (may_set_priority) return (int)syscall(SYS_setpriority, which, who, niceness);
    errno = EPERM;
    return -1;
}

static int may_query_clock;

static int query_clock(void) {
    struct timex state = {0};
    return adjtimex(&state);
}

static void probe_clock_query(void) { may_query_clock = filter_allows(query_clock); }

// In microseconds. The kernel reports this error for a clock that no time service maintains.
static const long unknown_clock_error = 16000000;

int apus_clock_is_synchronized(void) {
    static pthread_once_t probed = PTHREAD_ONCE_INIT;
    pthread_once(&probed, probe_clock_query);
    struct timex state = {0};
    int result = may_query_clock ? adjtimex(&state) : -1;
    if (result < 0 || state.maxerror >= unknown_clock_error) return 0;
    // chrony without rtcsync sets the error, but leaves the status at TIME_ERROR. So does an ntpd
    // that has reached no server yet, which differs from chrony in setting STA_PLL.
    return result != TIME_ERROR || (state.maxerror > 0 && !(state.status & STA_PLL));
}

int apus_allowed_cpu_count(void) {
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof set, &set) < 0) return 1;
    return CPU_COUNT(&set);
}

int apus_allowed_cpu(int position) {
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof set, &set) < 0) return -1;
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
        if (CPU_ISSET(cpu, &set) && position-- == 0) return cpu;
    return -1;
}

static int is_affinity_allowed;

static int repeat_affinity(void) {
    cpu_set_t set;
    return sched_getaffinity(0, sizeof set, &set) < 0 ? -1 : sched_setaffinity(0, sizeof set, &set);
}

static void probe_affinity(void) { is_affinity_allowed = filter_allows(repeat_affinity); }

static int set_affinity(const cpu_set_t *set) {
    static pthread_once_t probed = PTHREAD_ONCE_INIT;
    pthread_once(&probed, probe_affinity);
    return is_affinity_allowed ? checked(sched_setaffinity(0, sizeof *set, set)) : -EPERM;
}

int apus_pin_thread(int cpu) {
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET(cpu, &set);
    return set_affinity(&set);
}

int apus_start_thread(void *(*body)(void *), void *argument, uint64_t *handle) {
    sigset_t all, before;
    pthread_t thread;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&thread, NULL, body, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error == 0) *handle = (uint64_t)thread;
    return -error;
}

int apus_join_thread(uint64_t handle) { return -pthread_join((pthread_t)handle, NULL); }

static sigset_t operator_signals(void) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    return set;
}

int apus_block_signals(void) {
    sigset_t set = operator_signals();
    return -pthread_sigmask(SIG_BLOCK, &set, NULL);
}

int apus_next_signal(void) {
    sigset_t set = operator_signals();
    int number = 0;
    int error = sigwait(&set, &number);
    return error ? -error : number;
}

int apus_next_signal_within(int64_t nanoseconds) {
    struct timespec time = {
        .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    sigset_t set = operator_signals();
    int number = sigtimedwait(&set, NULL, &time);
    return checked(number);
}

void apus_resemble_main_thread(void) {
    sigset_t set = operator_signals();
    pthread_sigmask(SIG_SETMASK, &set, NULL);
    cpu_set_t cpus;
    if (sched_getaffinity(getpid(), sizeof cpus, &cpus) == 0) set_affinity(&cpus);
}

void apus_ignore_broken_pipes(void) { signal(SIGPIPE, SIG_IGN); }

void apus_name_thread(const char *name) { pthread_setname_np(pthread_self(), name); }

void apus_be_punctual(void) { prctl(PR_SET_TIMERSLACK, 1000UL, 0UL, 0UL, 0UL); }

void apus_eventfd_wait(int descriptor, int other, int milliseconds) {
    struct pollfd entries[] = {
        {.fd = descriptor, .events = POLLIN}, {.fd = other, .events = POLLIN}};
    eventfd_t signals;
    if (poll(entries, 2, milliseconds) > 0 && entries[0].revents) {
        eventfd_read(descriptor, &signals);
    }
}

void apus_pause(int64_t nanoseconds) {
    struct timespec time = {
        .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    nanosleep(&time, NULL);
}

void apus_futex_wait(uint32_t *word, uint32_t value, int64_t nanoseconds) {
    struct timespec time = {
        .tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    syscall(SYS_futex, word, FUTEX_WAIT_PRIVATE, value, nanoseconds < 0 ? NULL : &time, NULL, 0);
}

void apus_futex_wake(uint32_t *word) {
    syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, INT_MAX, NULL, NULL, 0);
}

uint64_t apus_thread_number(void) { return (uint64_t)syscall(SYS_gettid); }

uint64_t apus_descriptor_limit(void) {
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) < 0 ? 1024 : limit.rlim_cur;
}

uint64_t apus_descriptor_hard_limit(void) {
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) < 0 ? 1024 : limit.rlim_max;
}

int apus_set_descriptor_limit(uint64_t count) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0) return -errno;
    limit.rlim_cur = count;
    return checked(setrlimit(RLIMIT_NOFILE, &limit));
}

int apus_reserve_descriptors(uint64_t count) {
    if (count == 0 || count > INT32_MAX) return -EINVAL;
    int first = eventfd(0, EFD_CLOEXEC);
    if (first < 0) return -errno;
    // The kernel grows the table until it can hold this descriptor number, and never shrinks it.
    int last = fcntl(first, F_DUPFD_CLOEXEC, (int)(count - 1));
    int result = last < 0 ? -errno : 0;
    if (last >= 0) close(last);
    close(first);
    return result;
}

int apus_spawn_close_from(posix_spawn_file_actions_t *actions, int first) {
    return -posix_spawn_file_actions_addclosefrom_np(actions, first);
}

// The broker is linked with jemalloc, but tools and tests are not. jemalloc reads this
// configuration at startup. It enables a background thread that returns long-unused memory to the
// kernel. Large blocks come from one arena, so that any thread reuses them. Otherwise the arena of
// each thread would keep its own peak. The threshold is above the buffers of small messages.
extern const char *malloc_conf;
const char *malloc_conf =
    "background_thread:true,max_background_threads:1,oversize_threshold:655360";
int mallctl(const char *name, void *old, size_t *old_size, void *new, size_t new_size)
    __attribute__((weak));

static void set_arena(unsigned arena, const char *option, size_t value) {
    char name[64];
    snprintf(name, sizeof name, "arena.%u.%s", arena, option);
    mallctl(name, NULL, NULL, &value, sizeof value);
}

void apus_keep_large_blocks(size_t milliseconds) {
    if (!mallctl) return;
    // The arena is created for its first block.
    void *block = malloc(1 << 20);
    unsigned arena = 0;
    size_t size = sizeof arena;
    if (block && mallctl("arenas.lookup", &arena, &size, &block, sizeof block) == 0) {
        set_arena(arena, "dirty_decay_ms", milliseconds);
        set_arena(arena, "oversize_threshold", SIZE_MAX);
    }
    free(block);
}

static int is_trimming = 0;

static void *trim(void *unused) {
    (void)unused;
    if (mallctl) {
        mallctl("arena.4096.purge", NULL, NULL, NULL, 0); // 4096 means all arenas.
    } else {
        malloc_trim(0);
    }
    __atomic_store_n(&is_trimming, 0, __ATOMIC_RELEASE);
    return NULL;
}

void apus_trim_memory(void) {
    // The blocks that this thread has freed last are still in its own cache.
    if (mallctl) mallctl("thread.tcache.flush", NULL, NULL, NULL, 0);
    if (__atomic_exchange_n(&is_trimming, 1, __ATOMIC_ACQUIRE)) return;
    uint64_t thread = 0;
    if (apus_start_thread(trim, NULL, &thread) == 0) {
        pthread_detach((pthread_t)thread);
    } else {
        __atomic_store_n(&is_trimming, 0, __ATOMIC_RELEASE);
    }
}
