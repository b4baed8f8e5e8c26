import Base
import Broker
import Policy
import Simulation
import TestKit
import Testing

/// Tests events that concern the node and not a client.
@Suite("Events of the node", .serialized)
struct NodeEventTests {
    @Test(
        """
        [event acceptPaused, acceptResumed] accepting pauses when file descriptors run out and \
        resumes when some are free
        """)
    func descriptors() async {
        await #expect(processExitsWith: .success) {
            let notes = EventRecorder()
            let node = try ServingNode { $0.sinks = [notes] }
            var taken = Descriptors.takeAll()
            // Free one descriptor for the client's socket, which leaves none for the server's.
            Descriptors.closeAll([taken.removeLast()])
            let client = WireClient(port: node.port)
            #expect(Patience.waits { notes.count(.acceptPaused) > 0 })
            // The node keeps retrying `accept`, but reports the pause only once.
            for _ in 0..<50 { node.checkThatOthersAreServed() }
            #expect(notes.count(.acceptPaused) >= 1 && notes.count(.acceptResumed) == 0)
            Descriptors.closeAll(taken)
            client.send(ClientPackets.connect(.v5, "late"))
            #expect(client.next()?.first == 0x20)
            #expect(Patience.waits { notes.count(.acceptResumed) > 0 })
            let events = notes.all.map(\.event)
            #expect(events.contains(.node(.acceptPaused(listener: "tcp", reason: "errno 24"))))
            #expect(events.contains(.node(.acceptResumed(listener: "tcp"))))
        }
    }

    @Test(
        """
        [event overloadStarted, overloadEnded] the start and end of loop lag and of memory \
        exhaustion are reported
        """)
    func overload() throws {
        var limits = NodeLimits()
        limits.memory = 1_000
        limits.loopLag = .milliseconds(200)
        let wanted = limits
        let stage = try RigStage(workers: 1) { $0.limits = NodeLimitStore(wanted) }
        let client = stage.client("client")
        let worker = stage.rig.rigWorkers[0].worker
        worker.recordTurnDuration(250_000_000)
        stage.pass([client])
        stage.rig.skip(.seconds(60))
        stage.settle([client]) { stage.count(.overloadEnded) == 1 }
        worker.recordMemoryUse(1_200)
        worker.recordMemoryUse(1_300)
        worker.recordMemoryUse(100)
        stage.pass([client])
        let told = stage.rig.events.map(\.event).filter {
            $0.kind == .overloadStarted || $0.kind == .overloadEnded
        }
        #expect(
            told == [
                .node(.overloadStarted(resource: "loop 0", value: 250, limit: 200)),
                .node(.overloadEnded(resource: "loop 0")),
                .node(.overloadStarted(resource: "memory", value: 1_200, limit: 1_000)),
                .node(.overloadEnded(resource: "memory")),
            ])
    }
}
