import Base
import Broker

extension Rig {
    /// Identifies a client's connection by worker index and key.
    package struct Link: Hashable, Sendable {
        package let worker: Int
        package let key: ConnectionKey
    }
}
