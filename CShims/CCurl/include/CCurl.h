#ifndef APUS_CCURL_H
#define APUS_CCURL_H

// Exposes libcurl to Swift: its headers, plus a typed wrapper for each form of its variadic
// functions. The shims contain no policy.

#include <curl/curl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>

#if !CURL_AT_LEAST_VERSION(7, 87, 0)
#error "Apus needs libcurl 7.87 or newer; see Docs/Start/INSTALL.md"
#endif

typedef size_t (*apus_curl_receiver)(char *bytes, size_t size, size_t count, void *context);

static inline CURLcode apus_curl_start(void) { return curl_global_init(CURL_GLOBAL_DEFAULT); }

static inline CURLcode apus_curl_set_number(CURL *easy, CURLoption option, long value) {
    return curl_easy_setopt(easy, option, value);
}

// libcurl copies the text. Null removes a default.
static inline CURLcode apus_curl_set_text(CURL *easy, CURLoption option, const char *text) {
    return curl_easy_setopt(easy, option, text);
}

static inline CURLcode apus_curl_set_pointer(CURL *easy, CURLoption option, const void *pointer) {
    return curl_easy_setopt(easy, option, pointer);
}

static inline CURLcode apus_curl_set_receiver(
    CURL *easy, CURLoption option, apus_curl_receiver receiver) {
    return curl_easy_setopt(easy, option, receiver);
}

// `observer` is called when a connection is open and its TLS handshake is about to begin.
static inline CURLcode apus_curl_on_handshake(CURL *easy, curl_ssl_ctx_callback observer) {
    return curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, observer);
}

static inline int apus_curl_prepare_socket(void *context, curl_socket_t socket, curlsocktype use) {
    (void)use;
    int bytes = (int)(intptr_t)context;
    // A Unix socket refuses the option, and does not need it.
    setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
    return CURL_SOCKOPT_OK;
}

// Lets new connections take only about `bytes` more than they have sent.
static inline CURLcode apus_curl_limit_unsent(CURL *easy, int bytes) {
    CURLcode code = curl_easy_setopt(easy, CURLOPT_SOCKOPTDATA, (void *)(intptr_t)bytes);
    return code ? code : curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, apus_curl_prepare_socket);
}

// libcurl copies the bytes.
static inline CURLcode apus_curl_set_bytes(
    CURL *easy, CURLoption option, const void *bytes, size_t count) {
    struct curl_blob blob = {.data = (void *)bytes, .len = count, .flags = CURL_BLOB_COPY};
    return curl_easy_setopt(easy, option, &blob);
}

// Sets the body of the request. libcurl copies the bytes.
static inline CURLcode apus_curl_set_body(CURL *easy, const void *bytes, size_t count) {
    CURLcode code = curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)count);
    return code ? code : curl_easy_setopt(easy, CURLOPT_COPYPOSTFIELDS, count ? bytes : "");
}

// The next three functions return zero or null if the value is not known.
static inline long apus_curl_number(CURL *easy, CURLINFO info) {
    long value = 0;
    return curl_easy_getinfo(easy, info, &value) ? 0 : value;
}

static inline curl_off_t apus_curl_large_number(CURL *easy, CURLINFO info) {
    curl_off_t value = 0;
    return curl_easy_getinfo(easy, info, &value) ? 0 : value;
}

static inline const char *apus_curl_text(CURL *easy, CURLINFO info) {
    char *value = NULL;
    return curl_easy_getinfo(easy, info, &value) ? NULL : value;
}

static inline CURLMcode apus_curl_multi_set_number(CURLM *multi, CURLMoption option, long value) {
    return curl_multi_setopt(multi, option, value);
}

// Creates a pool of connections for CURLOPT_SHARE, without locks. Returns null on failure.
static inline CURLSH *apus_curl_new_pool(void) {
    CURLSH *pool = curl_share_init();
    if (!pool || !curl_share_setopt(pool, CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT)) return pool;
    curl_share_cleanup(pool);
    return NULL;
}

#endif
