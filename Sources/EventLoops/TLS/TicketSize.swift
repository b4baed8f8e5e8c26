import COpenSSL

/// Keeps session tickets small enough for embedded TLS libraries.
///
/// A ticket holds the client's certificate and its `TicketDecision`. A client whose ticket would
/// be too large gets none, and makes a full handshake at every connection.
enum TicketSize {
    /// The largest NewSessionTicket message. wolfSSL cannot resume with a larger ticket.
    private static let messageBytesMax = 1_536
    /// An upper bound on the message without certificates, server name and application protocol.
    private static let overheadBytes = 320

    /// Withholds the ticket of a handshake if `certificateBytes` would make it too large.
    static func limit(_ connection: OpaquePointer, certificateBytes: Int) {
        var name: UnsafePointer<UInt8>?
        var protocolBytes: UInt32 = 0
        SSL_get0_alpn_selected(connection, &name, &protocolBytes)
        let serverName = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name)
        let nameBytes = Int(protocolBytes) + (serverName.map { Int(strlen($0)) } ?? 0)
        // mbedTLS 2 cannot read a handshake message that spans two records.
        let bytesMax = min(messageBytesMax, RecordSuite.contentBytesMax(of: connection))
        if overheadBytes + nameBytes + certificateBytes > bytesMax {
            SSL_set_num_tickets(connection, 0)
        }
    }

    /// TLS 1.2 has promised a ticket before it sees the certificate, and then sends an empty one.
    static func isWithheld(_ connection: OpaquePointer?) -> Bool {
        SSL_get_num_tickets(connection) == 0
    }
}
