import Base
import RangeAPI

/// Moves the routes at and after a key from one table to another, in slices.
///
/// Removing a filter moves others within the hash tables, so the source is scanned completely
/// before the first one is removed. Owned by the `DistMachine` of the lower half. Bounded by the
/// filters of the source. Invariant: nothing else changes the source until `advance` returns true.
struct RouteMove {
    private let key: [UInt8]
    /// The tables that are left to scan, and the next position in the first of them.
    private var phases = SweepPhase.allCases[...]
    private var position = 0
    /// The filters that were found and have not moved yet.
    private var filters: [(tenant: [UInt8], filter: [UInt8])] = []

    init(from key: [UInt8]) { self.key = key }

    /// Examines about `steps` table positions or routes. Returns whether all routes have moved.
    mutating func advance(
        steps: Int, from source: inout RouteTable, to target: inout RouteTable,
        moved: (RouteItem) -> Void
    ) -> Bool {
        var left = steps
        scan(source, &left)
        while left > 0, let (tenant, filter) = filters.popLast() {
            left -= Self.move(tenant, filter, from: &source, to: &target, moved)
        }
        return phases.isEmpty && filters.isEmpty
    }

    private mutating func scan(_ source: borrowing RouteTable, _ left: inout Int) {
        var writer = ByteWriter(capacity: 128)
        while left > 0, let phase = phases.first {
            guard position < source.slotCount(phase) else {
                phases.removeFirst()
                position = 0
                continue
            }
            source.forEachFilter(phase: phase, position: position) { tenant, filter in
                writer.removeAll()
                DistKeys.append(tenant: tenant, filter: filter, into: &writer)
                if key.withUnsafeBytes({ KeyOrder.compare($0, writer.bytes) <= 0 }) {
                    filters.append(([UInt8](tenant), [UInt8](filter)))
                }
            }
            position += 1
            left -= 1
        }
    }

    /// Moves all routes of one filter, and returns the number of steps that it took.
    private static func move(
        _ tenant: [UInt8], _ filter: [UInt8], from source: inout RouteTable,
        to target: inout RouteTable, _ moved: (RouteItem) -> Void
    ) -> Int {
        let location = tenant.withUnsafeBytes { tenant in
            filter.withUnsafeBytes { source.find(tenant, $0, isExact: FilterShape($0) == .exact) }
        }
        guard let location else { return 1 }
        return 1
            + source.clear(location, onlyFenced: false) { item in
                var item = item
                item.membersMax = .max
                _ = target.insertLoaded(item)
                moved(item)
            }
    }
}

extension RouteTable {
    /// Calls `body` with the tenant and filter of every location at one position of a table.
    func forEachFilter(
        phase: SweepPhase, position: Int,
        _ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Void
    ) {
        for location in locations(phase: phase, position: position) {
            var writer = ByteWriter(capacity: 128)
            appendFilter(location, into: &writer)
            body(tenantName(location), writer.bytes)
        }
    }
}
