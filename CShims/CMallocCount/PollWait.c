// Valgrind 3.19 refuses epoll_pwait2, and so do old kernels. The loop then falls back to
// epoll_wait, which costs other instructions. Using epoll_wait directly for a call that does not
// sleep makes the count the same everywhere.
#define _GNU_SOURCE
#include <signal.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

int epoll_pwait2(
    int epoll, struct epoll_event *events, int limit, const struct timespec *time,
    const sigset_t *mask) {
    if (mask == NULL && time != NULL && time->tv_sec == 0 && time->tv_nsec == 0) {
        return epoll_wait(epoll, events, limit, 0);
    }
    return (int)syscall(SYS_epoll_pwait2, epoll, events, limit, time, mask, _NSIG / 8);
}
