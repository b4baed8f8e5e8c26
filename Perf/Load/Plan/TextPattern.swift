import Base
import CLinux

/// A client id, topic or filter with placeholders, in emqtt_bench's notation.
///
/// `%i` is the client's number, `%c` its client id and `%u` its user name. `%s` is the number of
/// the message in its round, from 0. `%rand_N` is a random number from 1 to N. Other text is
/// literal.
package struct TextPattern: Sendable, Equatable {
    enum Part: Sendable, Equatable {
        case literal([UInt8])
        case number
        /// The client's number modulo a divisor. Scenarios use it to spread clients over groups.
        case numberModulo(Int)
        case clientID
        case username
        case sequence
        case random(Int)
        /// Milliseconds since 1970.
        case time

        var isFixed: Bool {
            switch self {
            case .literal, .number, .numberModulo, .clientID, .username: true
            case .sequence, .random, .time: false
            }
        }
    }

    private static let bootTime = apus_wall_clock() - apus_boot_clock()

    let parts: [Part]

    /// With `hasTime`, `%time` is a placeholder too.
    package init(_ text: String, hasTime: Bool = false) {
        var parts: [Part] = []
        var literal: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.first {
            guard byte == UInt8(ascii: "%"), let (part, count) = Self.position(rest, hasTime) else {
                literal.append(byte)
                rest = rest.dropFirst()
                continue
            }
            if !literal.isEmpty { parts.append(.literal(literal)) }
            literal = []
            parts.append(part)
            rest = rest.dropFirst(count)
        }
        if !literal.isEmpty { parts.append(.literal(literal)) }
        self.parts = parts
    }

    init(_ pattern: TextPattern, replacingVaryingPartsWith text: [UInt8]) {
        parts = pattern.parts.map { $0.isFixed ? $0 : .literal(text) }
    }

    /// Returns the placeholder at the start of the text and its length in bytes.
    private static func position(_ text: ArraySlice<UInt8>, _ hasTime: Bool) -> (Part, Int)? {
        if hasTime, text.starts(with: "%time".utf8) { return (.time, 5) }
        guard text.count >= 2 else { return nil }
        switch text[text.startIndex + 1] {
        case UInt8(ascii: "i"): return (.number, 2)
        case UInt8(ascii: "c"): return (.clientID, 2)
        case UInt8(ascii: "u"): return (.username, 2)
        case UInt8(ascii: "s"): return (.sequence, 2)
        default: break
        }
        for (name, make) in [("%rand_", Part.random), ("%mod_", Part.numberModulo)] {
            guard text.starts(with: name.utf8) else { continue }
            let digits = text.dropFirst(name.utf8.count).prefix { (0x30...0x39).contains($0) }
            guard let bound = Int(String(decoding: digits, as: UTF8.self)), bound > 0 else {
                continue
            }
            return (make(bound), name.utf8.count + digits.count)
        }
        return nil
    }

    /// Whether every message of a client has the same text.
    package var isFixed: Bool { parts.allSatisfy(\.isFixed) }

    /// Whether the pattern needs the client id or user name, which must then be generated first.
    var usesNames: Bool { parts.contains(.clientID) || parts.contains(.username) }

    /// Appends the expanded text. Allocates only if the writer has to grow.
    package func write(
        _ values: PatternValues, _ random: inout SeededRandom, into writer: inout ByteWriter
    ) {
        for part in parts {
            switch part {
            case .literal(let bytes): writer.append(bytes)
            case .number: writer.append(decimal: UInt64(values.number))
            case .numberModulo(let divisor):
                writer.append(decimal: UInt64(values.number % divisor))
            case .clientID: writer.append(values.clientID)
            case .username: writer.append(values.username)
            case .time:
                writer.append(
                    decimal: (Self.bootTime + (values.intended ?? apus_boot_clock())) / 1_000_000)
            case .sequence: writer.append(decimal: values.sequence)
            case .random(let bound): writer.append(decimal: UInt64(random.below(bound) + 1))
            }
        }
    }

    /// Returns the expanded text as a new array.
    package func text(_ values: PatternValues, _ random: inout SeededRandom) -> [UInt8] {
        var writer = ByteWriter()
        write(values, &random, into: &writer)
        return writer.array
    }
}

extension TextPattern: CustomStringConvertible {
    /// The pattern as it was written.
    package var description: String {
        parts.map { part in
            switch part {
            case .literal(let bytes): String(decoding: bytes, as: UTF8.self)
            case .number: "%i"
            case .numberModulo(let divisor): "%mod_\(divisor)"
            case .clientID: "%c"
            case .username: "%u"
            case .sequence: "%s"
            case .random(let bound): "%rand_\(bound)"
            case .time: "%time"
            }
        }.joined()
    }
}

/// The values for a pattern's placeholders.
package struct PatternValues: Sendable {
    package var number: Int
    package var clientID: [UInt8] = []
    package var username: [UInt8] = []
    package var sequence: UInt64 = 0
    /// When the message was due, by the boot clock; nil for now.
    var intended: UInt64?

    package init(number: Int) { self.number = number }
}

extension ByteWriter {
    fileprivate mutating func append(decimal value: UInt64) {
        var digits: (UInt64, UInt64, UInt32) = (0, 0, 0)
        var rest = value
        withUnsafeMutableBytes(of: &digits) { room in
            var start = room.count
            repeat {
                start -= 1
                room[start] = 0x30 + UInt8(rest % 10)
                rest /= 10
            } while rest > 0
            append(UnsafeRawBufferPointer(rebasing: room[start...]))
        }
    }
}
