#ifndef APUS_CROCKSDB_H
#define APUS_CROCKSDB_H

// RocksDB's C API, plus a few loops over it that would cost one call per row in Swift. The shims
// contain no policy.

#include <rocksdb/c.h>
#include <stdint.h>
#include <string.h>

// The result of apus_rocks_read_rows, which copies rows from the iterator into `room` until the
// buffer is full, `rows_max` is reached or the iterator ends. Each row is encoded as key length
// u32, value length u32, key, value. The lengths are big-endian.
struct apus_rocks_rows {
    uint64_t rows;
    uint64_t bytes;
    // Size of the next row if it did not fit, 0 otherwise.
    uint64_t next;
    // Set if there are no more rows within the iterator's bounds.
    uint8_t is_done;
};

static inline struct apus_rocks_rows apus_rocks_read_rows(
    rocksdb_iterator_t *iterator, uint8_t *room, uint64_t size, uint64_t rows_max) {
    struct apus_rocks_rows out = {0, 0, 0, 0};
    while (rocksdb_iter_valid(iterator)) {
        size_t key_size, value_size;
        const char *key = rocksdb_iter_key(iterator, &key_size);
        const char *value = rocksdb_iter_value(iterator, &value_size);
        uint64_t row = 8 + key_size + value_size;
        if (out.rows == rows_max) return out;
        if (out.bytes + row > size) {
            out.next = row;
            return out;
        }
        uint32_t lengths[2] = {
            __builtin_bswap32((uint32_t)key_size), __builtin_bswap32((uint32_t)value_size)};
        memcpy(room + out.bytes, lengths, 8);
        memcpy(room + out.bytes + 8, key, key_size);
        memcpy(room + out.bytes + 8 + key_size, value, value_size);
        out.bytes += row;
        out.rows++;
        rocksdb_iter_next(iterator);
    }
    out.is_done = 1;
    return out;
}

// Starts the process's `count` compaction threads, with `niceness` added to the caller's. Call it
// before a database is opened. It does nothing if the threads exist or if the system forbids the
// change; RocksDB then starts them itself.
void apus_rocks_start_compaction_threads(int count, int niceness);

#endif
