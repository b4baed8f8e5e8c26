#define _GNU_SOURCE
#include "CRocksDB.h"

#include <errno.h>
#include <pthread.h>
#include <sys/resource.h>

// On Linux, this affects only the calling thread and the threads that it starts later. CLinux's
// setpriority fails where a system call filter would kill the process.
static int add_niceness(int niceness) {
    errno = 0;
    int current = getpriority(PRIO_PROCESS, 0);
    return errno == 0 && setpriority(PRIO_PROCESS, 0, current + niceness) == 0;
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
        pthread_create(&starter, NULL, start_pool, &pool) == 0) {
        pthread_join(starter, NULL);
    }
    rocksdb_env_destroy(pool.env);
}
