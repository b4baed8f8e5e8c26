#define _GNU_SOURCE
#include "CMallocCount.h"

#include <dlfcn.h>
#include <stdatomic.h>
#include <stddef.h>

// Interposes Swift's retain and release functions. Every call from compiled code passes through
// here, but calls within the runtime library do not. The runtime's own instrumentation hooks are
// not usable, because they lose the marker of immortal objects and crash on them.

void CMallocCount_noteReferences(uint64_t retains, uint64_t releases);

// Read by every thread on each retain and release. The load is relaxed, because stronger ordering
// would be expensive.
static atomic_bool isCounting;

static inline bool isOn(void) { return atomic_load_explicit(&isCounting, memory_order_relaxed); }

bool CMallocCount_countReferences(bool wanted) { return atomic_exchange(&isCounting, wanted); }

// False for null and for immortal objects, whose reference counts never change.
static inline bool isObject(void *object) { return (intptr_t)object > 0; }

static inline void note(void *object, uint64_t retains, uint64_t releases) {
    if (__builtin_expect(isOn(), 0) && isObject(object))
        CMallocCount_noteReferences(retains, releases);
}

static void *find(const char *name) { return dlsym(RTLD_NEXT, name); }

// Looks up the runtime's function on the first call, because libraries make calls before
// constructors run.
#define NEXT(type, name)                                   \
    static type next;                                      \
    if (__builtin_expect(!next, 0)) next = (type)find(name);

typedef void *(*Retain)(void *);
typedef void *(*RetainMany)(void *, uint32_t);
typedef void (*Release)(void *);
typedef void (*ReleaseMany)(void *, uint32_t);

void *swift_retain(void *object) {
    NEXT(Retain, "swift_retain");
    note(object, 1, 0);
    return next(object);
}

void *swift_retain_n(void *object, uint32_t number) {
    NEXT(RetainMany, "swift_retain_n");
    note(object, number, 0);
    return next(object, number);
}

void *swift_bridgeObjectRetain(void *object) {
    NEXT(Retain, "swift_bridgeObjectRetain");
    note(object, 1, 0);
    return next(object);
}

void *swift_bridgeObjectRetain_n(void *object, uint32_t number) {
    NEXT(RetainMany, "swift_bridgeObjectRetain_n");
    note(object, number, 0);
    return next(object, number);
}

void swift_release(void *object) {
    NEXT(Release, "swift_release");
    note(object, 0, 1);
    next(object);
}

void swift_release_n(void *object, uint32_t number) {
    NEXT(ReleaseMany, "swift_release_n");
    note(object, 0, number);
    next(object, number);
}

void swift_bridgeObjectRelease(void *object) {
    NEXT(Release, "swift_bridgeObjectRelease");
    note(object, 0, 1);
    next(object);
}

void swift_bridgeObjectRelease_n(void *object, uint32_t number) {
    NEXT(ReleaseMany, "swift_bridgeObjectRelease_n");
    note(object, 0, number);
    next(object, number);
}
