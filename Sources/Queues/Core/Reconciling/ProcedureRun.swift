import Base
import NodeAPI
import Policy

/// Carries out the steps of a `Procedure` without blocking: its requests, timeouts and pauses.
///
/// Owned by one thread. It has the requests of one step in flight.
package struct ProcedureRun<Work: Procedure> {
    /// Most pauses wait for one commit. They double while the work is stuck.
    private static var pauseMin: Duration { .milliseconds(2) }
    private static var pauseMax: Duration { .milliseconds(250) }

    package private(set) var work: Work
    private var requests: [(number: UInt32, response: AdminResponse?)] = []
    /// The end of the pause, or the timeout of the requests.
    private var due = Instant.zero
    private var pause = Self.pauseMin
    /// The requests after the last pause. Work that then sends the same ones again is stuck.
    private var retried: [NodeRequest] = []

    package init(_ work: Work) { self.work = work }

    /// Returns nil once the work is done. Otherwise call it again by that time, or when a response
    /// has arrived.
    package mutating func poll(
        _ port: some RequestPort, _ configuration: @autoclosure () -> StoredConfiguration,
        now: Instant
    ) -> Instant? {
        for index in requests.indices where requests[index].response == nil {
            requests[index].response = port.take(requests[index].number)
        }
        let isAnswered = !requests.isEmpty && requests.allSatisfy { $0.response != nil }
        guard isAnswered || now >= due else { return due }
        let responses = requests.map { $0.response ?? .refused(.unknown) }
        cancel(port)
        switch work.advance(responses, configuration()) {
        case .done: return nil
        case .pause:
            due = now + pause
            pause = min(pause * 2, Self.pauseMax)
        case .send(let next):
            if responses.isEmpty, exchange(&retried, with: next) != next { pause = Self.pauseMin }
            requests = next.map { (port.post($0), nil) }
            due = next.isEmpty ? now : now + ManagementLimits.requestTime
        }
        return due
    }

    /// Must be called before a run is dropped that is not done.
    package mutating func cancel(_ port: some RequestPort) {
        for request in requests where request.response == nil { port.forget(request.number) }
        requests = []
    }
}
