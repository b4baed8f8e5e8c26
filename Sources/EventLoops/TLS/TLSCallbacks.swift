import COpenSSL

/// The callbacks that OpenSSL invokes during a handshake. They all run on the connection's loop,
/// inside a call to `TLSEngine`.
///
/// OpenSSL decodes a ticket's session between two callbacks, which spare it the client's key:
/// ```
///   writing:  beginTicket -> copies the session -> ticketKey
///   reading:  ticketKey   -> decrypts, decodes  -> acceptTicket
/// ```
enum TLSCallbacks {
    /// The ex_data index under which an SSL_CTX stores the address of its `TLSContext`.
    static let contextIndex: Int32 = CRYPTO_get_ex_new_index(
        CRYPTO_EX_INDEX_SSL_CTX, 0, nil, nil, nil, nil)

    private static func context(_ argument: UnsafeMutableRawPointer?) -> TLSContext? {
        argument.map { Unmanaged<TLSContext>.fromOpaque($0).takeUnretainedValue() }
    }

    private static func context(of connection: OpaquePointer?) -> TLSContext? {
        context(SSL_CTX_get_ex_data(SSL_get_SSL_CTX(connection), contextIndex))
    }

    /// Selects the certificate by the server name that the client requested (SNI).
    static let serverName:
        @convention(c) (OpaquePointer?, UnsafeMutablePointer<Int32>?, UnsafeMutableRawPointer?)
            -> Int32 = { session, _, argument in
                guard let context = context(argument),
                    let text = SSL_get_servername(session, TLSEXT_NAMETYPE_host_name)
                else { return SSL_TLSEXT_ERR_NOACK }
                guard let index = context.names.index(for: String(cString: text)) else {
                    return context.refusesUnknownNames
                        ? SSL_TLSEXT_ERR_ALERT_FATAL : SSL_TLSEXT_ERR_NOACK
                }
                if index > 0 { SSL_set_SSL_CTX(session, context.contexts[index]) }
                return SSL_TLSEXT_ERR_OK
            }

    /// Selects the application protocol (ALPN): the server's most preferred one among those that
    /// the client offers.
    static let selectProtocol:
        @convention(c) (
            OpaquePointer?, UnsafeMutablePointer<UnsafePointer<UInt8>?>?,
            UnsafeMutablePointer<UInt8>?, UnsafePointer<UInt8>?, UInt32,
            UnsafeMutableRawPointer?
        ) -> Int32 = { _, chosen, chosenCount, offered, offeredCount, argument in
            guard let context = context(argument), let chosen, let chosenCount else {
                return SSL_TLSEXT_ERR_NOACK
            }
            var selected: UnsafeMutablePointer<UInt8>?
            let result = context.protocols.withUnsafeBufferPointer { ours in
                SSL_select_next_proto(
                    &selected, chosenCount, ours.baseAddress, UInt32(ours.count), offered,
                    offeredCount)
            }
            guard result == OPENSSL_NPN_NEGOTIATED, let selected, let offered else {
                return SSL_TLSEXT_ERR_ALERT_FATAL
            }
            // `selected` points into the server's list, which may move. Point to the same name in
            // the client's offer instead.
            chosen.pointee = find(selected, chosenCount.pointee, offered, Int(offeredCount))
            return chosen.pointee == nil ? SSL_TLSEXT_ERR_ALERT_FATAL : SSL_TLSEXT_ERR_OK
        }

    private static func find(
        _ name: UnsafePointer<UInt8>, _ count: UInt8, _ offered: UnsafePointer<UInt8>,
        _ offeredCount: Int
    ) -> UnsafePointer<UInt8>? {
        var offset = 0
        while offset < offeredCount {
            let size = Int(offered[offset])
            guard offset + 1 + size <= offeredCount else { return nil }
            let candidate = offered + offset + 1
            let isSame =
                size == Int(count) && (0..<size).allSatisfy { candidate[$0] == name[$0] }
            if isSame { return candidate }
            offset += 1 + size
        }
        return nil
    }

    /// Saves a session that has an ID instead of a ticket. TLS 1.3 resumes only with tickets.
    static let storeSession: @convention(c) (OpaquePointer?, OpaquePointer?) -> Int32 = {
        connection, session in
        if SSL_version(connection) < TLS1_3_VERSION {
            context(of: connection)?.ticketKeys?.store(session)
        }
        // No reference to the session is kept.
        return 0
    }

    /// Looks up a session ID. Returning nil results in a full handshake.
    static let findSession:
        @convention(c) (OpaquePointer?, UnsafePointer<UInt8>?, Int32, UnsafeMutablePointer<Int32>?)
            -> OpaquePointer? = { connection, id, count, copies in
                // OpenSSL takes over the reference.
                copies?.pointee = 0
                guard let context = context(of: connection),
                    let session = context.ticketKeys?.session(
                        id: UnsafeBufferPointer(start: id, count: Int(count)))
                else { return nil }
                if context.trust?.mayResume(session) ?? true { return session }
                SSL_SESSION_free(session)
                return nil
            }

    static let beginTicket: @convention(c) (OpaquePointer?, UnsafeMutableRawPointer?) -> Int32 = {
        _, _ in
        TicketDecoding.begin()
        return 1
    }

    /// Decides whether a decrypted ticket may resume its session. Ignoring a ticket results in a
    /// full handshake.
    static let acceptTicket:
        @convention(c) (
            OpaquePointer?, OpaquePointer?, UnsafePointer<UInt8>?, Int, Int32,
            UnsafeMutableRawPointer?
        ) -> Int32 = { connection, session, _, _, status, argument in
            TicketDecoding.end()
            guard status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW else {
                return SSL_TICKET_RETURN_IGNORE_RENEW
            }
            guard hasUsableHash(session, for: connection),
                context(argument)?.trust?.mayResume(session) ?? true
            else { return SSL_TICKET_RETURN_IGNORE_RENEW }
            // A TLS 1.3 client may use each ticket only once (RFC 8446, C.4).
            let renews =
                status == SSL_TICKET_SUCCESS_RENEW || SSL_version(connection) >= TLS1_3_VERSION
            return renews ? SSL_TICKET_RETURN_USE_RENEW : SSL_TICKET_RETURN_USE
        }

    /// TLS 1.3 resumes only with the hash of the cipher that it has just chosen. OpenSSL checks
    /// that too, but then issues no new ticket, so the client would keep offering the useless one.
    private static func hasUsableHash(_ session: OpaquePointer?, for connection: OpaquePointer?)
        -> Bool
    {
        guard SSL_version(connection) >= TLS1_3_VERSION,
            let saved = SSL_SESSION_get0_cipher(session),
            let chosen = SSL_get_pending_cipher(connection)
        else { return true }
        return SSL_CIPHER_get_handshake_digest(saved) == SSL_CIPHER_get_handshake_digest(chosen)
    }

    /// Supplies the keys that encrypt and decrypt session tickets.
    static let ticketKey:
        @convention(c) (
            OpaquePointer?, UnsafeMutablePointer<UInt8>?, UnsafeMutablePointer<UInt8>?,
            OpaquePointer?, OpaquePointer?, Int32
        ) -> Int32 = { session, name, vector, cipher, mac, seals in
            TicketDecoding.end()
            defer { if seals != 1 { TicketDecoding.begin() } }
            if seals == 1, TicketSize.isWithheld(session) { return 0 }
            guard let keys = context(of: session)?.ticketKeys, let name, let vector, let cipher,
                let mac
            else { return -1 }
            return keys.prepare(
                name: name, vector: vector, cipher: cipher, mac: mac, seals: seals == 1)
        }
}
