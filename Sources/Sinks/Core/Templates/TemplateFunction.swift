import Base
import Policy

/// The functions of an `Expression`. The raw value is the name.
package enum TemplateFunction: String, CaseIterable {
    case number, round, floor, ceil, abs, min, max
    case text, lower, upper, trim, length, concat, replace, substring, split
    case base64, fromBase64, hex, json, fields, senml
    case time, seconds, milliseconds, nanoseconds

    var argumentCounts: ClosedRange<Int> {
        switch self {
        case .round: 1...2
        case .min, .max, .concat: 2...16
        case .substring: 2...3
        case .replace, .split: 3...3
        case .number, .floor, .ceil, .abs, .text, .lower, .upper, .trim, .length, .base64,
            .fromBase64,
            .hex, .json, .fields, .senml, .time, .seconds, .milliseconds, .nanoseconds:
            1...1
        }
    }

    /// Allows for a result that is several times as long as the arguments, as after escaping.
    private static let costPerByte = 8

    /// A bound on the bytes that a call reads and writes.
    func cost(_ arguments: [FieldValue]) -> Int {
        let first = arguments[0].bytes.count
        let others = arguments.dropFirst().reduce(0) { $0 + $1.bytes.count }
        return self == .replace || self == .split
            ? first * (others + 1) : Self.costPerByte * (first + others)
    }

    /// No argument is null. Nil if one has the wrong type. `published` is the message's time.
    func apply(_ arguments: [FieldValue], at published: WallTime) -> FieldValue? {
        let first = arguments[0]
        var number: TemplateNumber? { TemplateNumber(first) }
        switch self {
        case .number:
            return first.kind == .flag
                ? Self.whole(first.bytes == FieldValue.yes.bytes ? 1 : 0) : number?.value
        case .round:
            return Self.position(arguments, 1, or: 0).flatMap {
                number?.rounded(.toNearestOrAwayFromZero, digits: $0).value
            }
        case .floor: return number?.rounded(.down).value
        case .ceil: return number?.rounded(.up).value
        case .abs:
            return number.flatMap { $0.applying(.multiply, .whole($0.double < 0 ? -1 : 1)).value }
        case .min, .max:
            let numbers = arguments.compactMap(TemplateNumber.init).sorted { $0.isLess(than: $1) }
            return numbers.count < arguments.count
                ? nil : (self == .min ? numbers.first : numbers.last)?.value
        case .text: return Self.text(first.bytes)
        case .lower: return Self.text(Self.text(first.bytes)?.string.lowercased())
        case .upper: return Self.text(Self.text(first.bytes)?.string.uppercased())
        case .trim: return Self.text(Self.text(first.bytes)?.string.trimmed)
        case .length: return Self.length(of: first)
        case .concat: return Self.text(arguments.flatMap(\.bytes)[...])
        case .replace:
            return Self.text(
                Array(Self.parts(arguments).joined(separator: arguments[2].bytes))[...])
        case .substring: return Self.substring(arguments)
        case .split:
            return Self.position(arguments, 2, or: 0).flatMap {
                Self.parts(arguments).dropFirst($0).first
            }.flatMap { Self.text($0) }
        case .base64: return FieldValue(.text, Base64.encode(Array(first.bytes)))
        case .fromBase64:
            return Base64.decode(Array(first.bytes)).map {
                Self.text($0[...]) ?? FieldValue(.opaque, $0)
            }
        case .hex:
            return FieldValue(
                .text, ByteWriter.collect { for byte in first.bytes { $0.append(hex: byte) } })
        case .json: return FieldValue(json: first.bytes)
        case .fields: return first.parsed.flatMap { $0.kind == .object ? $0 : nil }
        case .senml: return first.parsed.flatMap { SenML.resolve($0, at: published) }
        case .time: return DeviceTime(first)?.text
        case .seconds: return DeviceTime(first)?.count(of: 1_000_000_000)
        case .milliseconds: return DeviceTime(first)?.count(of: 1_000_000)
        case .nanoseconds: return DeviceTime(first)?.count(of: 1)
        }
    }

    private static func whole(_ number: Int) -> FieldValue? {
        TemplateNumber.whole(Int64(number)).value
    }

    private static func text(_ bytes: ArraySlice<UInt8>) -> FieldValue? {
        bytes.withUnsafeBytes(\.isText) ? FieldValue(.text, bytes) : nil
    }

    private static func text(_ string: String?) -> FieldValue? {
        string.map { FieldValue(.text, Array($0.utf8)) }
    }

    /// An optional argument that is a whole number from 0.
    private static func position(_ arguments: [FieldValue], _ index: Int, or standard: Int) -> Int?
    {
        guard index < arguments.count else { return standard }
        return Int(arguments[index].string).flatMap { $0 >= 0 ? $0 : nil }
    }

    private static func length(of value: FieldValue) -> FieldValue? {
        let value = value.parsed ?? value
        let isContainer = value.kind == .array || value.kind == .object
        return whole(isContainer ? value.childCount : value.string.unicodeScalars.count)
    }

    private static func substring(_ arguments: [FieldValue]) -> FieldValue? {
        guard let whole = text(arguments[0].bytes)?.string,
            let start = position(arguments, 1, or: 0),
            let count = position(arguments, 2, or: .max)
        else { return nil }
        return text(String(whole.unicodeScalars.dropFirst(start).prefix(count)))
    }

    /// The first argument, divided at each occurrence of the second.
    private static func parts(_ arguments: [FieldValue]) -> [ArraySlice<UInt8>] {
        let text = arguments[0].bytes
        let separator = arguments[1].bytes
        var parts: [ArraySlice<UInt8>] = []
        var start = text.startIndex
        var at = text.startIndex
        while at < text.endIndex, !separator.isEmpty {
            if text[at...].starts(with: separator) {
                parts.append(text[start..<at])
                start = at + separator.count
            }
            at = Swift.max(at + 1, start)
        }
        return parts + [text[start...]]
    }
}
