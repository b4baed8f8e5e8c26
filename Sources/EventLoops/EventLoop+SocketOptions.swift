import CLinux

/// Access for a handler that tunes its own connections.
extension EventLoop {
    /// The socket, for setting its options. Nil once the connection has closed.
    package func socketDescriptor(of connection: ConnectionID) -> Int32? {
        findOpen(connection)?.pointee.descriptor
    }

    /// Sets `TCP_NOTSENT_LOWAT`. A Unix socket has no such option, and stays as it is.
    func limitUnsent(_ descriptor: Int32, to bytes: Int) {
        _ = apus_set_option(descriptor, Int32(IPPROTO_TCP), TCP_NOTSENT_LOWAT, Int32(bytes))
    }
}
