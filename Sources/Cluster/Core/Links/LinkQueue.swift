import Base

/// Blocks for one peer that it has not confirmed: kept as the frames that go out, so that they are
/// written once and sent again as they are.
///
/// ```
///  chunk: | confirmed | unconfirmed, sent | not sent | room |      chunk -> chunk -> chunk
///                     ^ start             ^ cursor   ^ end
/// ```
/// Frames are numbered for each worker of the peer, from 1, within a stream: dropping what is
/// unconfirmed begins a new stream, whose number is higher than that of every earlier one to the
/// same peer. A chunk holds whole frames. Owned by one link; who appends
/// bounds `byteCount`.
package struct LinkQueue: ~Copyable {
    /// A block of frames; offsets into its bytes.
    struct Chunk: BitwiseCopyable {
        var block: SharedBlock
        var start = 0
        var end = 0

        var room: Int { block.count - end }
        var isEmpty: Bool { start == end }
    }

    /// The numbers towards one worker of the peer.
    private struct SenderStream {
        let worker: WorkerIndex
        /// The last number that was given, and the last one confirmed.
        var last: UInt64 = 0
        var confirmed: UInt64 = 0
    }

    /// Bytes to be sent as they are.
    package struct Part {
        package let block: SharedBlock
        package let range: Range<Int>
    }

    private static var chunkMin: Int { 4096 }
    private static var chunkMax: Int { 256 * 1024 }
    /// The largest chunk that an empty queue keeps.
    private static var keptMax: Int { 16 * 1024 }

    private var chunks = RingQueue<Chunk>()
    /// Next to send: the chunk, counted from the first, and the offset in it.
    private var cursor = (chunk: 0, offset: 0)
    private var streams: [SenderStream] = []
    /// Bytes unconfirmed.
    package private(set) var byteCount = 0
    package private(set) var stream: UInt64

    package init(stream: UInt64) { self.stream = stream }

    deinit {
        for position in 0..<chunks.count { chunks[position].block.release() }
    }

    package var isEmpty: Bool { byteCount == 0 }

    /// Copies a block to the end.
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
        var capacity = Self.chunkMin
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

    /// The next bytes to send: whole frames. They count as sent. The queue keeps its reference.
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

    /// A new connection sends everything that is not confirmed. Returns how many bytes of it were
    /// sent before.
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

    // MARK: Confirming

    /// The peer's worker has everything up to `number`. False if that was never sent.
    package mutating func confirm(_ worker: WorkerIndex, _ number: UInt64) -> Bool {
        guard let stream = streams.firstIndex(where: { $0.worker == worker }),
            number <= streams[stream].last
        else { return false }
        guard number > streams[stream].confirmed else { return true }
        streams[stream].confirmed = number
        trim()
        return true
    }

    /// Frees what is confirmed at the front.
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

    /// The size of the chunk's first frame if it is confirmed.
    private func confirmedSize(_ chunk: Chunk) -> Int? {
        let bytes = chunk.block.bytes
        let worker = WorkerIndex(LinkFrame.load(bytes, chunk.start + 9, UInt16.self))
        let number = LinkFrame.load(bytes, chunk.start + 11, UInt64.self)
        guard let stream = streams.first(where: { $0.worker == worker }), number <= stream.confirmed
        else { return nil }
        return 4 + Int(LinkFrame.load(bytes, chunk.start, UInt32.self))
    }

    /// The last chunk is empty: a small one is filled from its beginning again, once no output
    /// refers to it.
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

    /// Forgets everything, and begins a new stream.
    package mutating func drop(beginning stream: UInt64) {
        while !chunks.isEmpty { chunks.removeFirst().block.release() }
        cursor = (0, 0)
        streams = []
        byteCount = 0
        self.stream = stream
    }
}
