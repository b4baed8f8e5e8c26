import CLinux

/// Says which thread may run a loop's turns, and so owns its state.
///
/// ```
///   own --call--> called --handOver--> carried --release--> own
///       (carrier)         (loop's thread, between turns)   (carrier, from any state)
/// ```
/// The loop's thread sleeps while the loop is carried. The struct refers to a word of the loop's
/// `LoopHandle`, and any thread may read it.
struct Custody {
    private enum State: UInt32 { case own, called, carried }

    private let word: UnsafeMutablePointer<UInt32>

    /// `word` must be 0.
    init(_ word: UnsafeMutablePointer<UInt32>) { self.word = word }

    var isCalled: Bool { apus_atomic_load_u32(word) == State.called.rawValue }
    var isCarried: Bool { apus_atomic_load_u32(word) == State.carried.rawValue }

    // MARK: The carrier

    func call() { _ = apus_atomic_exchange_u32(word, State.called.rawValue) }

    /// May return early.
    func awaitHandOver(atMost nanoseconds: Int64) {
        apus_futex_wait(word, State.called.rawValue, nanoseconds)
    }

    func release() {
        let before = apus_atomic_exchange_u32(word, State.own.rawValue)
        if before == State.carried.rawValue { apus_futex_wake(word) }
    }

    // MARK: The loop's thread

    /// Returns false if the carrier no longer wants the loop.
    func handOver() -> Bool {
        guard apus_atomic_replace_u32(word, State.called.rawValue, State.carried.rawValue) else {
            return false
        }
        apus_futex_wake(word)
        return true
    }

    func awaitRelease() {
        while isCarried { apus_futex_wait(word, State.carried.rawValue, -1) }
    }
}
