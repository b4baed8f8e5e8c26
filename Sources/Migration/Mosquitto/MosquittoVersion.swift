/// The releases of mosquitto that read the same files differently.
package enum MosquittoVersion: Sendable {
    case v1, v2, v2Point1

    /// Accepts `2.0` and `2.0.11`.
    package init?(_ text: String) {
        let numbers = text.split(separator: ".", omittingEmptySubsequences: false).map { UInt8($0) }
        guard (2...3).contains(numbers.count), !numbers.contains(nil) else { return nil }
        switch numbers.prefix(2).compactMap({ $0 }) {
        case [1, 5], [1, 6]: self = .v1
        case [2, 0]: self = .v2
        case [2, 1]: self = .v2Point1
        default: return nil
        }
    }
}
