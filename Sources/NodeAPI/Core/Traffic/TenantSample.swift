import Base
import Policy

/// The traffic of one tenant in one interval, on a node or summed over nodes.
///
/// ```
///   journal entry:  texts    the tenants that are not idle, sorted
///                   numbers  for each: its rates, in the order of `rateNames`, and its connections
/// ```
package struct TenantSample: Equatable, Sendable {
    package static let rateNames = Traffic.Counter.allCases.map { "\($0)" } + ["dropped"]
    private static let width = rateNames.count + 1

    /// In thousandths per second.
    package var rates = [UInt64](repeating: 0, count: rateNames.count)
    package var connections: UInt64 = 0

    package init() {}

    /// The sum of the tenant's samples in the entries of several nodes.
    package init(of tenant: TenantName, in entries: [JournalEntry]) {
        for entry in entries {
            guard let start = Self.start(of: tenant.text, in: entry) else { continue }
            for index in rates.indices { rates[index] &+= entry[number: start + index] }
            connections &+= entry[number: start + rates.count]
        }
    }

    package static func entry(_ samples: [String: TenantSample], at time: UInt64) -> JournalEntry {
        let active = samples.filter { $0.value != TenantSample() }.sorted { $0.key < $1.key }
        return JournalEntry(
            time: time, texts: active.map(\.key),
            numbers: active.flatMap { $0.value.rates + [$0.value.connections] })
    }

    /// The journal's entries from a time on, without the other tenants.
    package static func history(of tenant: TenantName, from time: UInt64, in journal: NodeJournal?)
        -> [JournalEntry]
    {
        (journal?.entries(from: time) ?? []).map {
            entry([tenant.text: TenantSample(of: tenant, in: [$0])], at: $0.time)
        }
    }

    /// A binary search, because a worker does it for every entry.
    private static func start(of name: String, in entry: JournalEntry) -> Int? {
        let index = entry.texts.indices.partitionPoint { entry.texts[$0] >= name }
        return entry[text: index] == name ? index * width : nil
    }
}
