import Base

/// The result of a link handshake.
package enum LinkVerdict: UInt8, Sendable, CaseIterable {
    case welcome = 0
    /// The two nodes have no protocol version in common.
    case version = 1
    case foreignCluster = 2
    /// The hello is addressed to another node, which no longer has this address.
    case wrongNode = 3
    /// The accepting loop does not know the initiating node, either not yet or no longer.
    case unknownNode = 4
    /// A later epoch of the initiating node is already known.
    case outdated = 5
    /// The initiator uses the acceptor's own node ID, or the ID of a node that is running
    /// elsewhere.
    case duplicateID = 6
    /// There are too many links, the loop index is out of range, or the node admits no joiner.
    case limit = 7
    /// The initiating node was removed from the cluster or has left it.
    case removed = 8
    /// The received bytes are not a hello. This value is never sent.
    case noHandshake = 255
}

/// The first message of the link handshake. The initiator identifies itself and the node that it
/// wants to reach, and receives a `LinkWelcome`.
///
/// ```
///   magic 8 | version u16 | compatible from u16 | count u16 (of what follows)
///           | cluster 16 | node u64 | incarnation u64 | worker u16 | target node u64
///           | the initiator's listen address: length u16, text | of a front node: `FrontRequest`
/// ```
/// Later versions may append fields. To discover which cluster is at an address, send a hello
/// without a cluster ID. The rejecting `LinkWelcome` contains the cluster's ID. A front node
/// repeats that hello until the response also contains its identity.
package struct LinkHello: Equatable, Sendable {
    package var identity: LinkIdentity
    package var target: NodeID
    /// The initiator's listen address, or nil if it accepts no links.
    package var address: ListenAddress?
    package var front: FrontRequest?
    package var version = LinkFormat.version
    package var compatibleFrom = LinkFormat.compatibleFrom

    package init(_ identity: LinkIdentity, to target: NodeID, from address: ListenAddress? = nil) {
        self.identity = identity
        self.target = target
        self.address = address
    }

    package var versions: VersionRange {
        get { LinkFormat.versions(version, compatibleFrom) }
        set { (version, compatibleFrom) = LinkFormat.numbers(of: newValue) }
    }
}

/// The response to a `LinkHello`.
///
/// ```
///   magic 8 | version u16 | compatible from u16 | count u16 (of what follows)
///           | cluster 16 | node u64 | incarnation u64 | worker u16 | verdict u8
///           | optionally, the acceptor's listen address: length u16, text
///           | after an address, optionally: `FrontAdmission`
/// ```
package struct LinkWelcome: Equatable, Sendable {
    package var identity: LinkIdentity
    package var verdict: LinkVerdict
    package var address: ListenAddress?
    package var admission: FrontAdmission?
    package var version = LinkFormat.version
    package var compatibleFrom = LinkFormat.compatibleFrom

    package init(_ identity: LinkIdentity, _ verdict: LinkVerdict, at address: ListenAddress? = nil)
    {
        self.identity = identity
        self.verdict = verdict
        self.address = address
    }

    package var versions: VersionRange {
        get { LinkFormat.versions(version, compatibleFrom) }
        set { (version, compatibleFrom) = LinkFormat.numbers(of: newValue) }
    }
}

/// The result of parsing the bytes received so far.
package enum LinkParse<Value> {
    /// More bytes are needed.
    case incomplete
    case damaged
    case whole(Value, size: Int)
}

extension LinkParse: Equatable where Value: Equatable {}

/// The versions, sizes and handshake encoding of the link protocol. See Sources/FORMATS.md.
package enum LinkFormat {
    /// The newest and the oldest protocol version of this release.
    package static let version = numbers(of: .supported).version
    package static let compatibleFrom = numbers(of: .supported).compatibleFrom
    /// A protocol version is this much higher than its cluster version, because cluster version 1
    /// had the protocol versions 1 to 3.
    private static let versionOffset: UInt16 = 2
    static let magic: StaticString = "APUSLINK"
    static let openingSize = 14
    private static let identitySize = 34
    /// The maximum size of a handshake message after its fixed prefix, in any version.
    private static let bodyMax = 242
    /// The maximum number of bytes that a connection may buffer before the handshake completes.
    package static let handshakeMax = openingSize + bodyMax

    package static func encode(_ hello: LinkHello, into bytes: inout ByteWriter) {
        let address = Array((hello.address?.description ?? "").utf8)
        let tail = address.count + (hello.front == nil ? 0 : FrontRequest.byteCount)
        open(hello.version, hello.compatibleFrom, count: identitySize + 10 + tail, &bytes)
        append(hello.identity, &bytes)
        bytes.append(bigEndian: hello.target.rawValue)
        bytes.append(lengthPrefixed16: address)
        hello.front?.encode(into: &bytes)
    }

    package static func encode(_ welcome: LinkWelcome, into bytes: inout ByteWriter) {
        let address = welcome.address.map { Array($0.description.utf8) }
        let tail = welcome.admission == nil ? 0 : FrontAdmission.byteCount
        let count = identitySize + 1 + (address.map { 2 + $0.count + tail } ?? 0)
        open(welcome.version, welcome.compatibleFrom, count: count, &bytes)
        append(welcome.identity, &bytes)
        bytes.append(welcome.verdict.rawValue)
        guard let address else { return }
        bytes.append(lengthPrefixed16: address)
        welcome.admission?.encode(into: &bytes)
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
            hello.front = try? FrontRequest(span, reader: &reader)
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
                welcome.admission = try? FrontAdmission(span, reader: &reader)
            }
            (welcome.version, welcome.compatibleFrom) = versions
            return welcome
        }
    }

    /// Parses a handshake message. Reports damage at the first byte that cannot be part of one.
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

    static func numbers(of range: VersionRange) -> (version: UInt16, compatibleFrom: UInt16) {
        (
            UInt16(range.newest.rawValue) + versionOffset,
            UInt16(range.oldest.rawValue) + versionOffset
        )
    }

    static func versions(_ version: UInt16, _ compatibleFrom: UInt16) -> VersionRange {
        func convert(_ number: UInt16) -> ClusterVersion {
            max(
                ClusterVersion(rawValue: UInt8(clamping: Int(number) - Int(versionOffset))), .legacy
            )
        }
        return VersionRange(oldest: convert(compatibleFrom), newest: convert(version))
    }
}
