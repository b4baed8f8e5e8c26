extension WallTime {
    /// The Gregorian date in UTC. The month and the day count from 1.
    ///
    /// The calculation starts years in March, so that the leap day is the last day of a year, and
    /// divides time into eras of 400 years.
    package var date: (year: UInt64, month: UInt64, day: UInt64) {
        let days = milliseconds / 86_400_000
        let (era, day) = (days + 719_468).quotientAndRemainder(dividingBy: 146_097)
        let leapDays: UInt64 = day / 1_460 - day / 36_524 + day / 146_096
        let year = (day - leapDays) / 365
        let yearStart: UInt64 = 365 * year + year / 4 - year / 100
        let month: UInt64 = (5 * (day - yearStart) + 2) / 153
        let monthStart: UInt64 = (153 * month + 2) / 5
        return (
            era * 400 + year + month / 10, (month + 2) % 12 + 1, day - yearStart - monthStart + 1
        )
    }
}
