import Base

/// How the API writes stores, range IDs and keys.
///
/// A range ID is a string such as `inbox-3`, because the number of a range that an earlier release
/// has split does not fit in a JSON number. A key is written in hexadecimal.
package enum RangeNotation {
    package static func store(named name: some StringProtocol) -> StoreKind? {
        StoreKind.allCases.first { "\($0)" == name }
    }

    package static func text(of range: RangeID) -> String { "\(range.store)-\(range.number)" }

    package static func range(_ text: String) -> RangeID? {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, let store = store(named: parts[0]), let number = UInt64(parts[1])
        else { return nil }
        return RangeID(store: store, number: number)
    }

    package static func text(of key: [UInt8]) -> String {
        String(hexEncoding: key)
    }

    /// Returns nil unless the text consists of pairs of hexadecimal digits.
    package static func key(_ text: String) -> [UInt8]? { text.hexDecoded }
}
