/// Access for a handler that tunes its own connections.
extension EventLoop {
    /// The socket, for setting its options. Nil once the connection has closed.
    package func socketDescriptor(of connection: ConnectionID) -> Int32? {
        findOpen(connection)?.pointee.descriptor
    }
}
