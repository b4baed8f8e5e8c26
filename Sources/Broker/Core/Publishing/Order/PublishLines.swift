import Base
import KV
import Policy

/// The publishes of one publisher that have not been fanned out, oldest first.
final class PublishLine {
    /// See `PublishLines.key`.
    let key: UInt64
    /// The connection that has last added a publish, if one has.
    var connection: SessionRef?
    fileprivate let tenant: TenantSlot
    fileprivate var publishes: ArraySlice<WaitingPublish?> = []
    fileprivate var retained = PublishLines.Load()
    fileprivate var others = PublishLines.Load()
    /// The connection that is paused until the line has room.
    fileprivate var paused: SessionRef?

    fileprivate init(_ key: UInt64, _ tenant: TenantSlot) {
        self.key = key
        self.tenant = tenant
    }

    var first: WaitingPublish? { publishes.first ?? nil }
    var isEmpty: Bool { publishes.isEmpty }

    func contains(where isMatch: (WaitingPublish) -> Bool) -> Bool {
        publishes.contains { $0.map(isMatch) == true }
    }

    /// Records the connection for `PublishLines.takeResumable`, and returns the previous one.
    func replacePaused(with session: SessionRef) -> SessionRef? { exchange(&paused, with: session) }
}

/// Keeps each publisher's messages in order across its topics. Once a publish has to wait, for a
/// commit, for routes or for direct messages, all later ones of its publisher wait behind it.
///
/// Owned by one worker. A publisher has a line only while it has a publish here. Its connection is
/// paused at `WorkerLimits.lineMax` or `lineBytesMax`. Retained messages load a range too, so they
/// have lower limits, and still lower ones while their tenant has many.
struct PublishLines: ~Copyable {
    fileprivate struct Load {
        var count = 0
        var bytes = 0

        mutating func add(_ publish: WaitingPublish, _ sign: Int) {
            count += sign
            bytes += sign * publish.record.count
        }

        /// Compares with a multiple or a fraction of one publisher's limits.
        func isBelowRetainingLimits(times factor: Int = 1, over divisor: Int = 1) -> Bool {
            count < WorkerLimits.retainingMax * factor / divisor
                && bytes < WorkerLimits.retainingBytesMax * factor / divisor
        }
    }

    /// Never iterated in a way that depends on the order.
    private var lines: [UInt64: PublishLine] = [:]
    /// The line of the last `append`, while it exists. It saves a burst the hashing.
    private var recent: PublishLine?
    /// Its key, which can be compared without reference counting.
    private var recentKey: UInt64?
    /// The retained messages of each tenant, by its index.
    private var tenantLoads: [Load] = []
    private(set) var isEmpty = true
    /// The size of the publishes that are not retained.
    private(set) var byteCount = 0

    /// A line and its publishes refer to each other.
    deinit {
        for line in lines.values { line.publishes = [] }
    }

    /// An outbox counts as a publisher of its own: its messages are ordered only among themselves.
    static func key(_ publisher: UInt64, _ origin: PublishOrigin) -> UInt64 {
        origin.outboxSource.map { ~$0.identity } ?? publisher
    }

    @inline(__always)
    func contains(_ publisher: @autoclosure () -> UInt64, _ origin: PublishOrigin = .none) -> Bool {
        !isEmpty && hasLine(Self.key(publisher(), origin))
    }

    @inline(never)
    private func hasLine(_ key: UInt64) -> Bool { recentKey == key || lines.keys.contains(key) }

    subscript(key: UInt64) -> PublishLine? { isEmpty ? nil : lines[key] }

    mutating func append(_ message: inout Message, _ origin: PublishOrigin) -> WaitingPublish {
        let key = Self.key(message.orderKey, origin)
        if recentKey != key {
            recent = lines[key]
            recentKey = key
        }
        let line = recent ?? open(key, message.tenant)
        let publish = WaitingPublish(&message, origin, in: line)
        line.publishes.append(publish)
        count(publish, in: line, 1)
        return publish
    }

    private mutating func open(_ key: UInt64, _ tenant: TenantSlot) -> PublishLine {
        let line = PublishLine(key, tenant)
        lines[key] = line
        recent = line
        isEmpty = false
        while tenantLoads.count <= Int(tenant.index) { tenantLoads.append(Load()) }
        return line
    }

    /// A line ends with its last publish.
    mutating func removeFirst(of line: PublishLine) {
        // A slice keeps the elements before its start alive.
        guard let publish = line.publishes[line.publishes.startIndex].take() else { return }
        line.publishes.removeFirst()
        count(publish, in: line, -1)
        guard line.publishes.isEmpty else { return }
        lines[line.key] = nil
        isEmpty = lines.isEmpty
        if recentKey == line.key {
            recent = nil
            recentKey = nil
        }
        invariant(!isEmpty || byteCount == 0, "no publish waits, but \(byteCount) bytes do")
    }

    private mutating func count(_ publish: WaitingPublish, in line: PublishLine, _ sign: Int) {
        if publish.isRetained {
            line.retained.add(publish, sign)
            tenantLoads[Int(line.tenant.index)].add(publish, sign)
        } else {
            line.others.add(publish, sign)
            byteCount += sign * publish.record.count
        }
    }

    // MARK: Limits

    /// Publishers are paused from here on. The other half is for messages that cannot be paused.
    var isHalfFull: Bool { byteCount > WorkerLimits.parkedBytesMax / 2 }
    /// No further publish may wait for routes.
    var isOverLimit: Bool { byteCount > WorkerLimits.parkedBytesMax }

    func takeResumable(of line: PublishLine) -> SessionRef? {
        guard line.paused != nil, hasRoom(line) else { return nil }
        return line.paused.take()
    }

    func hasRoom(_ line: PublishLine) -> Bool {
        let hasFew = tenantLoads[Int(line.tenant.index)].isBelowRetainingLimits(
            times: WorkerLimits.retainingTenantFactor)
        let divisor = hasFew ? 1 : WorkerLimits.retainingCrowdedDivisor
        return line.retained.isBelowRetainingLimits(over: divisor)
            && line.others.count < WorkerLimits.lineMax
            && line.others.bytes < WorkerLimits.lineBytesMax
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { lines.values.compactMap(\.paused) }

    func checkInvariants(_ findings: inout Findings) {
        let publishes = lines.values.flatMap { $0.publishes.compactMap { $0 } }
        let bytes = publishes.reduce(0) { $0 + ($1.isRetained ? 0 : $1.record.count) }
        findings.expectCount(byteCount, is: bytes, "bytes in publish lines")
        findings.expectCount(
            tenantLoads.reduce(0) { $0 + $1.count }, is: publishes.count { $0.isRetained },
            "retained messages in publish lines")
        findings.expect(isEmpty == lines.isEmpty, "PublishLines.isEmpty is out of date.")
        findings.expect(lines.values.allSatisfy { !$0.isEmpty }, "A publish line is empty.")
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(lines.count, "publish lines")
    }
}
