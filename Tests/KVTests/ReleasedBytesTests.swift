import Base
import Cluster
import Foundation
import KV
import TestKit
import Testing

/// Compares encodings with the bytes of each supported cluster version, which are kept in
/// `Tests/System/Compatibility/format-N/golden.txt`. Those files never change. `make data` adds
/// one.
struct ReleasedBytesTests {
    private static let node = NodeID(0x0102)
    private static let worker = WorkerAddress(node: node, worker: WorkerIndex(3))
    private static let epoch = LivenessEpoch(4)
    private static let listen = ListenAddress.ip(.v4Loopback, port: 7946)
    private static let range = RangeMap.initialRanges(
        store: .inbox, count: 2, node: node, workers: 1)[1]

    private static func commands(in version: ClusterVersion) -> [NodeRegistryCommand] {
        [
            .found([(node, listen)], votersMax: 3), .admit(node, listen), .setZone(node, "west"),
            .setName(node, "mq-1"), .setVoters(.inbox, 1), .setBalancerPaused(true),
            .setVersions(node, epoch, VersionRange(oldest: version, newest: version)),
            .finalize(version, by: node), .drain(node, isDrained: false), .leave(node), .left(node),
            .remove(node),
        ]
    }

    private static func registry(in version: ClusterVersion) -> NodeRegistry {
        let machine = NodeRegistryMachine(loops: [])
        let output = MachineOutput(sendBuffer: SendBuffer())
        let position = ApplyPosition(
            index: 9, time: WallTime(milliseconds: 9), version: version, term: 1, isLeader: true)
        machine.begin(node, epoch, at: position, output: output)
        for command in commands(in: version) {
            command.encoded.withRawSpan { machine.apply($0, at: position, output: output) }
        }
        return machine.nodeRegistry
    }

    /// One line for each sample: its name and its bytes, as written while `version` is active.
    private static func samples(in version: ClusterVersion) -> [String] {
        var lines: [String] = []
        func add(_ name: String, _ write: (inout ByteWriter) -> Void) {
            var writer = ByteWriter()
            write(&writer)
            lines.append(name + " " + writer.array.map { String(format: "%02x", $0) }.joined())
        }
        var hello = LinkHello(
            LinkIdentity(address: worker, incarnation: epoch, cluster: ClusterID(high: 5, low: 6)),
            to: NodeID(7), from: listen)
        hello.versions = VersionRange(oldest: version, newest: version)
        add("link-hello") { LinkFormat.encode(hello, into: &$0) }
        for command in commands(in: version) { add("registry-command", command.encode) }
        add("registry", registry(in: version).encode)
        var state = AppliedState(range)
        state.version = version
        add("applied-state") { $0.append(state.row.value) }
        let holding = UsageLedger.Holding(tenant: [0x61])
        add("range-report") { RangeReport(range, holdings: [holding]).encode(into: &$0) }
        add("range-map") { RangeMapMessage.encode([range], into: &$0) }
        let envelope = CommandEnvelope(
            range: range.id, boundaryVersion: 1,
            lane: LaneID(node: node, epoch: epoch, worker: worker.worker), number: 8,
            time: WallTime(milliseconds: 9), count: 0)
        add("envelope", envelope.encode)
        add("proposal-response", ProposalResponse(.gap, to: envelope, nextNumber: 3).encode)
        let request = LeaseRequest(
            range: range.id, boundaryVersion: 1, holder: worker, epoch: epoch, number: 8,
            appliedIndex: 9)
        add("lease-request", request.encode)
        let grant = LeaseGrant(
            range: range.id, number: 8, term: 2, milliseconds: 900, commitIndex: 9,
            time: WallTime(milliseconds: 9))
        add("lease-grant", grant.encode)
        add("owner-resync-done", OwnerResyncDone(range: range.id, term: 2, workers: 4).encode)
        return lines
    }

    private static let writesData = ProcessInfo.processInfo.environment["APUS_WRITE_DATA"] != nil

    private static func folder(_ number: UInt8) -> URL {
        URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .appendingPathComponent("System/Compatibility/format-\(number)")
    }

    /// The supported versions, without a new one whose golden bytes `make data` has yet to write.
    private static var releasedVersions: [UInt8] {
        let supported = VersionRange.supported
        return (supported.oldest.rawValue...supported.newest.rawValue).filter {
            $0 == supported.oldest.rawValue || writesData
                || FileManager.default.fileExists(atPath: folder($0).path + "/golden.txt")
        }
    }

    @Test(
        "every released cluster version is written with its released bytes",
        arguments: releasedVersions)
    func golden(number: UInt8) throws {
        let folder = Self.folder(number)
        let file = folder.appendingPathComponent("golden.txt")
        let samples = Self.samples(in: ClusterVersion(rawValue: number))
        if Self.writesData, !FileManager.default.fileExists(atPath: file.path) {
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            try (samples.joined(separator: "\n") + "\n").write(
                to: file, atomically: true, encoding: .utf8)
        }
        let released = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
        #expect(samples == released.map(String.init))
    }
}
