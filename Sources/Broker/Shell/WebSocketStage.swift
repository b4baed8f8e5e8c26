import Base
import WebSocket

/// The WebSocket of one connection: upgrade, then frames. A cell of the shell's slab.
package struct WebSocketStage {
    /// Control frames within a second, without a byte of data between them, before we hang up.
    static let controlFramesMax: UInt16 = 64

    let options: UpgradeOptions
    var upgrade = UpgradeDecoder()
    package var decoder = FrameDecoder()
    /// Index of the listener that accepted it.
    var listener = 0
    /// Why this layer closed the connection, if it did.
    var end: ConnectionEnd?
    var isUpgraded = false
    /// Open in the sense of the protocol: a close frame is owed when we end it.
    var isOpen = false
    /// The client has closed, and packets that it sent before wait for the worker.
    var pendingClose: CloseCode?
    /// Control frames since `countedFrom`.
    private var controlFrames: UInt16 = 0
    private var countedFrom = Instant.zero

    package init(options: UpgradeOptions) { self.options = options }

    /// Counts a ping, and the pongs before it; false once there were too many at a time.
    package mutating func countControl(now: Instant) -> Bool {
        let count = decoder.takeControlCount()
        if now - countedFrom >= .seconds(1) {
            // Pongs before this ping may be of any age.
            controlFrames = 1
            countedFrom = now
        } else {
            controlFrames = UInt16(clamping: Int(controlFrames) + count)
        }
        return controlFrames <= Self.controlFramesMax
    }

    mutating func resetControl(_ consumed: Int) {
        if consumed > 0 { controlFrames = 0 }
    }
}
