import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// One connection and its session, stored in a cell of the worker's slab.
///
/// Owned by the worker from accept until the connection has closed and nothing refers to it. The
/// durable part of a persistent session is in its inbox range; this is the owner's view of it.
struct Session: ~Copyable {
    // The fields that every delivery reads are adjacent.
    var flags: Flags = []
    /// The index of the output cursor that receives its packets in this turn; -1 if no output
    /// memory is claimed.
    var cursor: Int32 = -1
    var tenant = TenantSlot(0)
    /// The largest packet that the client accepts, in bytes [MQTT-3.1.2-24].
    var packetSizeMax: UInt32 = .max
    private(set) var phase = SessionPhase.awaitsConnect
    /// See `MountTable`. Declared here to use the padding after `phase`.
    var isMounted = false
    var pause = InputPause()
    let generation: UInt32
    /// Since the connection was accepted.
    var traffic = Traffic()
    var windows: InflightWindows
    var connection: ConnectionKey

    // Identity, set by CONNECT.
    var names = SessionNames()
    /// The `BucketHash` of tenant and client id. Identifies the publisher in message records.
    var publisherHash: UInt64 = 0
    var ownerEpoch = OwnerEpoch.none
    /// Nil if the client is allowed everything.
    var access: AccessState?
    /// Nil for a Unix socket.
    var peerAddress: IPAddress?
    /// Whether a large message may still be on its way to the client; see `ReadProgress`. Declared
    /// here to use the padding after `peerAddress`.
    var hasLargeOutput = false
    var peerPort: UInt16 = 0
    /// Seconds; 0 when keep alive is off.
    var keepAlive: UInt16 = 0
    /// Declared here to use the padding before `optionalState`.
    let listener: UInt16

    /// Read through `cold` and `stored`; changed only by `LocalSessionTable`.
    var optionalState = OptionalSessionState.none

    var timer = TimerID.none
    /// When the last byte arrived, or when the broker last completed a pending publish of this
    /// client.
    var lastReceived: Instant
    /// Limits that apply from CONNACK until the connection closes, even if the settings change.
    var agreed = AgreedLimits()
    var merge = MergeMark()
    /// Seconds since 1970; 0 before CONNACK.
    var connectedAtSeconds: UInt32 = 0
    /// Slots of the worker's filter table that a transient session subscribes to.
    var filters = SlotList()

    /// Whether QoS 0 packets can be copied to the connection unchanged, with no authorization,
    /// metering or queueing.
    var acceptsPlainCopies: Bool {
        phase == .live
            && flags.isDisjoint(with: [
                .outputFull, .outputHeld, .rewritesTopics, .checksDelivery, .metersOutput,
                .metersFanOut,
            ])
    }

    /// Returns a copy. Use `names` for read-only access.
    var clientID: [UInt8] { [UInt8](names.clientID) }
    var principal: [UInt8] { [UInt8](names.principal) }

    /// One and a half times the keep alive [MQTT-3.1.2-22].
    var keepAliveSpan: Duration { .milliseconds(Int(keepAlive) * 1500) }
    /// The identifier of the session in events: `user/clientID`.
    var eventID: String {
        String(decoding: names.principal, as: UTF8.self) + "/"
            + String(decoding: names.clientID, as: UTF8.self)
    }

    init(connection: ConnectionKey, generation: UInt32, listener: UInt16, now: Instant) {
        windows = InflightWindows(
            version: .v311, isStored: false, receiveMaximum: .max)
        self.connection = connection
        self.generation = generation
        self.listener = listener
        lastReceived = now
    }

    /// The only way to change `phase`. Stops the process if `event` cannot occur in this phase.
    mutating func transition(_ event: SessionPhase.Event) {
        guard let next = phase.next(on: event) else {
            invariantFailed("a session in phase \(phase) cannot handle \(event)")
        }
        phase = next
    }

    /// Whether the connection was opened and then closed, reset or abandoned without sending any
    /// MQTT byte.
    func isHealthCheck(endedBy event: Event) -> Bool {
        guard phase == .awaitsConnect,
            cold?.handshake.hasSentBytes != true
        else { return false }
        return [.channelError, .connectTimeout, .byServer].contains(event.kind)
    }
}

/// The limits negotiated by CONNECT and CONNACK. A changed setting applies from the next CONNECT.
struct AgreedLimits: BitwiseCopyable {
    /// The size in bytes of the largest packet that the client may send.
    var packetBytesMax: UInt32 = 0
    /// The number of QoS 1 and 2 publishes that the client may have in flight.
    var receiveMaximum: UInt16 = .max
    var topicAliasMax: UInt16 = 0
    /// The Receive Maximum that the client announced. A setting may lower the effective value at
    /// any time.
    var clientReceiveMaximum: UInt16 = .max
    /// Whether CONNECT had a session expiry interval above 0, regardless of what CONNACK granted.
    var asksForExpiry = false
    /// Whether the client is a mosquitto bridge. Its subscriptions are then No Local and Retain As
    /// Published.
    var isBridge = false
}
