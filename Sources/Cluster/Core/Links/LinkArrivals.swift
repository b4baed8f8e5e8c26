import Base

/// Deduplicates the blocks that this loop receives from the loops of one peer node.
///
/// After a reconnect, a sender retransmits every block that this loop has not acknowledged. The old
/// and the new connection may be accepted by different loops of this node, so sequence numbers are
/// checked here, on the destination loop. Owned by one `LinkPeer`; bounded by
/// `LinkOptions.loopsMax`.
///
/// Moving the socket to one loop instead would gain nothing, because a sender talks to all loops.
package struct LinkArrivals {
    /// The connection on which a block arrived: the local loop that owns the connection, and its
    /// key on that loop.
    package struct Ingress: Equatable, Sendable {
        package var worker: WorkerIndex
        package var key: LinkKey

        package init(worker: WorkerIndex, key: LinkKey) {
            self.worker = worker
            self.key = key
        }
    }

    /// The receive state for one sending loop of the peer.
    struct SenderStream {
        let sender: WorkerIndex
        var stream: UInt64
        /// All blocks up to this sequence number have arrived.
        var received: UInt64 = 0
        /// The connection on which the last block arrived. The acknowledgement is sent on it.
        var ingress: Ingress
        var owesConfirmation = false
    }

    /// The classification of a block by its sequence number.
    package enum Verdict: Equatable, Sendable {
        case new
        /// The block is a duplicate, or belongs to a stream that its sender has abandoned.
        case repeated
        /// An earlier block is missing, which means that this loop has lost the stream's state.
        case gap
    }

    private(set) var streams: [SenderStream] = []

    package init() {}

    /// Classifies a block and records its arrival. `streamIndex` is -1 if no acknowledgement is
    /// due.
    package mutating func note(
        from sender: WorkerIndex, stream: UInt64, number: UInt64, through ingress: Ingress
    ) -> (verdict: Verdict, streamIndex: Int) {
        guard let index = streams.firstIndex(where: { $0.sender == sender }) else {
            guard number == 1 else { return (.gap, -1) }
            streams.append(
                SenderStream(sender: sender, stream: stream, received: 1, ingress: ingress))
            return (.new, streams.count - 1)
        }
        if stream < streams[index].stream { return (.repeated, -1) }
        if stream > streams[index].stream {
            guard number == 1 else { return (.gap, -1) }
            streams[index].stream = stream
            streams[index].received = 0
        }
        guard number <= streams[index].received + 1 else { return (.gap, -1) }
        streams[index].ingress = ingress
        guard number > streams[index].received else { return (.repeated, index) }
        streams[index].received = number
        return (.new, index)
    }

    /// Returns the sender's receive state if an acknowledgement is pending on a connection other
    /// than `ingress`.
    func owing(to sender: WorkerIndex, stream: UInt64, besides ingress: Ingress) -> SenderStream? {
        streams.first {
            $0.owesConfirmation && $0.sender == sender && $0.stream == stream
                && $0.ingress != ingress
        }
    }

    /// Marks an acknowledgement as pending. Returns true if none was pending before.
    mutating func owe(_ streamIndex: Int) -> Bool {
        defer { streams[streamIndex].owesConfirmation = true }
        return !streams[streamIndex].owesConfirmation
    }

    mutating func settle(_ streamIndex: Int) { streams[streamIndex].owesConfirmation = false }
}
