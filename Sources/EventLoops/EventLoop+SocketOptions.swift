import Base
import CLinux

/// Access for a handler that tunes its own connections.
extension EventLoop {
    /// The socket, for setting its options. Nil once the connection has closed.
    package func socketDescriptor(of connection: ConnectionID) -> Int32? {
        findOpen(connection)?.pointee.descriptor
    }

    /// The output that the kernel holds because the peer has not acknowledged it.
    package func kernelOutputCount(_ connection: ConnectionID) -> Int {
        guard let descriptor = socketDescriptor(of: connection) else { return 0 }
        return max(Int(apus_unacknowledged_bytes(descriptor)), 0)
    }

    /// How long the peer has sent nothing, including the time in the kernel's accept queue. Nil if
    /// it has input waiting, and for a Unix socket.
    package func silence(of connection: ConnectionID) -> Duration? {
        guard let descriptor = table.find(connection)?.pointee.descriptor,
            !System.hasInput(descriptor)
        else { return nil }
        var info = tcp_info()
        var size = socklen_t(MemoryLayout<tcp_info>.size)
        guard getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &info, &size) == 0 else {
            return nil
        }
        return .milliseconds(info.tcpi_last_data_recv)
    }

    /// Sends a delayed TCP acknowledgement now. A peer without `TCP_NODELAY` holds its small
    /// packets back until it has that.
    package func acknowledgeSegments(_ connection: ConnectionID) {
        guard let descriptor = socketDescriptor(of: connection) else { return }
        // With an even value, later acknowledgements are delayed as before.
        _ = apus_set_option(descriptor, Int32(IPPROTO_TCP), TCP_QUICKACK, 2)
    }

    /// Sets `TCP_NOTSENT_LOWAT`. A Unix socket has no such option, and stays as it is.
    func limitUnsent(_ descriptor: Int32, to bytes: Int) {
        _ = apus_set_option(descriptor, Int32(IPPROTO_TCP), TCP_NOTSENT_LOWAT, Int32(bytes))
    }
}
