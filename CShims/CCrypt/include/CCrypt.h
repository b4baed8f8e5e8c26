#ifndef APUS_CCRYPT_H
#define APUS_CCRYPT_H

// The system's libcrypt (libxcrypt), for bcrypt, which OpenSSL lacks.

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Hashes `password` with the method, cost and salt of `setting`, and writes the resulting text to
// `hash` without a terminator. Returns false unless that text has exactly `count` bytes.
bool apus_crypt(const char *password, const char *setting, uint8_t *hash, size_t count);

#endif
