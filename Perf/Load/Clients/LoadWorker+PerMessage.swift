/// Clients that connect for each message, as battery sensors do.
///
/// ```
///  idle --a message is due--> CONNECT, CONNACK --> PUBLISH, its acknowledgement --> DISCONNECT
/// ```
/// Between its messages such a client is wanted, but not pending. It is pending from the moment at
/// which a message is due until its CONNACK, so a failed attempt is retried like any other.
extension LoadWorker {
    /// Call it when a message is due.
    func connectForMessage(_ client: UnsafeMutablePointer<LoadClient>) {
        guard client.pointee.phase == .idle, client.pointee.isWanted, !client.pointee.isPending
        else { return }
        setPending(client, true)
        reopen(client - clients)
    }

    /// Disconnects if the connection has carried its message, or if none is due.
    func disconnectIfDone(_ client: UnsafeMutablePointer<LoadClient>) {
        var isBusy = false
        forEachPublisher(of: client) { index in
            let publisher = publishers + Int(index)
            let maySend = publisher.pointee.due > 0 && !client.pointee.hasPublished
            if maySend || publisher.pointee.window.inFlight > 0 { isBusy = true }
        }
        if !isBusy, client.pointee.phase == .ready { close(client, isAbrupt: false) }
    }
}
