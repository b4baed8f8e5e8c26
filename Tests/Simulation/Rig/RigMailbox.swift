import Base

/// The mail blocks in flight to one loop of a rig, in order for each sender.
///
/// Buffers are reused, because a run carries hundreds of thousands of blocks. The size is bounded
/// by what a run sends to a loop that is paused or isolated.
final class RigMailbox {
    /// The blocks of one sender.
    final class Lane {
        private var bytes = ByteWriter(capacity: 256)
        /// The epoch is that of another node's process.
        private var blocks:
            [(part: Range<Int>, from: WorkerAddress, epoch: LivenessEpoch?, due: Instant)] = []
        /// The index of the first undelivered block.
        private var head = 0

        var isEmpty: Bool { head == blocks.count }

        /// When the first block arrives.
        var due: Instant { isEmpty ? .distantFuture : blocks[head].due }

        var waiting: [[UInt8]] { blocks[head...].map { Array(bytes.bytes[$0.part]) } }

        fileprivate func append(
            _ block: UnsafeRawBufferPointer, from: WorkerAddress, in epoch: LivenessEpoch?,
            due: Instant
        ) {
            blocks.append((bytes.count..<bytes.count + block.count, from, epoch, due))
            bytes.append(block)
        }

        func takeFirst(_ body: (UnsafeRawBufferPointer, WorkerAddress, LivenessEpoch?) -> Void) {
            let first = blocks[head]
            head += 1
            body(UnsafeRawBufferPointer(rebasing: bytes.bytes[first.part]), first.from, first.epoch)
            if isEmpty { removeAll() }
        }

        fileprivate func removeAll() {
            bytes.removeAll()
            blocks.removeAll(keepingCapacity: true)
            head = 0
        }
    }

    let lanes: [Lane]
    /// The loops that have undelivered blocks, in ascending order.
    private(set) var senders: [Int] = []

    init(loops: Int) { lanes = (0..<loops).map { _ in Lane() } }

    func append(
        _ block: UnsafeRawBufferPointer, by sender: Int, from address: WorkerAddress,
        in epoch: LivenessEpoch? = nil, due: Instant
    ) {
        let lane = lanes[sender]
        if lane.isEmpty {
            senders.insert(sender, at: senders.firstIndex { $0 > sender } ?? senders.count)
        }
        lane.append(block, from: address, in: epoch, due: due)
    }

    /// Removes the senders that have no blocks left. Call it after taking blocks.
    func settle() { senders.removeAll { lanes[$0].isEmpty } }

    func drop(from sender: Int) {
        lanes[sender].removeAll()
        settle()
    }
}
