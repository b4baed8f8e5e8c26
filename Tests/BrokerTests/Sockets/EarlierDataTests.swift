import Foundation
import MQTT
import TestKit
import Testing

/// Tests that this version can serve from the data directory of every released version. The
/// directories are archived in `Data/VERSION.tar.gz`.
///
/// Before a release, `make data VERSION=x.y.z` adds the archive for this version.
struct EarlierDataTests {
    private static let archives = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .deletingLastPathComponent().appendingPathComponent("Data")

    static let versions: [String] = {
        let names = try? FileManager.default.contentsOfDirectory(atPath: archives.path)
        return (names ?? []).filter { $0.hasSuffix(".tar.gz") }.sorted()
    }()

    private static func tar(_ arguments: String...) throws {
        let tar = try ChildProcess(path: "/usr/bin/tar", arguments: arguments)
        let status = tar.waitForExit()
        #expect(status == 0, "\(tar.output)")
    }

    private static func resume(_ node: ServingNode, _ clientID: String) -> WireClient {
        DurabilityTests.resume(node, clientID, expirySeconds: .max).client
    }

    @Test("data written by earlier versions is readable", arguments: versions)
    func opens(_ archive: String) throws {
        let directory = try TemporaryDirectory("earlier")
        let file = Self.archives.appendingPathComponent(archive).path
        try Self.tar("-xzf", file, "-C", directory.path)
        try DurabilityTests.serving(directory) { try Self.check($0) }
    }

    /// The archives are kept for years, so their sessions must not expire.
    private static let settings = ["MaxSessionExpirySeconds": String(UInt32.max)]

    @Test("data written by this version is readable and can be archived for later versions")
    func keeps() throws {
        #expect(!Self.versions.isEmpty)
        let directory = try TemporaryDirectory("later")
        try DurabilityTests.serving(directory, Self.settings) { Self.fill($0) }
        if let version = ProcessInfo.processInfo.environment["APUS_WRITE_DATA"] {
            let file = Self.archives.appendingPathComponent(version + ".tar.gz").path
            try Self.tar("-czf", file, "-C", directory.path, "data")
        }
        try DurabilityTests.serving(directory) { try Self.check($0) }
    }

    /// Stores queued messages for a session and for a group member, a retained message, and an
    /// unfinished QoS 2 exchange.
    private static func fill(_ node: ServingNode) {
        for (name, filter) in [("reader", "news/#"), ("worker", "$share/all/jobs")] {
            let client = resume(node, name)
            client.send(ClientPackets.subscribe(filter, qos: .exactlyOnce))
            #expect(client.next()?.first == 0x90)
            client.close()
        }
        let writer = resume(node, "writer")
        for number in UInt8(1)...5 {
            writer.send(
                ClientPackets.publish(
                    number == 2 ? "jobs" : "news/\(number)", [number],
                    qos: number < 4 ? .atLeastOnce : .exactlyOnce, retain: number == 3,
                    packetID: UInt16(number)))
            #expect(writer.next()?.first == (number < 4 ? 0x40 : 0x50))
        }
        writer.send([0x62, 2, 0, 4])
        #expect(writer.next()?.first == 0x70)
    }

    private static func check(_ node: ServingNode) throws {
        // A retransmission in the unfinished QoS 2 exchange is not treated as a new message.
        let writer = resume(node, "writer")
        writer.send(ClientPackets.publish("news/5", [5], qos: .exactlyOnce, packetID: 5))
        #expect(writer.next()?.first == 0x50)
        writer.send([0x62, 2, 0, 5])
        #expect(writer.next()?.first == 0x70)
        writer.send(ClientPackets.publish("news/6", [6], qos: .atLeastOnce, packetID: 6))
        #expect(writer.next()?.first == 0x40)

        let reader = resume(node, "reader")
        for number in [1, 3, 4, 5, 6] as [UInt8] { #expect(reader.next()?.last == number) }
        #expect(resume(node, "worker").next()?.last == 2)
        let late = node.open(.v5, "late").client
        late.send(ClientPackets.subscribe("news/+", qos: .atMostOnce))
        #expect(late.next()?.first == 0x90)
        #expect(late.next()?.last == 3)
    }
}
