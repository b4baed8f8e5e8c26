// A TLS client for test_compact_tls.py. It does not verify the server. Build it with -DUSE_GNUTLS,
// -DUSE_MBEDTLS, -DUSE_WOLFSSL or -DUSE_OPENSSL.
//
// Usage: tls_client SOCKET 1.2|1.3, where SOCKET is an inherited, connected descriptor. Each
// request on standard input is "SEND RECEIVE:" and then SEND bytes. The client sends them, and
// copies RECEIVE bytes to standard output.
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#if defined(USE_GNUTLS)
#include <gnutls/gnutls.h>

static gnutls_session_t session;

static bool open_session(int socket, bool is_tls13) {
    gnutls_certificate_credentials_t credentials;
    gnutls_certificate_allocate_credentials(&credentials);
    gnutls_init(&session, GNUTLS_CLIENT);
    gnutls_priority_set_direct(
        session, is_tls13 ? "NORMAL:-VERS-ALL:+VERS-TLS1.3" : "NORMAL:-VERS-TLS1.3", NULL);
    gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, credentials);
    gnutls_transport_set_int(session, socket);
    return gnutls_handshake(session) == 0;
}

static int send_some(unsigned char *bytes, int count) {
    return gnutls_record_send(session, bytes, count);
}

static int receive_some(unsigned char *bytes, int count) {
    int result;
    // A session ticket interrupts the call.
    do result = gnutls_record_recv(session, bytes, count);
    while (result == GNUTLS_E_AGAIN);
    return result;
}

#elif defined(USE_MBEDTLS)
#include <mbedtls/net_sockets.h>
#include <sys/random.h>

static mbedtls_ssl_context session;

static int random_bytes(void *unused, unsigned char *bytes, size_t count) {
    return getrandom(bytes, count, 0) != (ssize_t)count;
}

static bool open_session(int socket, bool is_tls13) {
    static mbedtls_ssl_config options;
    static mbedtls_net_context network;
    network.fd = socket;
    mbedtls_ssl_config_init(&options);
    mbedtls_ssl_config_defaults(&options, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM, 0);
    mbedtls_ssl_conf_max_version(
        &options, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3);
    mbedtls_ssl_conf_authmode(&options, MBEDTLS_SSL_VERIFY_NONE);
    mbedtls_ssl_conf_rng(&options, random_bytes, NULL);
    mbedtls_ssl_init(&session);
    mbedtls_ssl_set_bio(&session, &network, mbedtls_net_send, mbedtls_net_recv, NULL);
    return !is_tls13 && mbedtls_ssl_setup(&session, &options) == 0
        && mbedtls_ssl_handshake(&session) == 0;
}

static int send_some(unsigned char *bytes, int count) {
    return mbedtls_ssl_write(&session, bytes, count);
}

static int receive_some(unsigned char *bytes, int count) {
    return mbedtls_ssl_read(&session, bytes, count);
}

#elif defined(USE_WOLFSSL)
#include <wolfssl/options.h>
#include <wolfssl/ssl.h>

static WOLFSSL *session;

static bool open_session(int socket, bool is_tls13) {
    wolfSSL_Init();
    WOLFSSL_CTX *context = wolfSSL_CTX_new(
        is_tls13 ? wolfTLSv1_3_client_method() : wolfTLSv1_2_client_method());
    wolfSSL_CTX_set_verify(context, WOLFSSL_VERIFY_NONE, NULL);
    session = wolfSSL_new(context);
    wolfSSL_set_fd(session, socket);
    return wolfSSL_connect(session) == WOLFSSL_SUCCESS;
}

static int send_some(unsigned char *bytes, int count) {
    return wolfSSL_write(session, bytes, count);
}

static int receive_some(unsigned char *bytes, int count) {
    return wolfSSL_read(session, bytes, count);
}

#else
#include <openssl/ssl.h>

static SSL *session;

static bool open_session(int socket, bool is_tls13) {
    session = SSL_new(SSL_CTX_new(TLS_client_method()));
    SSL_set_max_proto_version(session, is_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    SSL_set_fd(session, socket);
    return SSL_connect(session) == 1;
}

static int send_some(unsigned char *bytes, int count) {
    return SSL_write(session, bytes, count);
}

static int receive_some(unsigned char *bytes, int count) {
    return SSL_read(session, bytes, count);
}

#endif

static void require(bool condition, const char *step) {
    if (condition) return;
    fprintf(stderr, "tls_client: cannot %s\n", step);
    exit(1);
}

static bool transfer(int (*some)(unsigned char *, int), unsigned char *bytes, size_t count) {
    for (size_t done = 0; done < count;) {
        int result = some(bytes + done, count - done);
        if (result <= 0) return false;
        done += result;
    }
    return true;
}

int main(int count, char **arguments) {
    static unsigned char bytes[1 << 20];
    require(count == 3, "read the arguments");
    require(open_session(atoi(arguments[1]), strcmp(arguments[2], "1.3") == 0), "open a session");
    for (size_t sent, received; scanf("%zu %zu:", &sent, &received) == 2;) {
        require(sent <= sizeof bytes && received <= sizeof bytes, "hold the request");
        require(fread(bytes, 1, sent, stdin) == sent && transfer(send_some, bytes, sent), "send");
        require(transfer(receive_some, bytes, received), "receive");
        fwrite(bytes, 1, received, stdout);
        fflush(stdout);
    }
    return 0;
}
