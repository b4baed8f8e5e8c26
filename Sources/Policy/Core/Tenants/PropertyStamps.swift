/// The user properties that the broker adds to each message of a tenant.
package struct PropertyStamps: OptionSet, Sendable {
    package static var user: Self { Self(rawValue: 1) }
    package static var clientID: Self { Self(rawValue: 2) }
    package static var time: Self { Self(rawValue: 4) }
    /// In the order of their bits.
    private static let names = ["user", "clientID", "time"]

    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    init?(text: String) {
        let words = text.split { ", ".contains($0) }
        let bits = words.compactMap { Self.names.firstIndex(of: String($0)) }
        guard bits.count == words.count else { return nil }
        rawValue = bits.reduce(0) { $0 | 1 << $1 }
    }

    var text: String {
        get {
            Self.names.enumerated().filter { rawValue & 1 << $0.offset != 0 }.map(\.element).joined(
                separator: ",")
        }
        set { self = Self(text: newValue) ?? [] }
    }
}
