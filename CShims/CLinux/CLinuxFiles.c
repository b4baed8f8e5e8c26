#define _GNU_SOURCE
#include "CLinuxFiles.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

static inline int checked(int result) { return result < 0 ? -errno : result; }

static uint32_t crc_bytewise(uint32_t crc, const uint8_t *bytes, size_t count) {
    for (size_t index = 0; index < count; index++) {
        crc ^= bytes[index];
        for (int bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ (0x82F63B78u & -(crc & 1));
    }
    return crc;
}

// Multiplies two polynomials modulo that of the checksum. The top bit stands for x^0.
static uint32_t crc_multiply(uint32_t left, uint32_t right) {
    uint32_t product = 0;
    for (; left != 0; left <<= 1) {
        product ^= right & -(left >> 31);
        right = (right >> 1) ^ (0x82F63B78u & -(right & 1));
    }
    return product;
}

// Returns x^(8 * count). Multiplying a checksum by it accounts for `count` later bytes.
static uint32_t crc_shift(size_t count) {
    uint32_t shift = 0x80000000u;
    for (uint32_t power = 0x00800000u; count != 0; count >>= 1) {
        if (count & 1) shift = crc_multiply(shift, power);
        power = crc_multiply(power, power);
    }
    return shift;
}

uint32_t apus_crc32c_join(uint32_t first, uint32_t second, size_t count) {
    return crc_multiply(first, crc_shift(count)) ^ second;
}

#if defined(__x86_64__)
// Below this size, joining three checksums costs more than it saves.
#define CRC_THIRDS_BYTES_MIN (64 << 10)

// The instruction takes three cycles, but one can start in each. `third` is a multiple of 8.
__attribute__((target("sse4.2"), noinline)) static uint32_t crc_in_thirds(
    uint32_t crc, const uint8_t *bytes, size_t third) {
    uint64_t sums[3] = {crc, 0, 0};
    for (size_t offset = 0; offset < third; offset += 8) {
        for (int part = 0; part < 3; part++) {
            uint64_t word;
            memcpy(&word, bytes + part * third + offset, 8);
            sums[part] = __builtin_ia32_crc32di(sums[part], word);
        }
    }
    uint32_t shift = crc_shift(third);
    crc = crc_multiply((uint32_t)sums[0], shift) ^ (uint32_t)sums[1];
    return crc_multiply(crc, shift) ^ (uint32_t)sums[2];
}

__attribute__((target("sse4.2"))) static uint32_t crc_by_instruction(
    uint32_t crc, const uint8_t *bytes, size_t count) {
    if (__builtin_expect(count >= CRC_THIRDS_BYTES_MIN, 0)) {
        size_t third = count / 24 * 8;
        crc = crc_in_thirds(crc, bytes, third);
        return crc_bytewise(crc, bytes + 3 * third, count - 3 * third);
    }
    uint64_t wide = crc;
    for (; count >= 8; bytes += 8, count -= 8) {
        uint64_t word;
        memcpy(&word, bytes, 8);
        wide = __builtin_ia32_crc32di(wide, word);
    }
    crc = (uint32_t)wide;
    for (; count > 0; bytes++, count--) crc = __builtin_ia32_crc32qi(crc, *bytes);
    return crc;
}
static int has_instruction(void) { return __builtin_cpu_supports("sse4.2"); }
#elif defined(__aarch64__)
#include <sys/auxv.h>
#ifndef HWCAP_CRC32
#define HWCAP_CRC32 (1 << 7)
#endif
__attribute__((target("crc"))) static uint32_t crc_by_instruction(
    uint32_t crc, const uint8_t *bytes, size_t count) {
    for (; count >= 8; bytes += 8, count -= 8) {
        uint64_t word;
        memcpy(&word, bytes, 8);
        crc = __builtin_arm_crc32cd(crc, word);
    }
    for (; count > 0; bytes++, count--) crc = __builtin_arm_crc32cb(crc, *bytes);
    return crc;
}
static int has_instruction(void) { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
#else
static uint32_t crc_by_instruction(uint32_t crc, const uint8_t *bytes, size_t count) {
    return crc_bytewise(crc, bytes, count);
}
static int has_instruction(void) { return 0; }
#endif

uint32_t apus_crc32c(uint32_t before, const void *bytes, size_t count) {
    uint32_t crc = ~before;
    return ~(has_instruction() ? crc_by_instruction(crc, bytes, count)
                               : crc_bytewise(crc, bytes, count));
}

int apus_file_write_all(int descriptor, struct iovec *parts, int count, int64_t offset) {
    while (count > 0) {
        ssize_t written = pwritev(descriptor, parts, count < IOV_MAX ? count : IOV_MAX, offset);
        if (written < 0 && errno == EINTR) continue;
        if (written < 0) return -errno;
        offset += written;
        while (count > 0 && (size_t)written >= parts->iov_len) {
            written -= (ssize_t)parts->iov_len;
            parts++;
            count--;
        }
        if (count == 0) return 0;
        parts->iov_base = (char *)parts->iov_base + written;
        parts->iov_len -= (size_t)written;
    }
    return 0;
}

int64_t apus_file_read_all(int descriptor, void *bytes, size_t count, int64_t offset) {
    size_t done = 0;
    while (done < count) {
        ssize_t got = pread(
            descriptor, (char *)bytes + done, count - done, offset + (int64_t)done);
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return -errno;
        if (got == 0) break;
        done += (size_t)got;
    }
    return (int64_t)done;
}

int apus_file_direct_flags(void) { return O_DIRECT | O_DSYNC; }

int apus_file_uncached_flag(void) { return O_DIRECT; }

int apus_file_sync(int descriptor) { return checked(fsync(descriptor)); }

int apus_file_sync_data(int descriptor) { return checked(fdatasync(descriptor)); }

int apus_file_truncate(int descriptor, int64_t size) {
    return checked(ftruncate(descriptor, size));
}

int apus_file_reserve(int descriptor, int64_t size) {
    int result = checked(fallocate(descriptor, FALLOC_FL_KEEP_SIZE, 0, size));
    return result == -EOPNOTSUPP || result == -ENOSYS ? 0 : result;
}

int64_t apus_file_size(int descriptor) {
    struct stat facts;
    return fstat(descriptor, &facts) < 0 ? -errno : (int64_t)facts.st_size;
}

int64_t apus_file_allocated_size(const char *path) {
    struct stat facts;
    return stat(path, &facts) < 0 ? -errno : (int64_t)facts.st_blocks * 512;
}

int apus_file_lock(int descriptor) {
    int result = checked(flock(descriptor, LOCK_EX | LOCK_NB));
    return result == -EWOULDBLOCK ? -EAGAIN : result;
}

void *apus_file_map(int descriptor, size_t count) {
    void *start = mmap(NULL, count, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
    return start == MAP_FAILED ? NULL : start;
}

void apus_file_unmap(void *start, size_t count) { munmap(start, count); }

int apus_directory_create(const char *path, unsigned mode) { return checked(mkdir(path, mode)); }

int apus_directory_list(
    const char *path, void (*each)(const char *name, void *context), void *context) {
    DIR *directory = opendir(path);
    if (!directory) return -errno;
    struct dirent *entry;
    errno = 0;
    while ((entry = readdir(directory))) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            each(entry->d_name, context);
        errno = 0;
    }
    int result = -errno;
    closedir(directory);
    return result;
}

int apus_file_permissions(const char *path) {
    struct stat facts;
    return stat(path, &facts) < 0 ? -errno : (int)(facts.st_mode & 07777);
}

int apus_file_set_permissions(const char *path, unsigned mode) {
    return checked(chmod(path, mode));
}

int apus_file_take_over(int descriptor, const char *path) {
    struct stat facts, own;
    if (stat(path, &facts) < 0 || fstat(descriptor, &own) < 0) return -errno;
    // A system call filter may kill the caller of fchown.
    int has_owner = own.st_uid == facts.st_uid && own.st_gid == facts.st_gid;
    if (!has_owner && fchown(descriptor, facts.st_uid, facts.st_gid) < 0) return -errno;
    return checked(fchmod(descriptor, facts.st_mode & 0777));
}

int apus_file_identity(const char *path, uint64_t identity[3]) {
    struct stat facts;
    if (lstat(path, &facts) < 0) return -errno;
    identity[0] = (uint64_t)facts.st_dev;
    identity[1] = (uint64_t)facts.st_ino;
    identity[2] =
        (uint64_t)facts.st_mtim.tv_sec * 1000000000u + (uint64_t)facts.st_mtim.tv_nsec;
    return 0;
}

int apus_disk_space(const char *path, uint64_t *available, uint64_t *total) {
    struct statvfs facts;
    if (statvfs(path, &facts) < 0) return -errno;
    *available = (uint64_t)facts.f_bavail * facts.f_frsize;
    *total = (uint64_t)facts.f_blocks * facts.f_frsize;
    return 0;
}
