/// One microbenchmark. Each scenario is a row of `ScenarioTable`.
///
/// A scenario defines only the work. Its cost ceilings are in `Perf/Baselines`.
package struct Scenario: Sendable {
    package var name: String
    package var what: String
    /// The number of operations in a counted run. It must be large enough to make a run's fixed
    /// cost negligible, and small enough for callgrind to count in about a second.
    package var count: Int
    /// Whether the setup is too slow under callgrind. The scenario then has no instruction ceiling.
    package var isHeavy = false
    /// Prepares the input and returns a closure that performs the operation a given number of
    /// times. The closure's result depends on every operation, so the optimizer cannot remove any.
    /// Counting starts after `make` returns.
    package var make: @Sendable () -> (Int) -> UInt64

    package init(
        name: String, what: String, count: Int = 10_000, isHeavy: Bool = false,
        make: @escaping @Sendable () -> (Int) -> UInt64
    ) {
        self.name = name
        self.what = what
        self.count = count
        self.isHeavy = isHeavy
        self.make = make
    }

    /// A scenario whose runs prepare their own input.
    init(name: String, what: String, count: Int = 10_000, run: @escaping @Sendable (Int) -> UInt64)
    {
        self.init(name: name, what: what, count: count) { run }
    }
}
