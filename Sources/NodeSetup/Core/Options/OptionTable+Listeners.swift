import Base
import Policy

extension OptionTable {
    /// Options of one listener, under `listeners.NAME`.
    package static let listenerRows: [OptionRow<ListenerConfiguration>] =
        connectionRows + secureRows

    private static let connectionRows: [OptionRow<ListenerConfiguration>] = [
        .choice(
            "kind", \.kind, .restart,
            "The protocol. May be omitted if the listener's name is one of these values."
        ).defaulting(to: "the listener's name"),
        .address(
            "address", \.endpoint, .restart,
            "The address to listen on. Port 0 lets the kernel choose. `links` and `gossip` also "
                + "take a DNS name."
        ).defaulting(to: "`127.0.0.1` with the kind's port, such as 1883 for `tcp`"),
        .text(
            "tenant", \.tenant, "a tenant name", .restart,
            "The tenant of clients whose login names none. A certificate that names another "
                + "tenant is refused."
        ) { TenantName($0) != nil },
        .list(
            "authentication", \.authentication,
            "password, store, certificate, jwt, http, postgres, anonymous", .reload,
            "Authentication methods for this listener, in place of `authentication.order`.",
            print: \.rawValue, parse: { .init(rawValue: $0) }),
        .flag(
            "userAsClientID", \.takesUserAsClientID, .restart,
            "Replace each client's ID with its user, and refuse a client that has no user."),
        .integer(
            "backlog", \.backlog, 1...65_535, .restart,
            "Length of the kernel's accept queue (listen backlog)."),
        .integer(
            "connections", \.connections, 0...100_000_000, zero: "unlimited", .restart,
            "Maximum number of connections on the listener."),
        .integer(
            "connectRate", \.connectRate, 0...10_000_000, zero: "unlimited", .restart,
            "Maximum number of new connections per second on the listener."),
        .integer(
            "connectionsPerAddress", \.connectionsPerAddress, 0...100_000_000, zero: "unlimited",
            .restart,
            "Maximum number of connections from one client address. An IPv6 /64 counts as one "
                + "address."),
        .integer(
            "connectRatePerAddress", \.connectRatePerAddress, 0...10_000_000, zero: "unlimited",
            .restart, "Maximum number of new connections per second from one client address."),
        .duration(
            "connectTimeout", \.connectTimeout, .milliseconds(100)...(.seconds(600)), .restart,
            "Timeout for the TLS handshake, WebSocket upgrade and CONNECT together."),
        .flag(
            "proxyProtocol", \.proxyProtocol, .restart,
            "Take client addresses from the PROXY protocol (version 1 or 2) of a load balancer."),
        .choice(
            "proxyCertificate", \.proxyCertificate, .restart,
            "Take the common name of a client certificate that the proxy has verified from its "
                + "PROXY version 2 header."),
        .list(
            "trustedNetworks", \.trustedNetworks, "networks such as 10.0.0.0/8", .restart,
            "Proxies whose PROXY header or `X-Forwarded-For` is trusted.", print: \.description,
            parse: { IPNetwork($0) }),
        .list(
            "trustedForwarders", \.trustedForwarders, "networks such as 10.0.0.0/8", .restart,
            "Further proxies whose `X-Forwarded-For` is trusted in a WebSocket upgrade, such as a "
                + "CDN in front of a load balancer that uses the PROXY protocol.",
            print: \.description, parse: { IPNetwork($0) }),
        .flag(
            "requireSubprotocol", \.requiresSubprotocol, .restart,
            "Refuse a WebSocket upgrade that offers none of the subprotocols `mqtt`, `mqttv3.1` "
                + "and `mqttv3.1.1`."),
        .text(
            "path", \.path, "a path that begins with /, or *", .restart,
            "The WebSocket URL path, or `*` for any. If unset, `/mqtt` and `/` are served."
        ) { $0.hasPrefix("/") || $0 == "*" },
        .bytes(
            "headerBytes", \.headerBytes, 1_024...1_048_576, .restart,
            "Maximum size of the HTTP header of a WebSocket upgrade, cookies included."),
        .list(
            "origins", \.origins, "origins such as https://example.org", .restart,
            "Origins of web pages that may open a WebSocket. If unset, all origins may, but only "
                + "pages from this host count as local clients.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
    ]

    private static let secureRows: [OptionRow<ListenerConfiguration>] = [
        .list(
            "certificates", \.certificates, "paths", .reload,
            "Certificate chains in PEM format. With several, one is selected by the client's "
                + "server name (SNI). A name may have both an ECDSA and an RSA certificate.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .list(
            "keys", \.keys, "paths", .reload,
            "Private keys in PEM format, in the same order as the certificates.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .text(
            "intermediates", \.intermediates, "a path", .reload,
            "CA certificates in PEM format that complete the chain of a certificate whose file has "
                + "none."),
        .text(
            "keyPasswordFile", \.keyPasswordFile, "a path", .reload,
            "A file whose first line is the password of encrypted private keys."),
        .list(
            "ciphers", \.ciphers, "OpenSSL cipher names or patterns", .reload,
            "Ciphers for TLS 1.2, in order of preference. Defaults to OpenSSL's list.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .list(
            "cipherSuites", \.cipherSuites, "names such as TLS_AES_128_GCM_SHA256", .reload,
            "Cipher suites for TLS 1.3, in order of preference. Defaults to OpenSSL's list.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .list(
            "groups", \.groups, "names such as X25519 and P-256", .reload,
            "Key exchange groups, in order of preference. Defaults to OpenSSL's list without the "
                + "finite-field groups.", print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .choice(
            "clientCertificate", \.clientCertificate, .restart,
            "Whether clients must present a certificate (mutual TLS)."),
        .text(
            "authorities", \.authorities, "a path", .reload,
            "CA certificates that client certificates are verified against, in PEM form."),
        .list(
            "revocationLists", \.revocationLists, "paths", .reload,
            "Certificate revocation lists (CRLs), in PEM form. If any is given, each CA that "
                + "issues client certificates needs one.", print: { $0 },
            parse: { $0.isEmpty ? nil : $0 }),
        .flag(
            "watchCertificates", \.watchesCertificates, .restart,
            "Reload certificates, keys, CAs and CRLs when their files change, without SIGHUP."),
        .list(
            "alpn", \.alpn, "names of 1 to 255 bytes", .restart,
            "Application protocols (ALPN), in order of preference. Defaults to `mqtt` for kind "
                + "`tls`, and to `http/1.1` otherwise.", print: { $0 },
            parse: { (1...255).contains($0.utf8.count) ? $0 : nil }),
        .choice("minimumTLS", \.minimumTLS, .restart, "The oldest TLS version that is accepted."),
        .integer(
            "handshakes", \.handshakes, 0...1_000_000, zero: "auto", .restart,
            "Maximum number of concurrent TLS handshakes per loop. Further clients wait in a "
                + "queue. `auto` gives them an eighth of `limits.memory`."),
        .choice(
            "recordBytes", \.recordBytes, .reload,
            "The most data in a TLS record for an MQTT client. `auto` is 1,400 bytes, and 16 KiB "
                + "once a connection has proved to be fast."),
        .flag(
            "compact", \.isCompact, .restart,
            "Free OpenSSL's state after the first response, which saves about 14 kB per "
                + "connection. Apus then frames the TLS records itself."
        ).defaulting(to: "`true` for `tls` and `wss`"),
    ]
}
