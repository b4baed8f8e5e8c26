import COpenSSL

/// Records which of a listener's intermediate CAs a client has sent in its full handshake. Its
/// ticket omits them, but they still complete its chain after a reload has removed them.
///
/// The CA at index `i` has bit `i % 8`. A ticket is valid only with the same CA file, so indexes
/// are stable. CAs that share a bit can keep a client connected, but never close one.
struct SentAuthorities {
    let bits: UInt8

    func select(from listed: [OpaquePointer]) -> [OpaquePointer] {
        listed.indices.filter { bits & Self.bit($0) != 0 }.map { listed[$0] }
    }

    private static func bit(_ index: Int) -> UInt8 { 1 << UInt8(index % UInt8.bitWidth) }
}

extension SentAuthorities {
    /// Returns nil if the client has sent all of `listed`. It compares names, because the client
    /// may have another certificate of the same CA.
    init?(_ sent: [OpaquePointer], among listed: [OpaquePointer]) {
        let indexes = listed.indices.filter { index in
            sent.contains { X509_subject_name_cmp($0, listed[index]) == 0 }
        }
        guard indexes.count < listed.count else { return nil }
        self.init(bits: indexes.reduce(0) { $0 | Self.bit($1) })
    }
}
