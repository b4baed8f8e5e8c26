import Base
import Broker
import KV
import MQTT
import Simulation
import Testing

/// Pins the frames that workers encode in place, as release 0.6.0 writes them. Each test watches
/// the mail between two nodes, whose workers must also accept it. `WireTests` has the others.
@Suite("Formats of frames between workers")
struct WorkerFrameFormatTests {
    /// The body is hexadecimal. A dot stands for a digit that depends on the run.
    private typealias Frame = (kind: MessageKind, body: String)

    private static let token = "................"
    private static let tenant = "0007 64656661756c74"
    private static let group = "000b 002473686172652f672f71"

    private let rig: SettingRig
    private let publisher: RigClient

    init() throws {
        let settings = [
            "SessionInboxSize": "40", "SlowConsumerBudgetSeconds": "1",
            "FlappingDisconnects": "100",
        ]
        let rig = try SettingRig(settings, workers: 1) {
            $0.nodes = 2
            $0.versions = [.supported, .supported]
        }
        #expect(rig.settle(8_000) { (0..<2).allSatisfy(rig.rig.isServing) })
        self.rig = rig
        publisher = rig.connect("p", .v311)
    }

    /// The record of a message from `publisher` to `q`.
    private static func record(qos: Int, payload: String = "6d") -> String {
        "01 28 0\(qos) 00 ffffffff 0000018b........ \(hash("default\0p")) 0007 0001 0001 0000 "
            + "00000000 0000000\(payload.count / 2) 64656661756c74 70 0001 71 \(payload)"
    }

    private static func hash(_ text: String) -> String {
        withUnsafeBytes(of: BucketHash.hash(Array(text.utf8)).bigEndian) {
            String(hexEncoding: Array($0))
        }
    }

    /// Calls `act` before each step until all frames were seen. It must cause them repeatedly,
    /// because a frame that is written and read in the same step cannot be seen.
    /// Returns the body of the last frame that it waited for.
    @discardableResult
    private func expect(
        _ frames: [Frame], at location: SourceLocation = #_sourceLocation, act: (Int) -> Void
    ) -> String {
        var missing = frames.map { Frame($0.kind, $0.body.filter { $0 != " " }) }
        var seen: [String: String] = [:]
        var last = ""
        for step in 0..<4_000 where !missing.isEmpty {
            act(step)
            rig.pass(1)
            for frame in inFlight(Set(missing.map(\.kind))) {
                seen["\(frame.kind) \(frame.body.prefix(2)) \(frame.body.utf8.count)"] = frame.body
                let index = missing.firstIndex {
                    $0.kind == frame.kind
                        && $0.body.elementsEqual(frame.body) { $0 == "." || $0 == $1 }
                }
                guard let index else { continue }
                missing.remove(at: index)
                last = frame.body
            }
        }
        #expect(missing.isEmpty, "seen: \(seen)", sourceLocation: location)
        rig.pass(2)
        #expect(rig.rig.rigWorkers.allSatisfy { $0.worker.metrics[.damagedFrames] == 0 })
        return last
    }

    private func inFlight(_ kinds: Set<MessageKind>) -> [Frame] {
        var frames: [Frame] = []
        for block in rig.rig.blocks(from: 0, to: 1) + rig.rig.blocks(from: 1, to: 0) {
            _ = block.withUnsafeBytes {
                SendBuffer.forEachFrame(in: $0) { kind, body in
                    if kinds.contains(kind) {
                        frames.append((kind, String(hexEncoding: body.array)))
                    }
                }
            }
        }
        return frames
    }

    private func publishIfIdle(_ client: RigClient, qos: QoS = .atLeastOnce, count: Int = 1) {
        guard client.sending.isEmpty else { return }
        for _ in 0..<count { client.publish("q", "m", qos: qos) }
    }

    /// Returns the frames that the second node writes in response to one.
    private func response(to kind: MessageKind, _ body: String) -> String {
        let bytes = body.filter { $0 != " " }.replacing(".", with: "7").hexDecoded ?? []
        let frame = [0, 0, 0, UInt8(bytes.count + 1), kind.rawValue] + bytes
        return String(hexEncoding: rig.rig.reply(of: 1, to: frame, from: 0))
    }

