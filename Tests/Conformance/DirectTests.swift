import MQTT
import TestKit
import Testing

/// Direct delivery between real threads. The pauses let the messages bypass the queue, if the
/// machine is quick enough. The result is the same either way.
@Suite("Busy persistent subscribers", .waiting)
struct DirectTests {
    @Test("the bursts of several publishers arrive once and in order", arguments: Host.all)
    func bursts(host: Host) throws {
        let scene = try Scene(host)
        let (subscriber, _) = try scene.connectPersistent()
        _ = try subscriber.subscribe(scene.topic(), qos: .atLeastOnce)
        let publishers = try (0..<4).map { try scene.connected("p\($0)") }
        let packetIDs: ClosedRange<UInt16> = 1...5
        for round in 0..<30 {
            for publisher in publishers {
                let texts = packetIDs.map { "\(round) \($0)" }
                for (packetID, text) in zip(packetIDs, texts) {
                    publisher.sendPublish(
                        scene.topic(), text, qos: .atLeastOnce, packetID: packetID)
                }
                #expect(try subscriber.receive(count: texts.count) == texts)
                for packetID in packetIDs {
                    #expect(try publisher.acknowledged(.puback, packetID) == .success)
                }
            }
            #expect(subscriber.isSilent(for: .milliseconds(45)))
        }
    }
}
