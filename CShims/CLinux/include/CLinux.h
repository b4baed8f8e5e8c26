#ifndef APUS_CLINUX_H
#define APUS_CLINUX_H

// Linux facilities that Swift cannot use directly: atomics on raw memory, io_uring's inline
// functions, and macros. The shims contain no policy. Hot functions are `static inline`, because a
// function in a .c file is not inlined into Swift.

#include <stdint.h>
#include <stdatomic.h>
#include "CLinuxThreads.h"

static inline void apus_prefetch(const void *address) { __builtin_prefetch(address); }

static inline void apus_atomic_store_u32(uint32_t *target, uint32_t value) {
    atomic_store_explicit((_Atomic uint32_t *)target, value, memory_order_relaxed);
}

// Returns the value before the addition.
static inline uint32_t apus_atomic_add_u32(uint32_t *target, uint32_t value) {
    return atomic_fetch_add_explicit((_Atomic uint32_t *)target, value, memory_order_relaxed);
}

// Returns the value before the subtraction. Uses acquire-release ordering, for reference counts.
static inline uint32_t apus_atomic_sub_u32(uint32_t *target, uint32_t value) {
    return atomic_fetch_sub_explicit((_Atomic uint32_t *)target, value, memory_order_acq_rel);
}

static inline uint64_t apus_atomic_load_acquire_u64(const uint64_t *target) {
    return atomic_load_explicit((const _Atomic uint64_t *)target, memory_order_acquire);
}

static inline uint64_t apus_atomic_load_relaxed_u64(const uint64_t *target) {
    return atomic_load_explicit((const _Atomic uint64_t *)target, memory_order_relaxed);
}

static inline void apus_atomic_store_release_u64(uint64_t *target, uint64_t value) {
    atomic_store_explicit((_Atomic uint64_t *)target, value, memory_order_release);
}

// Stores `value` with release ordering if the target is 0. Returns whether it did.
static inline bool apus_atomic_link_u64(uint64_t *target, uint64_t value) {
    uint64_t expected = 0;
    return atomic_compare_exchange_strong_explicit(
        (_Atomic uint64_t *)target, &expected, value, memory_order_release, memory_order_relaxed);
}

static inline void apus_atomic_fence(void) { atomic_thread_fence(memory_order_seq_cst); }

// Sequentially consistent operations for the sleep and wake protocol. See LoopHandle in EventLoops.
static inline uint32_t apus_atomic_exchange_u32(uint32_t *target, uint32_t value) {
    return atomic_exchange_explicit((_Atomic uint32_t *)target, value, memory_order_seq_cst);
}

static inline uint32_t apus_atomic_load_u32(const uint32_t *target) {
    return atomic_load_explicit((const _Atomic uint32_t *)target, memory_order_seq_cst);
}

// Stores `desired` if the value is `expected`. Returns whether it did.
static inline bool apus_atomic_replace_u32(uint32_t *target, uint32_t expected, uint32_t desired) {
    return atomic_compare_exchange_strong((_Atomic uint32_t *)target, &expected, desired);
}

static inline uint32_t apus_atomic_or_u32(uint32_t *target, uint32_t value) {
    return atomic_fetch_or_explicit((_Atomic uint32_t *)target, value, memory_order_seq_cst);
}

#include "CLinuxFiles.h"
#include "CLinuxSystem.h"
#include "CLinuxUring.h"

#endif
