import MQTT

/// The wills of one worker's connections, by the cell of their session.
///
/// Owned by `LocalSessionTable`. A session has the flag `hasWill` exactly while it has a will here.
/// Each will is one allocation of the exact size, and smaller than its CONNECT:
///
/// ```
///   SessionWill | topic | forwarded properties | payload
/// ```
struct WillTable: ~Copyable {
    private typealias Block = UnsafeMutablePointer<SessionWill>

    /// A will's pointer in `blocks`, and the allocator's average padding.
    private static var overheadBytes: Int { 16 }
    private static var headBytes: Int { MemoryLayout<SessionWill>.stride }

    private var blocks: [Block?] = []
    /// The resident memory of all wills.
    private(set) var byteCount = 0

    deinit {
        for block in blocks { block?.deallocate() }
    }

    /// Valid until the will is removed.
    subscript(session: SessionHandle) -> UnsafeMutablePointer<SessionWill>? {
        session.pointee.flags.contains(.hasWill) ? blocks[Int(session.index)] : nil
    }

    /// The memory of a session's will; 0 if it has none.
    func size(of session: SessionHandle) -> Int {
        guard let block = self[session] else { return 0 }
        return Self.overheadBytes + Self.headBytes + Self.contents(block).count
    }

    /// Returns a copy of the will.
    func message(of session: SessionHandle) -> WillMessage? {
        guard let block = self[session] else { return nil }
        let will = block.pointee
        let contents = Self.contents(block)
        var message = WillMessage(
            topic: Array(contents.prefix(Int(will.topicCount))),
            payload: Array(contents.suffix(Int(will.payloadCount))), qos: will.qos,
            retain: will.retain)
        message.forwardedProperties = Array(
            contents.dropFirst(Int(will.topicCount)).dropLast(Int(will.payloadCount)))
        message.delayInterval = will.delayInterval
        message.messageExpiry = will.messageExpiry
        message.payloadFormat = will.payloadFormat
        return message
    }

    /// Whether a session has a retained will on this topic.
    func isRetained(on topic: [UInt8], by session: SessionHandle) -> Bool {
        guard let block = self[session], block.pointee.retain else { return false }
        return Self.contents(block).prefix(Int(block.pointee.topicCount)).elementsEqual(topic)
    }

    /// See `WillIdentity.hash`. Nil if the session has no will.
    func hash(of session: SessionHandle) -> UInt64? {
        guard let block = self[session] else { return nil }
        let contents = UnsafeRawBufferPointer(Self.contents(block))
        return WillIdentity.hash(
            topic: .init(rebasing: contents.prefix(Int(block.pointee.topicCount))),
            payload: .init(rebasing: contents.suffix(Int(block.pointee.payloadCount))))
    }

    /// The session must not have a will yet.
    mutating func add(_ message: WillMessage, to session: SessionHandle) {
        let count = message.topic.count + message.forwardedProperties.count + message.payload.count
        let block = UnsafeMutableRawPointer.allocate(
            byteCount: Self.headBytes + count,
            alignment: MemoryLayout<SessionWill>.alignment
        ).bindMemory(to: SessionWill.self, capacity: 1)
        block.initialize(
            to: SessionWill(message, hasAssignedID: session.pointee.flags.contains(.hasAssignedID)))
        var rest = Self.contents(block)
        func append(_ part: [UInt8]) {
            part.withUnsafeBytes { rest.copyMemory(from: $0) }
            rest = UnsafeMutableRawBufferPointer(rebasing: rest[part.count...])
        }
        append(message.topic)
        append(message.forwardedProperties)
        append(message.payload)
        while blocks.count <= Int(session.index) { blocks.append(nil) }
        blocks[Int(session.index)] = block
        session.pointee.flags.insert(.hasWill)
        byteCount += Self.residentBytes(size(of: session))
    }

    mutating func remove(_ session: SessionHandle) {
        guard let block = self[session] else { return }
        byteCount -= Self.residentBytes(size(of: session))
        session.pointee.flags.remove(.hasWill)
        blocks[Int(session.index)] = nil
        block.deallocate()
    }

    /// From four pages on, jemalloc rounds a block up to pages and adds one, to vary its alignment.
    private static func residentBytes(_ size: Int) -> Int {
        let page = 4 << 10
        return size < 4 * page ? size : ((size + page - 1) / page + 1) * page
    }

    private static func contents(_ block: Block) -> UnsafeMutableRawBufferPointer {
        let count =
            Int(block.pointee.topicCount) + Int(block.pointee.propertiesCount)
            + Int(block.pointee.payloadCount)
        return UnsafeMutableRawBufferPointer(
            start: UnsafeMutableRawPointer(block) + headBytes, count: count)
    }
}
