import Base
import Broker
import WebSocket

/// The WebSocket state of one connection: first the upgrade, then framing. Stored in a slab that
/// the worker shell owns.
package struct WebSocketStage {
    /// The connection is closed after more than this many control frames within a second with no
    /// data between them.
    static let controlFramesMax: UInt16 = 64

    let options: UpgradeOptions
    var upgrade = UpgradeDecoder()
    package var decoder = FrameDecoder()
    /// The index of the listener that accepted the connection.
    var listener = 0
    /// Why this layer closed the connection, if it did.
    var end: ConnectionEnd?
    var isUpgraded = false
    /// Whether the WebSocket is open in the protocol's sense, so that closing it requires sending a
    /// close frame.
    var isOpen = false
    /// Set if the client has sent a close frame while its earlier packets are still waiting for the
    /// worker.
    var pendingClose: CloseCode?
    /// Control frames since `countedFrom`.
    private var controlFrames: UInt16 = 0
    private var countedFrom = Instant.zero

    package init(options: UpgradeOptions) { self.options = options }

    /// Counts a ping and the pongs before it. Returns false once the control frame limit is
    /// exceeded.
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
