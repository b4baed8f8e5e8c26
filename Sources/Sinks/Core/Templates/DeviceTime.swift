import Base

/// A time in a payload: RFC 3339 text, where no zone means UTC, or a number since 1970.
struct DeviceTime {
    /// Seconds, milliseconds and microseconds. Each limit is in the year 5138 in its own unit, and
    /// in 1973 in the next.
    private static let units: [(below: Double, nanoseconds: Int64)] = [
        (1e11, 1_000_000_000), (1e14, 1_000_000), (1e17, 1_000),
    ]
    /// More would overflow `Int64` as nanoseconds.
    private static let microsecondsMax = 9e15
    /// Longer than any time, so a large field is not parsed.
    private static let textBytesMax = 64

    let nanoseconds: Int64

    /// A number's size tells its unit, which is unambiguous from 1974 on.
    init?(_ value: FieldValue) {
        guard let time = TemplateNumber(value).map(Self.scale) ?? Self.parse(value), time >= 0
        else { return nil }
        nanoseconds = time
    }

    private static func scale(_ number: TemplateNumber) -> Int64? {
        let size = number.double
        let unit = units.first { size < $0.below }?.nanoseconds ?? 1
        if case .whole(let exact) = number.applying(.multiply, .whole(unit)) { return exact }
        // A double has too few digits for nanoseconds.
        let microseconds = (size * Double(unit) / 1_000).rounded()
        return microseconds.magnitude < microsecondsMax ? Int64(microseconds) * 1_000 : nil
    }

    private static func parse(_ value: FieldValue) -> Int64? {
        guard value.bytes.count <= textBytesMax,
            let time = WallTime(utc: value.string) ?? WallTime(utc: value.string + "Z"),
            time.milliseconds < Int64.max / 1_000_000
        else { return nil }
        let fraction = value.bytes.drop { $0.scalar != "." }.dropFirst().prefix(
            while: \.isDecimalDigit)
        let rest = (Array(fraction.dropFirst(3)) + "000000".utf8).prefix(6)
        return Int64(time.milliseconds) * 1_000_000 + (Int64(String(lossy: rest)) ?? 0)
    }

    var text: FieldValue {
        let time = WallTime(milliseconds: UInt64(nanoseconds / 1_000_000))
        return FieldValue(.text, ByteWriter.collect { $0.append(utc: time) })
    }

    func count(of unit: Int64) -> FieldValue? { TemplateNumber.whole(nanoseconds / unit).value }
}
