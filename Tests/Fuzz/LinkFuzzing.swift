import Base
import Cluster

/// Fuzzes the handshake and frames of a link, at both ends of a connection. No input may crash a
/// loop, a block is delivered at most once, and the output is bounded in proportion to the input.
enum LinkFuzzing {
    static var target: FuzzTarget {
        FuzzTarget(name: "links", what: "link handshakes and frames", corpus: corpus, run: run)
    }

    private static let own = LinkIdentity(
        address: WorkerAddress(node: NodeID(1), worker: WorkerIndex(0)),
        incarnation: LivenessEpoch(3),
        cluster: ClusterID(high: 1, low: 2))
    private static let other = LinkIdentity(
        address: WorkerAddress(node: NodeID(2), worker: WorkerIndex(1)),
        incarnation: LivenessEpoch(4),
        cluster: ClusterID(high: 1, low: 2))

    /// Frames in the target's input format: a count, a kind and a body. The length and checksum are
    /// added after mutation, because otherwise almost no frame would be valid.
    private static var corpus: [[UInt8]] {
        let number: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 1]
        let second: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 2]
        let begin = [9, 1] + number
        let inputs: [[[UInt8]]] = [
            [begin, [13, 2, 0, 0], number, [7, 7], [12, 2, 0, 0], second, [8]],
            [begin, [12, 2, 0, 1], number, [7], [4, 3, 0, 0, 9]],
            [begin, [12, 2, 0, 0], number, [7], [9, 1], second, [12, 2, 0, 0], number, [7]],
            [[11, 4, 0, 0], number, [1, 6]], [[1, 5]], [[1, 6, 1, 6]],
        ]
        return inputs.map { Array($0.joined()) }
    }

    /// Records the actions of the state machine.
    private final class Port: LinkPort {
        var slot: Int32 = -1
        var answered = 0
        var delivered = 0
        var isClosed = false

        func dial(_ node: NodeID) -> LinkKey? { LinkKey(1) }
        func close(_ connection: LinkKey, afterFlush: Bool) { isClosed = true }
        func slot(of connection: LinkKey) -> Int32 { connection == LinkKey(1) ? slot : -1 }
        func setSlot(_ connection: LinkKey, _ slot: Int32) { self.slot = slot }
        func setInputLimit(_ connection: LinkKey, _ count: Int) {}
        func pauseReading(_ connection: LinkKey) {}
        func resumeReading(_ connection: LinkKey) {}
        func takesOutput(_ connection: LinkKey) -> Bool { true }
        func append(_ connection: LinkKey, _ bytes: UnsafeRawBufferPointer) {
            answered += bytes.count
        }
        func appendShared(_ connection: LinkKey, _ block: SharedBlock, _ part: Range<Int>) {
            answered += part.count
        }
        func hasLoop(_ worker: WorkerIndex) -> Bool { worker.rawValue < 2 }
        func mail(
            _ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to: WorkerIndex
        ) { answered += head.count }
        func mailBacklog(to worker: WorkerIndex) -> Int { 0 }
        func deliver(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
            delivered += 1
        }
        func report(_ event: LinkEvent) {}
    }

    private static func run(_ input: [UInt8], _ random: inout SeededRandom) -> String? {
        let port = Port()
        let machine = LinkMachine(
            own, port: port, options: LinkOptions(), seed: random.next(),
            now: Instant(nanoseconds: 1))
        machine.setPeer(other.address.node)
        let isOurs = random.chance(percent: 30)
        var bytes = ByteWriter()
        if isOurs {
            machine.endTurn()
            machine.connected(port.slot)
            LinkFormat.encode(LinkWelcome(other, .welcome), into: &bytes)
            let result = [1, 2, 3].withUnsafeBytes {
                machine.send($0, to: other.address, .reliable)
            }
            if result != .taken { return "a block was rejected: \(result)" }
        } else {
            machine.accepted(LinkKey(1))
            LinkFormat.encode(LinkHello(other, to: own.address.node), into: &bytes)
        }
        let frames = random.chance(percent: 80) ? frame(input, &bytes) : append(input, &bytes)
        return feed(machine, port, bytes.array, frames: frames, &random)
    }

    /// Appends the input unframed. Returns an upper bound on the number of frames.
    private static func append(_ input: [UInt8], _ bytes: inout ByteWriter) -> Int {
        bytes.append(input)
        return input.count
    }

    private static func frame(_ input: [UInt8], _ bytes: inout ByteWriter) -> Int {
        var rest = input[...]
        var frames = 0
        while let count = rest.popFirst(), count > 0, !rest.isEmpty {
            let part = Array(rest.prefix(Int(count)))
            rest = rest.dropFirst(part.count)
            bytes.append(bigEndian: UInt32(part.count + 4))
            bytes.append(bigEndian: Checksum.crc32c(part))
            bytes.append(part)
            frames += 1
        }
        return frames
    }

    /// Feeds the bytes in pieces, as a socket would. Unconsumed bytes are passed again with the
    /// next piece.
    private static func feed(
        _ machine: LinkMachine<Port>, _ port: Port, _ bytes: [UInt8], frames: Int,
        _ random: inout SeededRandom
    ) -> String? {
        var start = 0
        var end = 0
        while end < bytes.count, !port.isClosed {
            end = min(end + 1 + random.below(bytes.count), bytes.count)
            let consumed = bytes[start..<end].withUnsafeBytes { machine.received(port.slot, $0) }
            if consumed > end - start { return "more bytes were consumed than were supplied" }
            start += consumed
            machine.endTurn()
        }
        machine.now = machine.now + .seconds(1)
        machine.endTurn()
        if port.delivered > frames { return "\(port.delivered) blocks of \(frames) frames" }
        if port.answered > 400 + 100 * frames { return "\(port.answered) bytes of responses" }
        return nil
    }
}
