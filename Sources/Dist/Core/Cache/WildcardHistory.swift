import Base

/// Remembers when each wildcard filter last changed, so that a cached topic survives any number of
/// changes that cannot match it.
///
/// A fleet's filters have few *shapes*, which are the places of their wildcards. For each shape,
/// one hash lookup finds the only filter that can match a topic:
/// ```
///   shape of cmd/7/#:  literal, literal, rest       topic cmd/9/reset  ->  look up (cmd, 9)
/// ```
/// Whatever has been forgotten counts as a match. Owned by a route cache. Bounded by twice
/// `filtersMax`, and by `shapesMax` for each tenant.
package struct WildcardHistory {
    private struct Shape: Equatable {
        /// Bit n is set if level n is `+`.
        var singleLevels: UInt64 = 0
        /// The number of levels, without a final `#`.
        var levels = 0
        var matchesRest = false
    }

    private struct Tenant {
        var shapes: [(shape: Shape, changed: UInt64)] = []
        var forgottenThrough: UInt64 = 0
    }

    /// Checking a topic costs one lookup for each shape, which this bounds.
    private static var shapesMax: Int { 32 }

    private let hasher: TableHash
    private let filtersMax: Int
    private var tenants: [UInt32: Tenant] = [:]
    /// The number of each filter's last change, by its key. A full `recent` replaces `older`.
    private var recent: [UInt64: UInt64] = [:]
    private var older: [UInt64: UInt64] = [:]
    private var olderThrough: UInt64 = 0
    /// Of the changes up to these numbers, only the shapes are known, and nothing is known.
    private var filtersForgottenThrough: UInt64 = 0
    private var forgottenThrough: UInt64 = 0

    package init(hasher: TableHash, filtersMax: Int) {
        self.hasher = hasher
        self.filtersMax = filtersMax
    }

    /// A key and a value take 16 bytes, and a dictionary fills three quarters of its buckets.
    private static var bytesPerFilter: Int { 22 }

    var byteCount: Int { (recent.capacity + older.capacity) * Self.bytesPerFilter }

    /// Records a change. The numbers must increase.
    package mutating func record(_ filter: UnsafeRawBufferPointer, tenant: UInt32, number: UInt64) {
        var known = tenants.removeValue(forKey: tenant) ?? Tenant()
        defer { tenants[tenant] = known }
        let shape = Self.shape(of: filter)
        known.shapes.removeAll { $0.shape == shape }
        guard shape.levels <= UInt64.bitWidth, let key = key(filter, shape, tenant) else {
            known = Tenant(forgottenThrough: number)
            return
        }
        if known.shapes.count == Self.shapesMax {
            known.forgottenThrough = known.shapes.removeFirst().changed
        }
        known.shapes.append((shape, number))
        recent[key] = number
        guard recent.count >= filtersMax else { return }
        older = recent
        recent = [:]
        filtersForgottenThrough = olderThrough
        olderThrough = number
    }

    /// Makes the changes up to `number` count as matching every topic.
    package mutating func forget(through number: UInt64) {
        forgottenThrough = number
        if !tenants.isEmpty {
            tenants = [:]
            recent = [:]
            older = [:]
        }
    }

    /// False only if no change after `since` has a filter that matches the topic.
    package func mayAffect(_ topic: UnsafeRawBufferPointer, tenant: UInt32, since: UInt64) -> Bool {
        guard since >= forgottenThrough else { return true }
        guard let known = tenants[tenant] else { return false }
        return since < known.forgottenThrough
            || known.shapes.contains { shape, changed in
                guard changed > since, let key = key(topic, shape, tenant) else { return false }
                return recent[key] ?? older[key] ?? filtersForgottenThrough > since
            }
    }

    private static func shape(of filter: UnsafeRawBufferPointer) -> Shape {
        var shape = Shape(matchesRest: filter.last == UInt8(ascii: "#"))
        for byte in filter {
            if byte == UInt8(ascii: "/") { shape.levels += 1 }
            if byte == UInt8(ascii: "+") { shape.singleLevels |= 1 << UInt64(shape.levels) }
        }
        if !shape.matchesRest { shape.levels += 1 }
        return shape
    }

    /// Hashes the levels that are literal in `shape`. Returns nil if their number does not fit.
    private func key(_ name: UnsafeRawBufferPointer, _ shape: Shape, _ tenant: UInt32) -> UInt64? {
        let form = UInt64(tenant) << 32 | UInt64(shape.levels) << 1 | (shape.matchesRest ? 1 : 0)
        var key = hasher.hash(hasher.hash(form) ^ shape.singleLevels)
        var start = 0
        for level in 0..<shape.levels {
            guard start <= name.count else { return nil }
            let end = name[start...].firstIndex(of: UInt8(ascii: "/")) ?? name.count
            if shape.singleLevels >> UInt64(level) & 1 == 0 {
                key = hasher.hash(UnsafeRawBufferPointer(rebasing: name[start..<end]), salt: key)
            }
            start = end + 1
        }
        return shape.matchesRest || start > name.count ? key : nil
    }
}
