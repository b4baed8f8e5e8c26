import Base

/// How a declared shared group divides its messages among its members.
package enum GroupStrategy: Hashable, Sendable, CustomStringConvertible, WireValue {
    case balanced
    /// These keep the messages of one key at one member at a time, and in order.
    case publisher, topic
    case level(Int)
    /// One member gets all messages, and the others stand by.
    case single

    /// The position in this list is part of the storage format.
    private static let all: [Self] = [.balanced, .publisher, .topic, .single] + (0..<64).map(level)

    package init?(_ text: String) {
        guard let known = Self.all.first(where: { $0.description == text }) else { return nil }
        self = known
    }

    package init(code: UInt8) { self = Self.all.dropFirst(Int(code)).first ?? .balanced }

    package var code: UInt8 { UInt8(Self.all.firstIndex(of: self) ?? 0) }

    package static func read(from wire: inout Wire) -> Self { Self(code: wire.read()) }
    package func write(to wire: inout Wire) { code.write(to: &wire) }

    package var description: String {
        switch self {
        case .balanced: "balanced"
        case .publisher: "publisher"
        case .topic: "topic"
        case .level(let level): "topic[\(level)]"
        case .single: "single"
        }
    }
}
