import COpenSSL

/// The sessions of TLS 1.2 clients that resume by session ID because they do not support tickets.
///
/// ```
///   store -> current -> previous -> discarded     at `age`, and when `current` is full
/// ```
/// `TLSTicketSecrets` owns one cache for all listeners and loops of a node. Sessions are kept as
/// DER, and take at most twice `generationBytesMax`.
package struct TLSSessionCache: Sendable {
    /// The memory of an entry apart from its bytes: two arrays and its place in the table.
    private static let entryOverheadBytes = 128

    private var current: [[UInt8]: [UInt8]] = [:]
    private var previous: [[UInt8]: [UInt8]] = [:]
    private var currentBytes = 0
    private let generationBytesMax: Int

    package init(generationBytesMax: Int = 8 << 20) { self.generationBytesMax = generationBytesMax }

    package mutating func store(_ session: [UInt8], as key: [UInt8]) {
        let bytes = key.count + session.count + Self.entryOverheadBytes
        if currentBytes + bytes > generationBytesMax { age() }
        current[key] = session
        currentBytes += bytes
    }

    package func find(_ key: [UInt8]) -> [UInt8]? { current[key] ?? previous[key] }

    /// Discards the sessions that were stored before the previous call.
    package mutating func age() {
        previous = current
        current = [:]
        currentBytes = 0
    }

    /// Makes OpenSSL assign session IDs and use the callbacks instead of its own cache, which holds
    /// parsed certificates and does not verify them again.
    static func install(in context: OpaquePointer) {
        let mode =
            SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_AUTO_CLEAR
            | SSL_SESS_CACHE_NO_INTERNAL_LOOKUP | SSL_SESS_CACHE_NO_INTERNAL_STORE
        SSL_CTX_ctrl(context, SSL_CTRL_SET_SESS_CACHE_MODE, Int(mode), nil)
        SSL_CTX_sess_set_new_cb(context, TLSCallbacks.storeSession)
        SSL_CTX_sess_set_get_cb(context, TLSCallbacks.findSession)
    }
}
