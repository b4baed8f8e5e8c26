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
#include <openssl/param_build.h>
#include <openssl/provider.h>
#include "apus_tls.h"

static const int apus_public_key_selection = EVP_PKEY_PUBLIC_KEY;

#endif
