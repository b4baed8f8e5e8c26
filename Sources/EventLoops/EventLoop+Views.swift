import CLinux

/// Read-only queries for the loop's handler.
extension EventLoop {
    /// Becomes readable when a socket has an event, for a thread that runs the turns itself and
    /// also waits for other things.
    package var pollerDescriptor: Int32 { poller.descriptor }

    /// The socket's remote address. For a proxied connection, this is the proxy's address.
    package func peerAddress(of connection: ConnectionID) -> PeerAddress? {
        guard let record = table.find(connection) else { return nil }
        var address = sockaddr_storage()
        var size: UInt32 = 0
        guard apus_peer_address(record.pointee.descriptor, &address, &size) >= 0 else {
            return nil
        }
        return PeerAddress(address)
    }
}
