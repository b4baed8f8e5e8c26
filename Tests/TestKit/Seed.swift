import Base
import Foundation

/// The seed of a randomized test. Its description is the command that replays the test.
///
/// Pass a series of seeds as a test's arguments, so that a failure prints the replay command. The
/// environment variable `APUS_SEED` replaces every series with that one seed. `APUS_SEED_COUNT`
/// overrides the length of every series.
///
///     @Test("…", arguments: Seed.series(20))
///     func survives(seed: Seed) { var random = seed.random() … }
package struct Seed: Hashable, Sendable, CustomStringConvertible {
    package let value: UInt64
    private let test: String

    package init(_ value: UInt64, test: String = #fileID) {
        self.value = value
        self.test = test
    }

    /// Returns `count` seeds that are the same in every run and differ between files.
    package static func series(_ count: Int, test: String = #fileID) -> [Seed] {
        if let only = number("APUS_SEED") { return [Seed(only, test: test)] }
        let length = number("APUS_SEED_COUNT").map { Int(clamping: $0) } ?? count
        var random = SeededRandom(seed: BucketHash.hash(Array(test.utf8)))
        return (0..<max(length, 1)).map { _ in Seed(random.next() >> 16, test: test) }
    }

    /// Returns a random number generator initialized with this seed.
    package func random() -> SeededRandom { SeededRandom(seed: value) }

    package var description: String {
        let module = test.split(separator: "/").first ?? ""
        return "seed \(value) (APUS_SEED=\(value) make check TESTS=\(module))"
    }

    private static func number(_ name: String) -> UInt64? {
        ProcessInfo.processInfo.environment[name].flatMap { UInt64($0) }
    }
}
