import COpenSSL

/// Stops OpenSSL 3.0 from decoding the client's key whenever it reads or writes a ticket.
///
/// That version searches all its decoders for each key, which is most of the cost of a resumption,
/// and a resumed session never uses the key. It decodes a session in the thread's default library
/// context, which is therefore replaced with one that has no algorithms. Later versions cache the
/// search. With them, and with any provider but the default one, this type changes nothing.
enum TicketDecoding {
    /// The library context of listeners: the usual one, but named, so that the replacement does
    /// not affect the algorithms that OpenSSL fetches for the ticket itself.
    static var listenerLibrary: OpaquePointer? { OSSL_LIB_CTX_get0_global_default() }

    nonisolated(unsafe) private static let emptyLibrary: OpaquePointer? = {
        guard OPENSSL_version_major() == 3, OPENSSL_version_minor() == 0, hasOnlyDefaultProvider,
            let library = OSSL_LIB_CTX_new()
        else { return nil }
        // Without any provider, OpenSSL would load the default one.
        if OSSL_PROVIDER_load(library, "null") != nil { return library }
        OSSL_LIB_CTX_free(library)
        return nil
    }()

    private static var hasOnlyDefaultProvider: Bool {
        OSSL_PROVIDER_do_all(
            nil,
            { provider, _ in strcmp(OSSL_PROVIDER_get0_name(provider), "default") == 0 ? 1 : 0 },
            nil) == 1
    }

    /// Until `end`, the sessions that this thread decodes have certificates without keys, and the
    /// thread must not use OpenSSL's default context for anything else.
    static func begin() {
        if let emptyLibrary { OSSL_LIB_CTX_set0_default(emptyLibrary) }
    }

    static func end() { OSSL_LIB_CTX_set0_default(listenerLibrary) }
}
