import Base

extension ByteWriter {
    /// 1970 began on a Thursday.
    private static let weekdays = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"]
    private static let months = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ]

    /// Appends a time as `Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110, 5.6.7).
    mutating func append(httpDate time: WallTime) {
        let (seconds, date) = (time.milliseconds / 1_000, time.date)
        func part(_ value: UInt64, _ separator: String) {
            append(decimal: value, width: 2)
            append(utf8: separator)
        }
        append(utf8: Self.weekdays[Int(seconds / 86_400 % 7)] + ", ")
        part(date.day, " " + Self.months[Int(date.month) - 1] + " ")
        part(date.year, " ")
        part(seconds / 3_600 % 24, ":")
        part(seconds / 60 % 60, ":")
        part(seconds % 60, " GMT")
    }
}
