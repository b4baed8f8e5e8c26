// A clock that depends only on how often it is read. With the real clock, a run under callgrind or
// on a busy machine fires more periodic timers, and their cost is added to the operation's.
#define _GNU_SOURCE
#include "CMallocCount.h"

#include <dlfcn.h>
#include <stdatomic.h>
#include <stddef.h>
#include <time.h>

#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define HAS_SANITIZER 1
#endif
#endif

static const uint64_t second = 1000000000u;

// Nanoseconds since the virtual boot; 0 while the thread uses the real clock.
static _Thread_local uint64_t virtual_now;

void CMallocCount_useVirtualClock(bool isOn) { virtual_now = isOn ? 1000 * second : 0; }

#ifndef HAS_SANITIZER

static const uint64_t step = 2000;
static const time_t boot_wall_seconds = 1700000000;

typedef int (*ClockReader)(clockid_t, struct timespec *);

static int read_real_clock(clockid_t clock, struct timespec *time) {
    static _Atomic(ClockReader) known;
    ClockReader reader = atomic_load_explicit(&known, memory_order_relaxed);
    if (reader == NULL) {
        reader = (ClockReader)dlsym(RTLD_NEXT, "clock_gettime");
        atomic_store_explicit(&known, reader, memory_order_relaxed);
    }
    return reader(clock, time);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    bool is_wall = clock == CLOCK_REALTIME;
    if (virtual_now == 0 || !(is_wall || clock == CLOCK_BOOTTIME || clock == CLOCK_MONOTONIC)) {
        return read_real_clock(clock, time);
    }
    virtual_now += step;
    time->tv_sec = (time_t)(virtual_now / second) + (is_wall ? boot_wall_seconds : 0);
    time->tv_nsec = (long)(virtual_now % second);
    return 0;
}

#endif
