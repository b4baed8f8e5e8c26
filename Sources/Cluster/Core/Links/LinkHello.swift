import Base

/// The answer to a greeting.
package enum LinkVerdict: UInt8, Sendable, CaseIterable {
    case welcome = 0
    /// The versions of the two nodes have nothing in common.
    case version = 1
    case foreignCluster = 2
    /// The greeting is for another node: an address that has moved.
    case wrongNode = 3
    /// Nobody has told the greeted loop of that node, yet or any more.
    case unknownNode = 4
    /// A later life of the greeting node is known.
    case outdated = 5
    /// Somebody uses the greeted node's own id, or that of a node which runs elsewhere.
    case duplicateID = 6
    /// Too many links, or a loop number that no node has.
    case limit = 7
    /// The greeting node was removed from the cluster, or has left it.
    case removed = 8
    /// What came is no greeting. Never sent.
    case noHandshake = 255
}

/// How a link begins: who opens it says who it is and whom it wants, and hears a `LinkWelcome`.
///
/// ```
///  magic 8 | version u16 | compatible from u16 | count u16 (of what follows)
///          | cluster 16 | node u64 | incarnation u64 | worker u16 | wanted node u64
///          | where the greeting node listens: length u16, text
/// ```
/// Later versions may add fields behind these. Who wants to learn what cluster is at an address
/// greets with none, and is turned away with a `LinkWelcome` that says it.
package struct LinkHello: Equatable, Sendable {
    package var identity: LinkIdentity
    package var target: NodeID
    /// Nil if nobody is to open links to it.
    package var address: ListenAddress?
    package var version = LinkFormat.version
    package var compatibleFrom = LinkFormat.compatibleFrom

    package init(_ identity: LinkIdentity, to target: NodeID, from address: ListenAddress? = nil) {
        self.identity = identity
        self.target = target
        self.address = address
    }
}

/// The answer to a `LinkHello`.
///
/// ```
///  magic 8 | version u16 | compatible from u16 | count u16 (of what follows)
///          | cluster 16 | node u64 | incarnation u64 | worker u16 | verdict u8
///          | where the greeted node listens, if it says so: length u16, text
/// ```
package struct LinkWelcome: Equatable, Sendable {
    package var identity: LinkIdentity
    package var verdict: LinkVerdict
    package var address: ListenAddress?
    package var version = LinkFormat.version
    package var compatibleFrom = LinkFormat.compatibleFrom

    package init(_ identity: LinkIdentity, _ verdict: LinkVerdict, at address: ListenAddress? = nil)
    {
        self.identity = identity
        self.verdict = verdict
        self.address = address
    }
}

/// What a reader made of the bytes at hand.
package enum LinkParse<Value> {
    /// More must come first.
    case incomplete
    case damaged
    case whole(Value, size: Int)
}

extension LinkParse: Equatable where Value: Equatable {}

