#ifndef APUS_CARGON2_H
#define APUS_CARGON2_H

// The reference implementation of Argon2 (RFC 9106). OpenSSL has Argon2 only from version 3.2.

#include <argon2.h>

#endif
