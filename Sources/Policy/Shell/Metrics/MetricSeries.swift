import Base

/// The value of a service's metric for one combination of label values.
///
/// Any thread may change or read it, without a lock.
package final class MetricSeries: Sendable {
    private let cell = AtomicCells(count: 1)

    init() {}

    package var value: UInt64 { cell.load(0) }

    /// `amount` may be negative for a gauge, whose value must not fall below zero.
    package func add(_ amount: Int) { cell.add(0, UInt64(truncatingIfNeeded: amount)) }
}
