import Base
import MQTT

/// A failure code or a disconnect, as a client has seen it.
struct Refusal {
    enum Kind { case connect, subscribe, publish, disconnect }

    let kind: Kind
    /// Nil if the connection has ended without DISCONNECT.
    let code: ReasonCode?
    let client: RigClient
}
