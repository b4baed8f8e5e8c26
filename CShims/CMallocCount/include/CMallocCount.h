#pragma once
#include <stdbool.h>
#include <stdint.h>

// Counters for benchmark programs, and for nothing else. Linking this shim interposes malloc and
// related functions over the C library's, and reference counting over the Swift runtime's. The
// Swift runtime must be a shared library.

/// The calling thread's counts since it started. Reallocations count as allocations, and `bytes` is
/// the requested size. A retain of n references counts as n retains.
typedef struct {
    uint64_t allocations;
    uint64_t bytes;
    uint64_t retains;
    uint64_t releases;
} CMallocCount_Counts;

CMallocCount_Counts CMallocCount_read(void);

/// Returns false if a sanitizer interposes malloc instead of this shim.
bool CMallocCount_countsAllocations(void);

/// Enables or disables counting of the retains and releases that compiled code calls in the Swift
/// runtime. Calls within the runtime library are not counted. Returns the previous setting.
bool CMallocCount_countReferences(bool isOn);

/// Makes the calling thread's wall, boot and monotonic clocks start at a fixed time and advance by
/// 2 µs with each read, or returns to the real clocks. CPU time clocks are not affected. Has no
/// effect under a sanitizer.
void CMallocCount_useVirtualClock(bool isOn);

/// Opens the CPU's user-space instruction counter for the calling thread. Returns -1 if the counter
/// is unavailable or access is denied.
int CMallocCount_openInstructions(void);
/// Returns the instruction count so far, or 0 if `counter` is -1.
uint64_t CMallocCount_readInstructions(int counter);

/// Callgrind client requests, which do nothing outside callgrind: start and stop instrumentation,
/// and dump the counts since the last dump under `name`.
void CMallocCount_startInstrumentation(void);
void CMallocCount_stopInstrumentation(void);
void CMallocCount_dump(const char *name);

/// Calls `body(argument)` in a forked child, and waits for it. The child's stack starts at a page
/// boundary. Returns true if `body` returned. The caller must have only one thread.
bool CMallocCount_runInChild(void (*body)(long), long argument);
