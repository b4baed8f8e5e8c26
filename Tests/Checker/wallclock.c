// Preloaded into a node: its wall clock is ahead by the seconds in the file that WALL_CLOCK_FILE
// names (one int64, which may be overwritten at any time). All other clocks stay as they are.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const int64_t none = 0;
static const volatile int64_t *ahead = &none;
static int (*read_clock)(clockid_t, struct timespec *);

__attribute__((constructor)) static void begin(void) {
    const char *path = getenv("WALL_CLOCK_FILE");
    int file = path ? open(path, O_RDONLY) : -1;
    void *mapped = mmap(NULL, sizeof *ahead, PROT_READ, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    close(file);
    ahead = mapped;
    read_clock = dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    // The allocator asks before `begin` has run.
    int result = read_clock ? read_clock(clock, now) : syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        now->tv_sec += *ahead;
    }
    return result;
}

int gettimeofday(struct timeval *value, void *zone) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    TIMESPEC_TO_TIMEVAL(value, &now);
    return 0;
}

time_t time(time_t *value) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (value) *value = now.tv_sec;
    return now.tv_sec;
}

// Deadlines go to the kernel, which has the true time. One of less than 30 years is monotonic.
int pthread_cond_timedwait(
    pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
    int is_wall = deadline->tv_sec > 1000000000;
    struct timespec end = {deadline->tv_sec - (is_wall ? *ahead : 0), deadline->tv_nsec};
    return pthread_cond_clockwait(
        condition, mutex, is_wall ? CLOCK_REALTIME : CLOCK_MONOTONIC, &end);
}

int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    struct timespec end = {deadline->tv_sec - *ahead, deadline->tv_nsec};
    return sem_clockwait(semaphore, CLOCK_REALTIME, &end);
}
