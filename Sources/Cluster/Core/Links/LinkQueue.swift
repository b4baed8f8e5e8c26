import Base

/// The retransmission queue for one peer. Unacknowledged blocks are stored as encoded frames, so
/// they are encoded once and can be resent unchanged.
///
/// ```
///   chunk: | acked | sent, not acked | not sent | room |      chunk -> chunk -> chunk
///                  ^ start           ^ cursor   ^ end
/// ```
/// Within a stream, frames are numbered from 1 for each worker of the peer. Dropping the
/// unacknowledged frames starts a new stream, whose ID is higher than that of every earlier stream
/// to the same peer. A chunk holds only whole frames. Owned by one link. The caller of `append`
/// must bound `byteCount`.
package struct LinkQueue: ~Copyable {
    /// A buffer of frames. `start` and `end` are offsets into it.
    struct Chunk: BitwiseCopyable {
        var block: SharedBlock
        var start = 0
        var end = 0

        var room: Int { block.count - end }
        var isEmpty: Bool { start == end }
    }

    /// The sequence numbers for one worker of the peer.
    private struct SenderStream {
        let worker: WorkerIndex
        /// The last sequence number assigned. `confirmed` is the last one acknowledged.
        var last: UInt64 = 0
        var confirmed: UInt64 = 0
    }

    /// A range of encoded frames that is ready to send.
    package struct Part {
        package let block: SharedBlock
        package let range: Range<Int>
    }

    private static var chunkMin: Int { 4096 }
    private static var chunkMax: Int { 256 * 1024 }
    /// The size of the largest chunk that an empty queue keeps for reuse. It must hold more than
    /// `LinkOptions.lazyConfirmBytes`, or a slow stream allocates after each acknowledgement.
    private static var keptMax: Int { 32 * 1024 }

    private var chunks = RingQueue<Chunk>()
    /// The next byte to send: the index of its chunk, and its offset in that chunk.
    private var cursor = (chunk: 0, offset: 0)
    private var streams: [SenderStream] = []
    /// The number of unacknowledged bytes.
    package private(set) var byteCount = 0
    package private(set) var stream: UInt64
    /// The bytes that the last acknowledgement freed. The next burst is expected to be as large.
    private var lastFreed = 0

    package init(stream: UInt64) { self.stream = stream }

    deinit {
        for position in 0..<chunks.count { chunks[position].block.release() }
    }

    package var isEmpty: Bool { byteCount == 0 }

    /// Copies a block to the end of the queue.
    package mutating func append(_ bytes: UnsafeRawBufferPointer, to worker: WorkerIndex) {
        let size = LinkFrame.blockHeadSize + bytes.count
        let position = chunkWithRoom(size)
        var chunk = chunks[position]
        let frame = UnsafeMutableRawBufferPointer(
            rebasing: chunk.block.mutableBytes[chunk.end..<chunk.end + size])
        if let start = bytes.baseAddress {
            (frame.baseAddress.unsafelyUnwrapped + LinkFrame.blockHeadSize)
                .copyMemory(from: start, byteCount: bytes.count)
        }
        let stream = laneIndex(worker)
        streams[stream].last += 1
        LinkFrame.seal(frame, to: worker, number: streams[stream].last)
        chunk.end += size
        chunks[position] = chunk
        byteCount += size
    }

    private mutating func chunkWithRoom(_ size: Int) -> Int {
        var capacity = min(max(lastFreed, Self.chunkMin), Self.chunkMax)
        if !chunks.isEmpty {
            let last = chunks[chunks.count - 1]
            if last.room >= size { return chunks.count - 1 }
            capacity = min(last.block.count * 2, Self.chunkMax)
            if last.isEmpty { removeOnlyChunk() }
        }
        chunks.append(Chunk(block: SharedBlock.allocate(count: max(size, capacity))))
        return chunks.count - 1
    }

    private mutating func laneIndex(_ worker: WorkerIndex) -> Int {
        if let index = streams.firstIndex(where: { $0.worker == worker }) { return index }
        streams.append(SenderStream(worker: worker))
        return streams.count - 1
    }

    // MARK: Sending

    /// Returns the next whole frames to send, and marks them as sent. The queue keeps its reference
    /// to the buffer.
    package mutating func nextPart() -> Part? {
        while cursor.chunk < chunks.count {
            let chunk = chunks[cursor.chunk]
            let from = max(cursor.offset, chunk.start)
            if from < chunk.end {
                cursor.offset = chunk.end
                return Part(block: chunk.block, range: from..<chunk.end)
            }
            guard cursor.chunk + 1 < chunks.count else { return nil }
            cursor = (cursor.chunk + 1, 0)
        }
        return nil
    }

    /// Rewinds so that a new connection sends all unacknowledged frames. Returns how many of those
    /// bytes had already been sent.
    package mutating func rewind() -> Int {
        var sent = 0
        for position in 0..<min(cursor.chunk + 1, chunks.count) {
            let chunk = chunks[position]
            let end = position < cursor.chunk ? chunk.end : min(cursor.offset, chunk.end)
            sent += max(0, end - chunk.start)
        }
        cursor = (0, 0)
        return sent
    }

    // MARK: Acknowledgements

    /// Records that the peer's worker has received all frames up to `number`. Returns false if that
    /// number was never assigned.
    package mutating func confirm(_ worker: WorkerIndex, _ number: UInt64) -> Bool {
        guard let stream = streams.firstIndex(where: { $0.worker == worker }),
            number <= streams[stream].last
        else { return false }
        guard number > streams[stream].confirmed else { return true }
        streams[stream].confirmed = number
        let before = byteCount
        trim()
        lastFreed = before - byteCount
        return true
    }

    /// Frees the acknowledged frames at the front of the queue.
    private mutating func trim() {
        while !chunks.isEmpty {
            var chunk = chunks[0]
            let start = chunk.start
            while chunk.start < chunk.end, let size = confirmedSize(chunk) { chunk.start += size }
            byteCount -= chunk.start - start
            chunks[0] = chunk
            guard chunk.isEmpty else { return }
            if chunks.count == 1 { return recycle(chunk) }
            chunk.block.release()
            chunks.removeFirst()
            cursor = cursor.chunk == 0 ? (0, 0) : (cursor.chunk - 1, cursor.offset)
        }
    }

    /// Returns the size of the chunk's first frame, or nil if that frame is not acknowledged.
    private func confirmedSize(_ chunk: Chunk) -> Int? {
        let bytes = chunk.block.bytes
        let worker = WorkerIndex(LinkFrame.load(bytes, chunk.start + 9, UInt16.self))
        let number = LinkFrame.load(bytes, chunk.start + 11, UInt64.self)
        guard let stream = streams.first(where: { $0.worker == worker }), number <= stream.confirmed
        else { return nil }
        return 4 + Int(LinkFrame.load(bytes, chunk.start, UInt32.self))
    }

    /// Handles the last chunk becoming empty. A large chunk is freed. A small one is reused from
    /// its start, once no output buffer refers to it.
    private mutating func recycle(_ chunk: Chunk) {
        if chunk.block.count > Self.keptMax {
            removeOnlyChunk()
        } else if chunk.block.references == 1 {
            chunks[0] = Chunk(block: chunk.block)
            cursor = (0, 0)
        }
    }

    private mutating func removeOnlyChunk() {
        chunks.removeFirst().block.release()
        cursor = (0, 0)
    }

    /// Drops all frames and starts a new stream.
    package mutating func drop(beginning stream: UInt64) {
        while !chunks.isEmpty { chunks.removeFirst().block.release() }
        cursor = (0, 0)
        streams = []
        byteCount = 0
        self.stream = stream
    }
}
