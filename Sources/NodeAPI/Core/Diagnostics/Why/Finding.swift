import Base

/// One fact that `why` reports.
package struct Finding: Equatable, Sendable, WireRecord {
    /// What the fact means for the message. The strongest effect decides the verdict.
    package enum Effect: UInt8, Sendable, WireValue {
        case none, delays, mayPrevent, prevents
    }

    /// A stable name for programs.
    package private(set) var code: String
    package private(set) var effect: Effect
    package private(set) var text: String

    package init(_ code: String, _ effect: Effect, _ text: String) {
        self.code = code
        self.effect = effect
        self.text = text
    }

    package static var blank: Self { Self("", .none, "") }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&code)
        wire.field(&effect)
        wire.field(&text)
    }
}

extension Finding {
    package static let replaying = Finding(
        "replaying", .none, "It reads a stream that keeps the message, with a matching filter.")
}
