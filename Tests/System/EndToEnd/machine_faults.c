// Preloaded into a node by machine_faults.py. The file that FAULTS names holds the error of the
// wall clock in seconds, the delay of each sync in milliseconds, whether the clock counts as
// synchronized, the errno of accept, and the faults of the disk under the directory DATA. The file
// that BOOT_ID names replaces the kernel's.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/timex.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static struct faults {
    int64_t clock_error, sync_delay, is_synchronized, accept_error;
    // Writes to the files that match `pattern` fail until `failures` has reached `failures_max`.
    int64_t failures, write_error, failures_max;
    // Zero leaves the quota, or the reported free space, as it is.
    int64_t quota, reported_free, reports_quota, skips_preallocation;
    char pattern[64];
} none;
static volatile struct faults *faults = &none;

__attribute__((constructor)) static void map_faults(void) {
    int file = open(getenv("FAULTS"), O_RDWR);
    faults = mmap(NULL, sizeof none, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    close(file);
}

// Waits in steps, so that a hung disk can recover.
static void delay(void) {
    for (int64_t waited = 0; waited < faults->sync_delay; waited += 10) usleep(10000);
}

int fsync(int file) { return delay(), syscall(SYS_fsync, file); }

int fdatasync(int file) { return delay(), syscall(SYS_fdatasync, file); }

static __thread int64_t used;

static int add_file(const char *path, const struct stat *facts, int kind) {
    used += facts->st_blocks * 512;
    return 0;
}

static int64_t quota_left(void) {
    used = 0;
    ftw(getenv("DATA"), add_file, 4);
    return used < faults->quota ? faults->quota - used : 0;
}

// Sets errno if the file may not be written up to `end`.
static int is_refused(int file, int64_t end, int is_write) {
    char link[32], path[512] = "";
    const char *data = getenv("DATA");
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) < 0 || strncmp(path, data, strlen(data))) return 0;
    if (is_write && faults->failures < faults->failures_max &&
        fnmatch((const char *)faults->pattern, path + strlen(data), 0) == 0) {
        faults->failures++;
        return errno = faults->write_error;
    }
    struct stat facts;
    if (faults->quota == 0 || fstat(file, &facts) < 0) return 0;
    return end - facts.st_blocks * 512 > quota_left() ? errno = EDQUOT : 0;
}

static int has_disk_faults(void) { return faults->failures_max || faults->quota; }

ssize_t write(int file, const void *bytes, size_t count) {
    if (has_disk_faults() && is_refused(file, lseek(file, 0, SEEK_CUR) + count, 1)) return -1;
    return syscall(SYS_write, file, bytes, count);
}

int fallocate(int file, int mode, off_t offset, off_t count) {
    if (faults->skips_preallocation) return 0;
    if (has_disk_faults() && is_refused(file, offset + count, 0)) return -1;
    return syscall(SYS_fallocate, file, mode, offset, count);
}

int statvfs(const char *path, struct statvfs *facts) {
    int (*original)(const char *, struct statvfs *) = dlsym(RTLD_NEXT, "statvfs");
    if (original(path, facts) < 0) return -1;
    if (faults->reported_free) facts->f_bavail = faults->reported_free / facts->f_frsize;
    if (faults->quota && faults->reports_quota) facts->f_bavail = quota_left() / facts->f_frsize;
    return 0;
}

ssize_t pwritev(int file, const struct iovec *parts, int count, off_t offset) {
    off_t end = offset;
    for (int index = 0; index < count; index++) end += parts[index].iov_len;
    if (has_disk_faults() && is_refused(file, end, 1)) return -1;
    if (fcntl(file, F_GETFL) & O_DSYNC) delay();
    return syscall(SYS_pwritev, file, parts, count, offset, 0);
}

int accept4(int listener, __SOCKADDR_ARG peer, socklen_t *size, int flags) {
    if (faults->accept_error == 0) return syscall(SYS_accept4, listener, peer, size, flags);
    errno = faults->accept_error;
    return -1;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*original)(clockid_t, struct timespec *);
    if (original == NULL) original = dlsym(RTLD_NEXT, "clock_gettime");
    int result = original(clock, time);
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
        time->tv_sec += faults->clock_error;
    return result;
}

enum {
    UNSYNCHRONIZED, SYNCHRONIZED, ONLY_ERROR_KNOWN, QUERY_KILLS, AWAITS_SERVER, FORBIDS_RESOURCES
};

int adjtimex(struct timex *state) {
    static const long errors[] = {
        [UNSYNCHRONIZED] = 16000000, [ONLY_ERROR_KNOWN] = 2000, [AWAITS_SERVER] = 2016,
        [FORBIDS_RESOURCES] = 16000000};
    if (faults->is_synchronized == QUERY_KILLS) return syscall(SYS_adjtimex, state);
    int status = faults->is_synchronized == SYNCHRONIZED ? 0 : STA_UNSYNC;
    if (faults->is_synchronized == AWAITS_SERVER) status |= STA_PLL;
    *state = (struct timex){.status = status, .maxerror = errors[faults->is_synchronized]};
    return status ? TIME_ERROR : TIME_OK;
}

// Runs after the constructor that maps `faults`.
__attribute__((constructor)) static void install_filter(void) {
    int forbids_more = faults->is_synchronized == FORBIDS_RESOURCES;
    if (faults->is_synchronized != QUERY_KILLS && !forbids_more) return;
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, forbids_more ? SYS_fchown : SYS_adjtimex, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K,
                 forbids_more ? SYS_sched_setaffinity : SYS_adjtimex, 1, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_adjtimex, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {sizeof code / sizeof code[0], code};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0) abort();
    if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) < 0) abort();
}

int open(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, int) : 0;
    va_end(rest);
    if (strcmp(path, "/proc/sys/kernel/random/boot_id") == 0) path = getenv("BOOT_ID");
    return openat(AT_FDCWD, path, flags, mode);
}

// The kernel compares a deadline with the true clock. One below 10^9 s is of the monotonic clock.
int pthread_cond_timedwait(
    pthread_cond_t *condition, pthread_mutex_t *lock, const struct timespec *end) {
    if (end->tv_sec < 1000000000)
        return pthread_cond_clockwait(condition, lock, CLOCK_MONOTONIC, end);
    struct timespec true_end = {end->tv_sec - faults->clock_error, end->tv_nsec};
    return pthread_cond_clockwait(condition, lock, CLOCK_REALTIME, &true_end);
}
