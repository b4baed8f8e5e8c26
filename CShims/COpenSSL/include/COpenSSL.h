#ifndef APUS_COPENSSL_H
#define APUS_COPENSSL_H

// Exposes OpenSSL to Swift: its headers, plus wrapper functions for its macros. The shims contain
// no policy.

#include <openssl/ssl.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/kdf.h>
#include <openssl/hmac.h>
#include "apus_tls.h"

#endif
