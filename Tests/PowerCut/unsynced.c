// Remembers what a process has written and not synced, so that a power cut can be played: after the
// process was killed, `undo.py` takes those writes back.
//
//   cc -shared -fPIC -O2 -o unsynced.so unsynced.c -ldl
//   UNSYNCED_DATA=/data UNSYNCED_JOURNAL=/journal LD_PRELOAD=./unsynced.so apus serve …
//
// A file of the journal is named by the inode that it is about. It begins with the offset (u64) of
// its first record that counts; a record is {offset u64, size before u64, count u32, bytes before}.
// Native byte order. Names of files (creation, rename, removal) count as durable at once.
//
// A write to a file opened with O_DSYNC makes only its own bytes durable, when it completes.
// A write that is submitted to io_uring is performed by a thread of this library instead.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

struct __attribute__((packed)) record { uint64_t offset, size; uint32_t count; };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

#define REAL(name) \
    static __typeof__(&name) real; \
    if (!real) real = (__typeof__(&name))dlsym(RTLD_NEXT, #name)

static ssize_t real_pwrite(int fd, const void *bytes, size_t count, off_t offset) {
    REAL(pwrite);
    return real(fd, bytes, count, offset);
}

static void die(const char *what) {
    perror(what);
    abort();
}

static void journal_path(ino_t inode, char *path) {
    snprintf(path, PATH_MAX, "%s/%llu", getenv("UNSYNCED_JOURNAL"), (unsigned long long)inode);
}

// Whether a descriptor is a file below UNSYNCED_DATA.
static int is_watched(int fd, struct stat *status) {
    const char *data = getenv("UNSYNCED_DATA");
    if (!data || fstat(fd, status) != 0 || !S_ISREG(status->st_mode)) return 0;
    char link[64], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t count = readlink(link, path, sizeof path - 1);
    size_t length = strlen(data);
    return count > (ssize_t)length && memcmp(path, data, length) == 0 && path[length] == '/';
}

static int open_journal(ino_t inode) {
    char path[PATH_MAX];
    journal_path(inode, path);
    int journal = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (journal < 0) die(path);
    return journal;
}

// Notes what lies at `offset` before it is written over.
static void note(int fd, off_t offset, size_t count) {
    struct stat status;
    if (!is_watched(fd, &status)) return;
    if (offset < 0)
        offset = fcntl(fd, F_GETFL) & O_APPEND ? status.st_size : lseek(fd, 0, SEEK_CUR);
    size_t before = offset < status.st_size ? (size_t)(status.st_size - offset) : 0;
    if (before > count) before = count;
    char *bytes = malloc(sizeof(struct record) + before);
    if (!bytes) die("malloc");
    if (before > 0) {
        // The file may be open for writing alone.
        char path[64];
        snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
        int reader = open(path, O_RDONLY | O_CLOEXEC);
        if (reader < 0 || pread(reader, bytes + sizeof(struct record), before, offset) < 0)
            die(path);
        close(reader);
    }
    struct record record = {(uint64_t)offset, (uint64_t)status.st_size, (uint32_t)before};
    memcpy(bytes, &record, sizeof record);
    pthread_mutex_lock(&lock);
    int journal = open_journal(status.st_ino);
    uint64_t start = sizeof start;
    off_t end = lseek(journal, 0, SEEK_END);
    if (end == 0) {
        if (real_pwrite(journal, &start, sizeof start, 0) < 0) die("journal");
        end = sizeof start;
    }
    if (real_pwrite(journal, bytes, sizeof record + before, end) < 0) die("journal");
    close(journal);
    pthread_mutex_unlock(&lock);
    free(bytes);
}

// A sync vouches for what was written before it began.
static int synced(int fd, int (*sync)(int)) {
    struct stat status;
    if (!is_watched(fd, &status)) return sync(fd);
    pthread_mutex_lock(&lock);
    int journal = open_journal(status.st_ino);
    uint64_t end = (uint64_t)lseek(journal, 0, SEEK_END);
    pthread_mutex_unlock(&lock);
    int result = sync(fd);
    pthread_mutex_lock(&lock);
    if (result == 0 && end > 0) {
        if ((uint64_t)lseek(journal, 0, SEEK_END) == end) {
            if (ftruncate(journal, 0) != 0) die("journal");
        } else if (real_pwrite(journal, &end, sizeof end, 0) < 0) {
            die("journal");
        }
    }
    close(journal);
    pthread_mutex_unlock(&lock);
    return result;
}

static void forget(const char *path) {
    struct stat status;
    char journal[PATH_MAX];
    if (!getenv("UNSYNCED_JOURNAL") || lstat(path, &status) != 0 || status.st_nlink > 1) return;
    journal_path(status.st_ino, journal);
    unlinkat(AT_FDCWD, journal, 0);
}

ssize_t write(int fd, const void *bytes, size_t count) {
    REAL(write);
    note(fd, -1, count);
    return real(fd, bytes, count);
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
    REAL(writev);
    size_t total = 0;
    for (int i = 0; i < count; i++) total += parts[i].iov_len;
    note(fd, -1, total);
    return real(fd, parts, count);
}

ssize_t pwrite(int fd, const void *bytes, size_t count, off_t offset) {
    note(fd, offset, count);
    return real_pwrite(fd, bytes, count, offset);
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off_t offset) {
    return pwrite(fd, bytes, count, offset);
}

// Performs a write to a file opened with O_DSYNC, and then removes its record from the journal.
// Only one thread at a time writes to such a file.
static ssize_t write_durably(
    __typeof__(&pwritev) real, int fd, const struct iovec *parts, int count, off_t offset,
    size_t total, ino_t inode) {
    int journal = open_journal(inode);
    off_t end = lseek(journal, 0, SEEK_END);
    note(fd, offset, total);
    ssize_t result = real(fd, parts, count, offset);
    if (result < 0) {
        int error = errno;
        close(journal);
        errno = error;
        return result;
    }
    if (ftruncate(journal, end) != 0) die("journal");
    close(journal);
    return result;
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) {
    REAL(pwritev);
    size_t total = 0;
    for (int i = 0; i < count; i++) total += parts[i].iov_len;
    struct stat status;
    if (is_watched(fd, &status) && fcntl(fd, F_GETFL) & O_DSYNC)
        return write_durably(real, fd, parts, count, offset, total, status.st_ino);
    note(fd, offset, total);
    return real(fd, parts, count, offset);
}

// The write that was taken from a ring, and the sockets that report its end. The ring reads from
// the first socket instead of writing, so it completes with the length of the write.
static struct io_uring_sqe taken;
static int reports[2] = {-1, -1};
static char report[1 << 16];

static void *write_taken(void *unused) {
    static const char zeros[sizeof report];
    struct iovec part = {(void *)(uintptr_t)taken.addr, taken.len};
    if (pwritev(taken.fd, &part, 1, (off_t)taken.off) != (ssize_t)part.iov_len) die("ring write");
    if (send(reports[1], zeros, part.iov_len, 0) < 0) die("report");
    return unused;
}

int io_uring_submit(struct io_uring *ring) {
    REAL(io_uring_submit);
    for (unsigned at = ring->sq.sqe_head; at != ring->sq.sqe_tail; at++) {
        struct io_uring_sqe *entry = &ring->sq.sqes[at & ring->sq.ring_mask];
        struct stat status;
        if (entry->opcode != IORING_OP_WRITE || !is_watched(entry->fd, &status)) continue;
        if (entry->len > sizeof report) die("the ring write is too large");
        if (reports[0] < 0 && socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, reports) != 0)
            die("socketpair");
        taken = *entry;
        io_uring_prep_recv(entry, reports[0], report, taken.len, 0);
        pthread_t thread;
        if (pthread_create(&thread, NULL, write_taken, NULL) != 0) die("pthread_create");
        pthread_detach(thread);
    }
    return real(ring);
}

int fsync(int fd) {
    REAL(fsync);
    return synced(fd, real);
}

int fdatasync(int fd) {
    REAL(fdatasync);
    return synced(fd, real);
}

int unlink(const char *path) {
    REAL(unlink);
    forget(path);
    return real(path);
}

int rename(const char *from, const char *to) {
    REAL(rename);
    forget(to);
    return real(from, to);
}
