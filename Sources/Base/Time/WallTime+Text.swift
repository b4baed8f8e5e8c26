extension WallTime {
    /// Parses `2026-12-31` as a Gregorian date in UTC, or a time of RFC 3339, such as
    /// `2026-12-31T23:59:59Z` and `2026-12-31T23:59:59.000+01:00`.
    package init?(utc text: String) {
        let bytes = Array(text.utf8)
        guard bytes.count == 10 || bytes.count >= 20 && "Tt ".utf8.contains(bytes[10]),
            let year = Self.number(bytes[0..<4]), let month = Self.number(bytes[5..<7]),
            let day = Self.number(bytes[8..<10]), bytes[4] == 0x2D, bytes[7] == 0x2D,
            year >= 1970, (1...12).contains(month), (1...31).contains(day)
        else { return nil }
        var seconds = Self.days(year, month, day) * 86_400
        // Reject a day that the month does not have, which would roll over into the next month.
        guard month == 12 || Self.days(year, month, day) < Self.days(year, month + 1, 1) else {
            return nil
        }
        var milliseconds = 0
        if bytes.count > 10 {
            guard let hour = Self.number(bytes[11..<13]), let minute = Self.number(bytes[14..<16]),
                let second = Self.number(bytes[17..<19]), bytes[13] == 0x3A, bytes[16] == 0x3A,
                hour < 24, minute < 60, second < 60,
                let fraction = Self.fraction(bytes[19...]),
                let offset = Self.offsetSeconds(fraction.rest)
            else { return nil }
            seconds += hour * 3_600 + minute * 60 + second - offset
            milliseconds = fraction.milliseconds
        }
        guard seconds >= 0 else { return nil }
        self.init(milliseconds: UInt64(seconds * 1_000 + milliseconds))
    }

    /// Reads an optional fraction of a second. Digits after the third are dropped.
    private static func fraction(_ bytes: ArraySlice<UInt8>) -> (
        milliseconds: Int, rest: ArraySlice<UInt8>
    )? {
        guard bytes.first == UInt8(ascii: ".") else { return (0, bytes) }
        let digits = bytes.dropFirst().prefix { (0x30...0x39).contains($0) }
        let padded = Array(digits) + "00".utf8
        guard !digits.isEmpty, let milliseconds = number(padded[..<3]) else { return nil }
        return (milliseconds, bytes[digits.endIndex...])
    }

    /// Parses `Z`, `+01`, `+0100` and `+01:00`.
    private static func offsetSeconds(_ zone: ArraySlice<UInt8>) -> Int? {
        guard let sign = zone.first else { return nil }
        if zone.count == 1, "Zz".utf8.contains(sign) { return 0 }
        var digits = Array(zone.dropFirst())
        if digits.count == 5, digits[2] == UInt8(ascii: ":") { digits.remove(at: 2) }
        guard "+-".utf8.contains(sign), digits.count == 2 || digits.count == 4,
            let hours = number(digits[..<2]), let minutes = number(digits[2...]),
            hours < 24, minutes < 60
        else { return nil }
        let seconds = hours * 3_600 + minutes * 60
        return sign == UInt8(ascii: "-") ? -seconds : seconds
    }

    private static func number(_ digits: ArraySlice<UInt8>) -> Int? {
        digits.reduce(0 as Int?) { sum, digit in
            guard let sum, (0x30...0x39).contains(digit) else { return nil }
            return sum * 10 + Int(digit) - 0x30
        }
    }

    /// Returns the days since 1970-01-01. The calculation starts years in March, so that the leap
    /// day is the last day of a year.
    private static func days(_ year: Int, _ month: Int, _ day: Int) -> Int {
        let shifted = month > 2 ? year : year - 1
        let dayOfYear = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1
        let leapDays = shifted / 4 - shifted / 100 + shifted / 400
        return shifted * 365 + leapDays + dayOfYear - 719_468
    }
}
