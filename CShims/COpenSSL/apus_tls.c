#include "apus_tls.h"

#include <stdlib.h>
#include <string.h>
#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

static int pipe_read(BIO *bio, char *target, size_t count, size_t *done) {
    apus_tls_pipe *pipe = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (pipe->in_count == 0) {
        BIO_set_retry_read(bio);
        *done = 0;
        return 0;
    }
    if (count > pipe->in_count) count = pipe->in_count;
    memcpy(target, pipe->in, count);
    pipe->in += count;
    pipe->in_count -= count;
    *done = count;
    return 1;
}

uint8_t *apus_tls_reserve(apus_tls_pipe *pipe, size_t count) {
    if (count > pipe->out_max - pipe->out_count) return NULL;
    if (pipe->out == NULL || pipe->out_count + count > pipe->out_capacity) {
        size_t capacity = pipe->out_capacity * 2;
        if (capacity < pipe->out_count + count) capacity = pipe->out_count + count;
        if (capacity < 4096) capacity = 4096;
        uint8_t *larger = realloc(pipe->out, capacity);
        if (larger == NULL) return NULL;
        pipe->out = larger;
        pipe->out_capacity = capacity;
    }
    return pipe->out + pipe->out_count;
}

static int pipe_write(BIO *bio, const char *bytes, size_t count, size_t *done) {
    apus_tls_pipe *pipe = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    *done = 0;
    uint8_t *target = apus_tls_reserve(pipe, count);
    if (target == NULL) return 0;
    memcpy(target, bytes, count);
    pipe->out_count += count;
    *done = count;
    return 1;
}

static long pipe_control(BIO *bio, int command, long number, void *pointer) {
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static int pipe_create(BIO *bio) {
    BIO_set_init(bio, 1);
    return 1;
}

// Created once and kept for the lifetime of the process.
static BIO_METHOD *pipe_method(void) {
    static BIO_METHOD *shared;
    BIO_METHOD *method = __atomic_load_n(&shared, __ATOMIC_ACQUIRE);
    if (method != NULL) return method;
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "apus pipe");
    if (method == NULL) return NULL;
    BIO_meth_set_read_ex(method, pipe_read);
    BIO_meth_set_write_ex(method, pipe_write);
    BIO_meth_set_ctrl(method, pipe_control);
    BIO_meth_set_create(method, pipe_create);
    BIO_METHOD *expected = NULL;
    if (!__atomic_compare_exchange_n(
            &shared, &expected, method, 0, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) {
        BIO_meth_free(method);
        return expected;
    }
    return method;
}

SSL *apus_tls_session(SSL_CTX *context, apus_tls_pipe *pipe) {
    BIO_METHOD *method = pipe_method();
    SSL *session = method == NULL ? NULL : SSL_new(context);
    if (session == NULL) return NULL;
    BIO *bio = BIO_new(method);
    if (bio == NULL) {
        SSL_free(session);
        return NULL;
    }
    BIO_set_data(bio, pipe);
    // One BIO serves both directions, so the session takes ownership of one reference.
    SSL_set_bio(session, bio, bio);
    return session;
}

int apus_tls_name(
    const GENERAL_NAMES *names, int index, const unsigned char **bytes, int *count) {
    int type;
    const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, index);
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    if (type != GEN_EMAIL && type != GEN_DNS && type != GEN_URI && type != GEN_IPADD) return -1;
    *bytes = ASN1_STRING_get0_data(value);
    *count = ASN1_STRING_length(value);
    return type;
}

int apus_tls_start_mac(EVP_MAC_CTX *mac, const uint8_t *key, size_t count) {
    OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_octet_string(OSSL_MAC_PARAM_KEY, (void *)key, count),
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, "SHA256", 0),
        OSSL_PARAM_construct_end(),
    };
    return EVP_MAC_CTX_set_params(mac, parameters) == 1;
}

// Fetched once and kept for the lifetime of the process.
static EVP_KDF *hkdf, *prf;

static void fetch_functions(void) {
    hkdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
    prf = EVP_KDF_fetch(NULL, "TLS1-PRF", NULL);
}

int apus_tls_derive(
    int version, const char *digest, const void *secret, size_t secret_count, const void *context,
    size_t context_count, void *target, size_t count) {
    int is_hkdf = version == TLS1_3_VERSION;
    int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
    OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, (char *)digest, 0),
        OSSL_PARAM_construct_octet_string(
            is_hkdf ? OSSL_KDF_PARAM_KEY : OSSL_KDF_PARAM_SECRET, (void *)secret, secret_count),
        OSSL_PARAM_construct_octet_string(
            is_hkdf ? OSSL_KDF_PARAM_INFO : OSSL_KDF_PARAM_SEED, (void *)context, context_count),
        is_hkdf ? OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode) : OSSL_PARAM_construct_end(),
        OSSL_PARAM_construct_end(),
    };
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    if (CRYPTO_THREAD_run_once(&once, fetch_functions) != 1) return 0;
    EVP_KDF_CTX *state = EVP_KDF_CTX_new(is_hkdf ? hkdf : prf);
    int is_derived = state != NULL && EVP_KDF_derive(state, target, count, parameters) == 1;
    EVP_KDF_CTX_free(state);
    return is_derived;
}
