import Base
import MQTT

/// Makes a subscriber alternate between keeping up, trickling and stalling.
struct SlowConsumer {
    private enum Pace {
        case fast
        case trickling
        case stalled
    }

    private let actor: SimulatedActor
    private var pace = Pace.fast
    private var stepsLeft = 0

    init(_ actor: SimulatedActor) {
        self.actor = actor
        // A small window, so that the backlog builds up in the broker's queue.
        actor.receiveMaximum = 4
    }

    var receivedCount: Int { actor.client.received.count }

    mutating func act(isQuiet: Bool, _ random: inout SeededRandom) {
        if isQuiet {
            pace = .fast
        } else if stepsLeft == 0 {
            pace = [.fast, .fast, .trickling, .stalled][random.below(4)]
            // One phase in eight outlasts the timeout of one second.
            stepsLeft = random.chance(percent: 12) ? 1_300 : 20 + random.below(250)
        } else {
            stepsLeft -= 1
        }
        actor.client.defersAcknowledgements = pace != .fast
        switch pace {
        case .fast: actor.client.sendDeferred()
        case .trickling: if random.chance(percent: 10) { actor.client.sendDeferred(1) }
        case .stalled: break
        }
    }
}
