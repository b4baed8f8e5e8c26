import Base
import KV

/// Writes messages to one session at a time, and commits the acknowledgements of persistent ones.
///
/// It owns the encoded frames of the current message, the downloads, the pushes to sinks and the
/// held acknowledgements. It calls `WorkerServices` and `AccessChecker`. It calls `UpperLayers`
/// when a client has room again, and for messages that came from a group or a stream.
///
/// Confined to the worker's loop. Bounded by the sessions' windows and credit.
final class Deliverer {
    let services: WorkerServices
    let accessChecker: AccessChecker
    // Those of `services`, through which they would be retained for every call.
    let sendBuffer: SendBuffer
    let client: RangeClient
    let nodeLoad: NodeLoad

    let direct: DirectDeliverer
    var frames = FrameCache()
    /// The current message has several receivers, so its encoded frames are worth sharing.
    var isFanOut = false
    var acknowledging = AcknowledgingSessions()
    /// The downloads that have bytes in memory. Their sessions' credit bounds them.
    var downloads: [Download] = []
    /// Set while the entry is handled to which this record was attached.
    var pushedRecord: LargeRecord?
    var pinnedRecords = PinnedRecords()
    var sinkPushes = ConnectorPushes()
    var replayedVersions = ReplayedVersions(generationMax: WorkerLimits.replayedVersionsMax)

    init(_ services: WorkerServices, _ accessChecker: AccessChecker) {
        self.services = services
        self.accessChecker = accessChecker
        sendBuffer = services.sendBuffer
        client = services.client
        nodeLoad = services.nodeLoad
        direct = DirectDeliverer(services)
        direct.owner = self
    }

    /// Called before a message is delivered. The frames of the previous one are of no use then.
    @inline(__always)
    func beginMessage() { frames.removeAll() }

    /// Says whether the frames of the current message are worth sharing from now on.
    @inline(__always)
    func shareFrames(_ isShared: Bool) { isFanOut = isShared }

    @inline(__always)
    func flushSinkPushes() {
        if !sinkPushes.isEmpty { sinkPushes.flush(to: services.port) }
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(downloads.count, "downloads")
        direct.findLeftovers(&findings)
    }
}
