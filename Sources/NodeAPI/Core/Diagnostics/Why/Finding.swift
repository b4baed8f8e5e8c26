import Base

/// One fact that `why` reports.
package struct Finding: Equatable, Sendable {
    /// What the fact means for the message. The strongest effect decides the verdict.
    package enum Effect: UInt8, Sendable {
        case none, delays, mayPrevent, prevents
    }

    /// A stable name for programs.
    package let code: String
    package let effect: Effect
    package let text: String

    package init(_ code: String, _ effect: Effect, _ text: String) {
        self.code = code
        self.effect = effect
        self.text = text
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(text: code)
        writer.append(effect.rawValue)
        writer.append(text: text)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        code = try reader.text(bytes)
        effect = try reader.code(bytes)
        text = try reader.text(bytes)
    }
}

extension Finding {
    package static let replaying = Finding(
        "replaying", .none, "It reads a stream that keeps the message, with a matching filter.")
}