/// Versions and sizes of the links' bytes: Docs/FORMATS.md.
package enum LinkFormat {
    /// 2: messages that came together travel together, and retained ones name their outbox.
    /// 3: not every node has every range; nodes are drained, and ranges recovered.
    /// 4: inserts carry admission terms, queues are paged, and nodes report their backlog.
    package static let version: UInt16 = 4
    /// The oldest version that this one can speak with.
    package static let compatibleFrom: UInt16 = 4
    static let magic: StaticString = "APUSLINK"
    static let openingSize = 14
    private static let identitySize = 34
    /// Bytes behind the opening that any version may send.
    private static let bodyMax = 242
    /// What a connection may send before it has greeted.
    package static let handshakeMax = openingSize + bodyMax

    package static func encode(_ hello: LinkHello, into bytes: inout ByteWriter) {
        let address = Array((hello.address?.description ?? "").utf8)
        open(
            hello.version, hello.compatibleFrom, count: identitySize + 10 + address.count, &bytes)
        append(hello.identity, &bytes)
        bytes.append(bigEndian: hello.target.rawValue)
        bytes.append(lengthPrefixed16: address)
    }

    package static func encode(_ welcome: LinkWelcome, into bytes: inout ByteWriter) {
        let address = welcome.address.map { Array($0.description.utf8) }
        let count = identitySize + 1 + (address.map { 2 + $0.count } ?? 0)
        open(welcome.version, welcome.compatibleFrom, count: count, &bytes)
        append(welcome.identity, &bytes)
        bytes.append(welcome.verdict.rawValue)
        if let address { bytes.append(lengthPrefixed16: address) }
    }

    private static func open(
        _ version: UInt16, _ compatibleFrom: UInt16, count: Int, _ bytes: inout ByteWriter
    ) {
        bytes.append(UnsafeRawBufferPointer(start: magic.utf8Start, count: magic.utf8CodeUnitCount))
        bytes.append(bigEndian: version)
        bytes.append(bigEndian: compatibleFrom)
        bytes.append(bigEndian: UInt16(count))
    }

    private static func append(_ identity: LinkIdentity, _ bytes: inout ByteWriter) {
        bytes.append(bigEndian: identity.cluster.high)
        bytes.append(bigEndian: identity.cluster.low)
        bytes.append(bigEndian: identity.address.node.rawValue)
        bytes.append(bigEndian: identity.incarnation.rawValue)
        bytes.append(bigEndian: identity.address.worker.rawValue)
    }

    package static func hello(_ bytes: UnsafeRawBufferPointer) -> LinkParse<LinkHello> {
        handshake(bytes) { span, reader, versions throws(ByteShortage) in
            let identity = try readIdentity(span, &reader)
            var hello = LinkHello(identity, to: NodeID(try reader.readUInt64(span)))
            let address = span.array(try reader.takeLengthPrefixed16(span))
            hello.address = ListenAddress(String(decoding: address, as: UTF8.self))
            (hello.version, hello.compatibleFrom) = versions
            return hello
        }
    }

    package static func welcome(_ bytes: UnsafeRawBufferPointer) -> LinkParse<LinkWelcome> {
        handshake(bytes) { span, reader, versions throws(ByteShortage) in
            let identity = try readIdentity(span, &reader)
            guard let verdict = LinkVerdict(rawValue: try reader.readUInt8(span)) else {
                throw ByteShortage()
            }
            var welcome = LinkWelcome(identity, verdict)
            if let text = try? reader.takeLengthPrefixed16(span) {
                welcome.address = ListenAddress(String(decoding: span.array(text), as: UTF8.self))
            }
            (welcome.version, welcome.compatibleFrom) = versions
            return welcome
        }
    }

    /// Damage shows with the first byte that cannot belong to a greeting.
    private static func handshake<Value>(
        _ bytes: UnsafeRawBufferPointer,
        _ read: (RawSpan, inout ByteReader, (UInt16, UInt16)) throws(ByteShortage) -> Value
    ) -> LinkParse<Value> {
        let name = UnsafeRawBufferPointer(start: magic.utf8Start, count: magic.utf8CodeUnitCount)
        for index in 0..<min(name.count, bytes.count) where name[index] != bytes[index] {
            return .damaged
        }
        guard bytes.count >= openingSize else { return .incomplete }
        let span = RawSpan(_unsafeBytes: bytes)
        var reader = ByteReader(offset: name.count, end: bytes.count)
        do throws(ByteShortage) {
            let versions = (try reader.readUInt16(span), try reader.readUInt16(span))
            let count = Int(try reader.readUInt16(span))
            guard count <= bodyMax else { return .damaged }
            guard reader.remaining >= count else { return .incomplete }
            reader.end = reader.offset + count
            let size = reader.end
            return .whole(try read(span, &reader, versions), size: size)
        } catch {
            return .damaged
        }
    }

    private static func readIdentity(
        _ span: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> LinkIdentity {
        let cluster = ClusterID(
            high: try reader.readUInt64(span), low: try reader.readUInt64(span))
        let node = NodeID(try reader.readUInt64(span))
        let incarnation = LivenessEpoch(try reader.readUInt64(span))
        let worker = WorkerIndex(try reader.readUInt16(span))
        return LinkIdentity(
            address: WorkerAddress(node: node, worker: worker), incarnation: incarnation,
            cluster: cluster)
    }

    /// Whether two versions have one in common.
    static func isCompatible(_ version: UInt16, _ compatibleFrom: UInt16) -> Bool {
        version >= self.compatibleFrom && self.version >= compatibleFrom
    }
}