    @Test("single, batched and deduplicated deliveries have their released bytes")
    func deliveries() {
        let reader = rig.connect("reader", .v311, to: 1)
        #expect(rig.subscribe(reader, "q") == "0x2")
        let head = "0001 \(Self.token)"
        expect([(.delivery, "00 \(head) \(Self.record(qos: 0))")]) { _ in
            publishIfIdle(publisher, qos: .atMostOnce)
        }
        expect([(.delivery, "01 \(head) \(Self.record(qos: 1))"), (.deliveryDone, "00000001")]) {
            _ in
            publishIfIdle(publisher)
        }
        let packets = String(repeating: "3206 000171 .... 6d", count: 3)
        let batch = "00000033 00000008 0003 04 01 \(Self.record(qos: 1, payload: "")) \(packets)"
        expect([(.delivery, "05 \(head) \(batch)")]) { _ in publishIfIdle(publisher, count: 8) }
        // Either node may lead the outbox of this publisher, so each has a reader.
        #expect(rig.subscribe(rig.connect("near", .v311), "q") == "0x2")
        let stored = rig.connect("p", expiry: 600)
        let source = "\(Self.token) \(Self.token) 00000000000000.."
        expect([(.delivery, "09 \(head) \(source) \(Self.record(qos: 2))")]) { _ in
            publishIfIdle(stored, qos: .exactlyOnce)
        }
        #expect(Set(reader.received.map(\.payload)) == ["m"])
    }

    @Test("deliveries to a member, its room and returned deliveries have their released bytes")
    func members() {
        // A member with a small window gets its messages through the group's queue.
        let window = UInt16(WorkerLimits.directWindowMin)
        let member = rig.connect("member", to: 1) { $0.properties.receiveMaximum = window }
        #expect(rig.subscribe(member, "$share/g/q") == "0x2")
        let delivery = "03 0001 \(Self.token) 00 \(Self.group) \(Self.record(qos: 1))"
        let sent = expect([(.delivery, delivery)]) { _ in publishIfIdle(publisher) }
        let token = sent.dropFirst(6).prefix(16)
        let noRoom = "0000000a39\(token)00"
        expect([(.memberRoom, "\(token) 01")]) { step in
            guard step % 200 == 20 else { return }
            let isFull = (0...window).contains { _ in response(to: .delivery, sent).contains(noRoom)
            }
            #expect(isFull)
        }
        let returned = "00000042 32 \(Self.group) \(Self.record(qos: 1))".replacing(".", with: "7")
        #expect(response(to: .delivery, delivery).contains(returned.filter { $0 != " " }))
    }

    @Test("deferred deliveries have their released bytes")
    func deferred() {
        let slow = rig.stalledSubscriber(.cleanSession)
        expect([(.deliveryDeferred, "000000.."), (.deliveryFinished, "000000..")]) { step in
            publishIfIdle(publisher, count: 4)
            if step % 4 == 0 { slow.sendDeferred(1) }
        }
    }

    @Test("the messages that isolate a slow subscriber have their released bytes")
    func isolation() {
        let slow = rig.stalledSubscriber(.cleanSession)
        #expect(rig.subscribe(rig.connect("fast", to: 1), "q") == "0x2")
        let sample = "\(Self.hash("default\0p")) 0001 \(Self.hash("q"))"
        let bodies = [
            "01 000000.. 0001 \(Self.token) \(sample)", "02 000000.. ffffffff",
            "03 0001 \(Self.token) 01",
            "04 \(Self.tenant) \(Self.hash("stalled")) 000003e8 00000bb8 01",
        ]
        var nextRead = rig.rig.now
        expect(bodies.map { (.isolation, $0) }) { _ in
            publishIfIdle(publisher)
            guard rig.rig.now >= nextRead else { return }
            slow.sendDeferred(1)
            nextRead = rig.rig.now + .milliseconds(100)
        }
        let confirm = "05 0000000b 0000000c \(Self.tenant) 000000000000000d 0001 000000000000000e"
        #expect(response(to: .isolation, confirm).contains("0000000a3b020000000b0000000c"))
    }

    @Test("a report of a disconnect has its released bytes")
    func flapping() {
        expect([(.flapping, "\(Self.tenant) 0001 66 0001 75 0009 3132372e302e302e31")]) { step in
            guard step < 60 else { return }
            rig.connect("f", to: step % 2, user: "u").leave()
        }
    }

    @Test("the response to a forwarded admin request begins with its ticket")
    func forwardedRequest() {
        let forAnotherWorker = "01 000000000000000b 000000000000000c 000d 12"
        #expect(
            response(to: .adminRequest, forAnotherWorker).contains(
                "0000000c36000000000000000b010101"))
    }
}
