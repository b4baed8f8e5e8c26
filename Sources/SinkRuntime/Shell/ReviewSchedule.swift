import Base
import NodeServices

/// Says when the supervisor of one sink or source needs a thread. That of a quiet sink has none
/// between its reviews. Safe to use from any thread.
///
/// ```
///   waiting --due, or no longer quiet--> running --quiet--> waiting
///                                           '--the record is gone, or the node stops--> ended
/// ```
final class ReviewSchedule: Sendable {
    enum Phase: Equatable {
        case waiting(until: Instant)
        case running
        case ended
    }

    /// The supervisor's thread waits for it.
    let wakeup: any Wakeup
    private let service: any Wakeup
    private let runtime: any ServiceRuntime
    private let state: Guarded<(phase: Phase, quietness: Quietness)>

    /// `service` is signalled whenever `phase` may have changed.
    init(_ runtime: any ServiceRuntime, service: any Wakeup) {
        self.runtime = runtime
        self.service = service
        wakeup = runtime.makeWakeup()
        state = Guarded((.waiting(until: .zero), Quietness(now: runtime.now)))
    }

    var isQuiet: Bool { state.withLock { $0.quietness.isQuiet } }

    /// A sink that is no longer quiet is due at once.
    var phase: Phase {
        state.withLock { state in
            guard case .waiting = state.phase, !state.quietness.isQuiet else { return state.phase }
            return .waiting(until: .zero)
        }
    }

    /// Runs `body`, which must end with `recordStop`. Returns false if no thread can be started.
    func start(_ body: @escaping @Sendable () -> Void) -> Bool {
        let earlier = state.withLock { exchange(&$0.phase, with: .running) }
        if runtime.start(name: "apus-sinks", body) { return true }
        state.withLock { $0.phase = earlier }
        return false
    }

    func recordStop(next phase: Phase) {
        state.withLock { $0.phase = phase }
        service.signal()
    }

    func recordReview(isIdle: Bool) {
        let now = runtime.now
        state.withLock { $0.quietness.recordReview(isIdle: isIdle, now: now) }
    }

    /// Keeps the reviews at their usual pace, or returns them to it.
    func recordActivity() {
        let now = runtime.now
        guard state.withLock({ $0.quietness.recordActivity(now: now) }) else { return }
        CoverageMark.quietSinkWoken.reach()
        service.signal()
    }

    /// Asks for a review now.
    func wake() {
        recordActivity()
        wakeup.signal()
    }
}
