import CLinux

/// One flag for each loop of a group, which is set when the loop gets mail or a signal while it is
/// carried. A `Carrier` would otherwise have to look at the ring of every pair of loops.
///
/// Any thread may set a flag. Only the carrier takes it.
final class MailFlags: @unchecked Sendable {
    private let flags: UnsafeMutablePointer<UInt32>
    private let count: Int

    init(count: Int) {
        self.count = count
        flags = .allocate(capacity: count)
        flags.initialize(repeating: 0, count: count)
    }

    deinit { flags.deallocate() }

    var isAnySet: Bool { (0..<count).contains { apus_atomic_load_u32(flags + $0) != 0 } }

    func set(_ loop: Int) { _ = apus_atomic_exchange_u32(flags + loop, 1) }

    /// Clears a flag, and returns whether it was set. The loop must look at its mail next.
    func take(_ loop: Int) -> Bool {
        apus_atomic_load_u32(flags + loop) != 0 && apus_atomic_exchange_u32(flags + loop, 0) != 0
    }
}
