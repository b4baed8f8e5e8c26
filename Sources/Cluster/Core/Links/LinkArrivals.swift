import Base

/// What came from the loops of one node to this loop: tells new blocks from repeats.
///
/// A sender repeats after a reconnect what this loop has not confirmed, and the old and the new
/// connection may come through different loops of this node: so the numbers are judged here, where
/// the blocks arrive. Owned by one peer's record; bounded by `LinkOptions.loopsMax`.
package struct LinkArrivals {
    /// The connection that a block came through: of which loop of this node, and its key there.
    package struct Ingress: Equatable, Sendable {
        package var worker: WorkerIndex
        package var key: LinkKey

        package init(worker: WorkerIndex, key: LinkKey) {
            self.worker = worker
            self.key = key
        }
    }

    /// What one loop of the node has sent to this one.
    struct SenderStream {
        let sender: WorkerIndex
        var stream: UInt64
        /// Blocks up to this number have arrived.
        var received: UInt64 = 0
        /// The connection that the last one came through, which carries the confirmation.
        var ingress: Ingress
        var owesConfirmation = false
    }

    /// What a block's number says of it.
    package enum Verdict: Equatable, Sendable {
        case new
        /// It arrived before, or belongs to a stream that its sender has given up.
        case repeated
        /// Something before it is missing: this loop has forgotten the stream.
        case gap
    }

    private(set) var streams: [SenderStream] = []

    package init() {}

    /// Judges a block and notes it.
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

    /// The sender's lane if it owes a confirmation through another door than this one.
    func owing(to sender: WorkerIndex, stream: UInt64, besides ingress: Ingress) -> SenderStream? {
        streams.first {
            $0.owesConfirmation && $0.sender == sender && $0.stream == stream
                && $0.ingress != ingress
        }
    }

    /// Whether the lane's confirmation was not owed before.
    mutating func owe(_ streamIndex: Int) -> Bool {
        defer { streams[streamIndex].owesConfirmation = true }
        return !streams[streamIndex].owesConfirmation
    }

    mutating func settle(_ streamIndex: Int) { streams[streamIndex].owesConfirmation = false }
}
