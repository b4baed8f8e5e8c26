#define _GNU_SOURCE
#include "CMallocCount.h"

#include <linux/perf_event.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#if !defined(__x86_64__) && __has_include(<valgrind/valgrind.h>)
#include <valgrind/valgrind.h>
#endif

int CMallocCount_openInstructions(void) {
    struct perf_event_attr options;
    memset(&options, 0, sizeof options);
    options.size = sizeof options;
    options.type = PERF_TYPE_HARDWARE;
    options.config = PERF_COUNT_HW_INSTRUCTIONS;
    options.exclude_kernel = 1;
    options.exclude_hv = 1;
    return (int)syscall(SYS_perf_event_open, &options, 0, -1, -1, PERF_FLAG_FD_CLOEXEC);
}

uint64_t CMallocCount_readInstructions(int counter) {
    uint64_t value = 0;
    if (counter < 0 || read(counter, &value, sizeof value) != sizeof value) return 0;
    return value;
}

// The numbers of callgrind's client requests.
enum {
    REQUEST_BASE = 'C' << 24 | 'T' << 16,
    REQUEST_DUMP = REQUEST_BASE + 3,
    REQUEST_START = REQUEST_BASE + 4,
    REQUEST_STOP = REQUEST_BASE + 5,
};

// On x86-64 this needs no header of valgrind's. A build would otherwise count nothing if valgrind
// was installed after it, because nothing causes this file to be compiled again.
static void request(uintptr_t number, const void *argument) {
#if defined(__x86_64__)
    // Valgrind recognizes these instructions, which have no effect on a real processor.
    volatile uintptr_t words[6] = {number, (uintptr_t)argument};
    uintptr_t result = 0;
    __asm__ volatile("rolq $3, %%rdi; rolq $13, %%rdi; rolq $61, %%rdi; rolq $51, %%rdi;"
                     "xchgq %%rbx, %%rbx"
                     : "+d"(result)
                     : "a"(words)
                     : "cc", "memory");
#elif defined(VALGRIND_DO_CLIENT_REQUEST_STMT)
    VALGRIND_DO_CLIENT_REQUEST_STMT(number, argument, 0, 0, 0, 0);
#else
    (void)number;
    (void)argument;
#endif
}

void CMallocCount_startInstrumentation(void) { request(REQUEST_START, NULL); }
void CMallocCount_stopInstrumentation(void) { request(REQUEST_STOP, NULL); }
void CMallocCount_dump(const char *name) { request(REQUEST_DUMP, name); }
