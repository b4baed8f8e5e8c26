#ifndef APUS_CLINUX_FILES_H
#define APUS_CLINUX_FILES_H

// Shims for appending to and syncing files, directories, locks, free space, and the checksum of
// stored data. On failure, functions return a negated errno. The shims contain no policy.

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

// Computes the CRC32C (Castagnoli) of the bytes, continuing from `before`, the checksum of the
// preceding bytes (initially 0). Uses the CPU's CRC instruction if there is one.
uint32_t apus_crc32c(uint32_t before, const void *bytes, size_t count);
// Returns the checksum of two consecutive pieces from their own. The second has `count` bytes.
uint32_t apus_crc32c_join(uint32_t first, uint32_t second, size_t count);

// Writes all parts at the offset, modifying `parts` as it goes. Returns 0 or a negated errno.
int apus_file_write_all(int descriptor, struct iovec *parts, int count, int64_t offset);
// Returns the number of bytes read, which is less than `count` only at the end of the file.
int64_t apus_file_read_all(int descriptor, void *bytes, size_t count, int64_t offset);
// The flags of `open` for writes that bypass the page cache and are durable when they complete.
int apus_file_direct_flags(void);
// The flag for writes that bypass the page cache, but still need a sync.
int apus_file_uncached_flag(void);
int apus_file_sync(int descriptor);
int apus_file_sync_data(int descriptor);
int apus_file_truncate(int descriptor, int64_t size);
// Preallocates disk space without changing the file's length. Also returns 0 if preallocation is
// not supported.
int apus_file_reserve(int descriptor, int64_t size);
int64_t apus_file_size(int descriptor);
// The disk space that a file takes, including what is reserved past its end.
int64_t apus_file_allocated_size(const char *path);
// Returns -EAGAIN if another open file holds the lock.
int apus_file_lock(int descriptor);

// Maps the start of a file for writing. Returns NULL on failure.
void *apus_file_map(int descriptor, size_t count);
void apus_file_unmap(void *start, size_t count);

int apus_directory_create(const char *path, unsigned mode);
// Calls `each` for every entry except "." and "..".
int apus_directory_list(
    const char *path, void (*each)(const char *name, void *context), void *context);
// Returns the permission bits or a negated errno.
int apus_file_permissions(const char *path);
int apus_file_set_permissions(const char *path, unsigned mode);
// Gives an open file the owner, group and permissions of the file at `path`. If the owner cannot be
// changed, nothing is changed. Returns 0 or a negated errno.
int apus_file_take_over(int descriptor, const char *path);
// Gets the values that distinguish a file from a later one at the same path: device, inode and,
// because inodes are reused, modification time. Returns 0 or a negated errno.
int apus_file_identity(const char *path, uint64_t identity[3]);

// Gets the bytes available to this process on the file system, and the file system's total size.
int apus_disk_space(const char *path, uint64_t *available, uint64_t *total);

#endif
