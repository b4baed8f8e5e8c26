/// Aggregates numbers by steps of time, which begin at multiples of the step. At most `stepsMax`.
package struct StreamSeries: Sendable {
    /// The aggregate of one step.
    package struct Point: Sendable {
        /// The start of the step, in milliseconds.
        package let time: UInt64
        package fileprivate(set) var count = 0
        package fileprivate(set) var minimum = Double.infinity
        package fileprivate(set) var maximum = -Double.infinity
        package fileprivate(set) var sum = 0.0

        fileprivate mutating func add(_ value: Double) {
            count += 1
            minimum = min(minimum, value)
            maximum = max(maximum, value)
            sum = min(max(sum + value, -.greatestFiniteMagnitude), .greatestFiniteMagnitude)
        }
    }

    package static let stepsMax: UInt64 = 1_000
    /// About as many points as a chart can show.
    private static let defaultSteps: UInt64 = 300
    /// The steps that are easy to read on a time axis.
    private static let roundSeconds: [UInt64] = [1, 5, 15, 60, 300, 900, 3_600, 21_600, 86_400]

    /// Milliseconds.
    package let step: UInt64
    private var byTime: [UInt64: Point] = [:]

    /// Without `step`, the times get at most 300 round steps. Returns nil if `step` is too short.
    package init?(_ times: ClosedRange<UInt64>, step: UInt64?) {
        let span = times.upperBound - times.lowerBound
        let round = Self.roundSeconds.map { $0 * 1_000 }.first { span / $0 < Self.defaultSteps }
        self.step = step ?? round ?? span / (Self.defaultSteps - 1)
        guard self.step > 0, span / self.step < Self.stepsMax else { return nil }
    }

    package var points: [Point] { byTime.values.sorted { $0.time < $1.time } }

    package mutating func add(_ value: Double, at time: UInt64) {
        let start = time - time % step
        byTime[start, default: Point(time: start)].add(value)
    }
}
