#define _GNU_SOURCE
#include "CMallocCount.h"

#include <errno.h>
#include <sys/wait.h>
#include <unistd.h>

// The C library's string functions take a longer path near the end of a page, and the position of
// the stack in its page depends on the size of the environment. The aligned variable fixes that
// position for everything that `body` calls.
__attribute__((noinline)) static void call_aligned(void (*body)(long), long argument) {
    _Alignas(4096) volatile long aligned = argument;
    body(aligned);
    aligned = 0;  // Prevents a tail call, which would undo the alignment.
}

bool CMallocCount_runInChild(void (*body)(long), long argument) {
    pid_t child = fork();
    if (child < 0) return false;
    if (child == 0) {
        call_aligned(body, argument);
        _exit(0);
    }
    int status = 0;
    while (waitpid(child, &status, 0) < 0) {
        if (errno != EINTR) return false;
    }
    return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}
