extension EventCause {
    private static let notTLS = "the client does not use TLS, which this listener requires"
    private static let rejected =
        "the client probably rejected the server certificate; check that it names the host or "
        + "IP address that the client connects to, and that the client trusts its CA"

    /// The endings of OpenSSL's common reasons, and what they mean on a listener.
    private static let handshakeAdvice: [(reason: String, advice: String)] = [
        ("wrong version number", notTLS), ("http request", notTLS),
        ("packet length too long", notTLS),
        (
            "alert unknown ca",
            "the client does not trust the server certificate; give it the CA certificate"
        ),
        ("alert internal error", rejected), ("alert bad certificate", rejected),
        ("alert certificate unknown", rejected),
        (
            "alert certificate expired",
            "the server certificate has expired, or the client has the wrong time"
        ),
        ("unsupported protocol", "the client has an older TLS version than the listener allows"),
        ("no shared cipher", "the client has no cipher that suits the listener and its key"),
        ("did not return a certificate", "this listener requires a client certificate"),
    ]

    /// A client's failed handshake. OpenSSL's text is kept, because people search for it.
    package static func handshake(_ text: String) -> EventCause {
        let known = handshakeAdvice.first { text.hasSuffix($0.reason) }
        return EventCause(known.map { "\(text): \($0.advice)" } ?? text)
    }
}
