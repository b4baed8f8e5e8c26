/// How a node divides its limit of open files.
package enum DescriptorBudget {
    /// The descriptors reserved for the store, its log, links and HTTP. A node that cannot open its
    /// next log file exits.
    package static let reserve = 1_024

    /// The descriptors available to clients under the process limit `limit`: at least half of it.
    package static func forClients(of limit: UInt64) -> Int {
        let limit = Int(clamping: limit)
        return limit - min(reserve, limit / 2)
    }
}
