/// QoS 2 publishes of a persistent session that are in its outbox and wait for their PUBREC.
///
/// Owned by the session's `StoredState`; bounded by the session's window of open publishes.
struct AwaitedOutcomes {
    /// Oldest first. The sequence of a redelivered publish is 0 until the inbox has named it.
    private var waiting: [(serial: UInt32, sequence: UInt64)] = []
    /// The timer for the next query runs.
    var hasTimer = false
    /// The oldest publish when that timer was set.
    var oldestAtTimer: UInt32?
    var isQueryOpen = false

    var oldestSerial: UInt32? { waiting.first?.serial }
    var isOldestUnnamed: Bool { waiting.first?.sequence == 0 }

    mutating func add(serial: UInt32, sequence: UInt64) { waiting.append((serial, sequence)) }

    mutating func setSequence(_ sequence: UInt64, of serial: UInt32) {
        if let at = waiting.firstIndex(where: { $0.serial == serial }) {
            waiting[at].sequence = sequence
        }
    }

    /// Returns the serial of the publish, if it was waiting.
    mutating func remove(sequence: UInt64) -> UInt32? {
        waiting.firstIndex { $0.sequence == sequence }.map { waiting.remove(at: $0).serial }
    }

    /// Returns whether the publish was waiting.
    mutating func remove(serial: UInt32) -> Bool {
        waiting.firstIndex { $0.serial == serial }.map { waiting.remove(at: $0) } != nil
    }
}
