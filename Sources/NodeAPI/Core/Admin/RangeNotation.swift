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
        key.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    /// Returns nil unless the text consists of pairs of hexadecimal digits.
    package static func key(_ text: String) -> [UInt8]? {
        let digits = text.compactMap(\.hexDigitValue)
        guard digits.count == text.utf8.count, digits.count % 2 == 0 else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map {
            UInt8(digits[$0] << 4 | digits[$0 + 1])
        }
    }
}
