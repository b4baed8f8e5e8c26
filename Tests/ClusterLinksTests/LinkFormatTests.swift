import Base
import Cluster
import Testing

@Suite("Link formats")
struct LinkFormatTests {
    private let identity = LinkIdentity(
        address: WorkerAddress(node: NodeID(0x0102), worker: .consensus),
        incarnation: LivenessEpoch(3),
        cluster: ClusterID(high: 0xA, low: 0xB))

    private func hex(_ bytes: [UInt8]) -> String {
        bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
    }

    @Test(
        "handshake messages match their golden bytes",
        arguments: [(ClusterVersion.rollingUpgrades, "00040004"), (.backlogs, "000a0004")])
    func handshakes(newest: ClusterVersion, numbers: String) {
        var hello = LinkHello(identity, to: NodeID(9))
        var welcome = LinkWelcome(identity, .unknownNode)
        hello.versions = VersionRange(oldest: .rollingUpgrades, newest: newest)
        welcome.versions = hello.versions
        var writer = ByteWriter()
        LinkFormat.encode(hello, into: &writer)
        let start = "415055534c494e4b" + numbers
        let common =
            "000000000000000a000000000000000b" + "0000000000000102" + "0000000000000003" + "fffe"
        #expect(hex(writer.array) == "\(start)002c\(common)00000000000000090000")
        #expect(LinkFormat.hello(writer.bytes) == .whole(hello, size: writer.count))
        writer.removeAll()
        LinkFormat.encode(welcome, into: &writer)
        #expect(hex(writer.array) == "\(start)0023\(common)04")
        #expect(LinkFormat.welcome(writer.bytes) == .whole(welcome, size: writer.count))
    }

    @Test("a later version's handshake may be longer, and a partial one is incomplete")
    func growth() {
        var writer = ByteWriter()
        var hello = LinkHello(identity, to: NodeID(9))
        hello.version = 5
        LinkFormat.encode(hello, into: &writer)
        writer.append([1, 2, 3])
        writer.patch(bigEndian: UInt16(0x2C + 3), at: 12)
        #expect(LinkFormat.hello(writer.bytes) == .whole(hello, size: writer.count))
        for count in 0..<writer.count {
            let part = UnsafeRawBufferPointer(rebasing: writer.bytes[..<count])
            #expect(LinkFormat.hello(part) == .incomplete)
        }
        #expect([0x41, 0x51].withUnsafeBytes { LinkFormat.hello($0) } == .damaged)
    }

    @Test("a queue produces numbered frames and resends the unconfirmed ones")
    func queue() {
        var queue = LinkQueue(stream: 1)
        let blocks: [[UInt8]] = [[1, 2], [], [3]]
        for (index, block) in blocks.enumerated() {
            block.withUnsafeBytes { queue.append($0, to: WorkerIndex(UInt16(index / 2))) }
        }
        let first = next(&queue)
        #expect(
            hex(first) == "00000011" + "8a27afd0" + "02" + "0000" + "0000000000000001" + "0102"
                + "0000000f" + "60e55f7c" + "02" + "0000" + "0000000000000002"
                + "00000010" + "82270d1b" + "02" + "0001" + "0000000000000001" + "03")
        var more = next(&queue)
        #expect(more == [])
        // A confirmed frame is kept until all earlier frames, which are for another worker, are
        // confirmed too.
        var isKnown = queue.confirm(WorkerIndex(1), 1)
        let kept = queue.byteCount
        #expect(isKnown && kept == first.count)
        isKnown = queue.confirm(WorkerIndex(0), 1)
        let resent = queue.rewind()
        #expect(isKnown && resent == first.count - 21)
        more = next(&queue)
        #expect(more == Array(first[21...]))
        isKnown = queue.confirm(WorkerIndex(0), 3) || queue.confirm(WorkerIndex(7), 1)
        #expect(!isKnown, "never sent")
        isKnown = queue.confirm(WorkerIndex(0), 2)
        let isEmpty = queue.isEmpty
        #expect(isKnown && isEmpty)
    }

    private func next(_ queue: inout LinkQueue) -> [UInt8] {
        guard let part = queue.nextPart() else { return [] }
        return [UInt8](part.block.bytes[part.range])
    }
}
