/// An accepted connection on its way from one loop to another. It is closed if no loop takes it.
final class MovingConnection: @unchecked Sendable {
    // Safe to send because it has one owner at a time.
    var descriptor: Int32?
    var session: TLSEngine.MovingSession?
    /// The buffered input, in the form that the connection's stage keeps it.
    let input: [UInt8]
    let listener: EventLoop.Listener

    init(descriptor: Int32, input: [UInt8], listener: EventLoop.Listener) {
        self.descriptor = descriptor
        self.input = input
        self.listener = listener
    }

    deinit {
        session?.discard()
        if let descriptor { System.close(descriptor) }
    }
}
