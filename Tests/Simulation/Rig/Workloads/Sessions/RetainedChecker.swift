import Base
import MQTT

private let tenant = WorkloadKind.sessions.tenant

/// A client that connects once, subscribes to all retained topics and stays connected. Each
/// retained message that it receives must be at least as new as the last one acknowledged before it
/// subscribed.
final class RetainedChecker {
    static let filter = "r/#"

    let client: RigClient
    /// The step in which the client connects.
    let start: Int
    private var asked: UInt16?
    /// The number of messages that had already arrived when it subscribed, through an earlier
    /// subscription that failed.
    private var before = 0
    private var settled: [String: Int] = [:]
    private var isAnswered = false

    init(_ rig: Rig, _ name: String, start: Int) {
        client = RigClient(rig, in: tenant, name)
        self.start = start
    }

    var isSettled: Bool { client.isConnected && isAnswered }

    /// `settled` gives the retained writes that are acknowledged at this moment. If the connection
    /// fails, the client reconnects and subscribes again.
    func act(_ step: Int, worker: Int, settled: @autoclosure () -> [String: Int]) {
        guard step >= start else { return }
        client.receive()
        if client.link == nil {
            (asked, isAnswered) = (nil, false)
            client.connect(to: worker)
        } else if client.isConnected, asked == nil {
            self.settled = settled()
            before = client.received.count
            asked = client.subscribe([Self.filter])
        } else if let asked, let codes = client.responses[asked], !isAnswered {
            isAnswered = codes.allSatisfy { !$0.isFailure }
            if !isAnswered { self.asked = nil }
        }
    }

    func verify(_ journal: inout RetainedJournal) {
        let messages = client.received[before...].filter {
            $0.connection == client.connectionCount
        }
        journal.verify(client.clientID, messages, settled: settled)
    }
}
