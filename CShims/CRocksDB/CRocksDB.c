#define _GNU_SOURCE
#include "CRocksDB.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

// On Linux, this affects only the calling thread and the threads that it starts later.
static int add_niceness(int niceness) {
    errno = 0;
    int current = getpriority(PRIO_PROCESS, 0);
    return errno == 0 && setpriority(PRIO_PROCESS, 0, current + niceness) == 0;
}

// A system call filter such as systemd's ~@resources kills the caller of setpriority, so a child
// process tries it first. See also probe_clock_query in CLinux.
static int may_add_niceness(int niceness) {
    if (prctl(PR_GET_SECCOMP) == 0) return 1;
    int ends[2];
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0) return 0;
    char survived = 1;
    pid_t child = fork();
    if (child == 0) {
        prctl(PR_SET_DUMPABLE, 0);
        signal(SIGSYS, SIG_DFL);
        _exit(!add_niceness(niceness) || write(ends[1], &survived, 1) != 1);
    }
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {}
    int is_allowed = read(ends[0], &survived, 1) == 1;
    close(ends[0]);
    close(ends[1]);
    return is_allowed;
}

struct pool {
    rocksdb_env_t *env;
    int count;
    int niceness;
};

static void *start_pool(void *argument) {
    struct pool *pool = argument;
    if (add_niceness(pool->niceness)) {
        rocksdb_env_set_low_priority_background_threads(pool->env, pool->count);
    }
    return NULL;
}

void apus_rocks_start_compaction_threads(int count, int niceness) {
    struct pool pool = {rocksdb_create_default_env(), count, niceness};
    // A thread cannot take its niceness back, so a temporary one starts the pool.
    pthread_t starter;
    if (rocksdb_env_get_low_priority_background_threads(pool.env) == 0 &&
        may_add_niceness(niceness) && pthread_create(&starter, NULL, start_pool, &pool) == 0) {
        pthread_join(starter, NULL);
    }
    rocksdb_env_destroy(pool.env);
}
