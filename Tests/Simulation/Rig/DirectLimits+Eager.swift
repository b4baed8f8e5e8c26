import Base
import Broker

extension DirectLimits {
    /// Limits with which nearly every message that may go directly does, whatever it costs.
    package static func eager(deadline: Duration = .milliseconds(25)) -> DirectLimits {
        var limits = DirectLimits()
        limits.deadline = deadline
        limits.invitationTime = .seconds(2)
        limits.openMax = (session: 12, group: 6)
        limits.runMax = 10
        limits.pauseFactor = 1
        limits.patientPause = .milliseconds(10)
        limits.storedBeforeHold = 0
        limits.drainInterval = .milliseconds(100)
        limits.busyCount = 1
        limits.busyTime = .seconds(2)
        limits.refreshInterval = .milliseconds(200)
        limits.retryWaitMin = .milliseconds(5)
        limits.retryWaitMax = .milliseconds(100)
        return limits
    }
}
