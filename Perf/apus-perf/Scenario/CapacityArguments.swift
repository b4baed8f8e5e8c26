import CommandLines
import PerfLoad

/// The options of `run --capacity`.
struct CapacityArguments: ParsableArguments {
    private static let rates = 1.0...10_000_000
    private static let attemptsMax = 10

    @Flag(help: "Scales the rates until a threshold fails, and reports the highest that held.")
    var capacity = false

    @Option(help: "Highest rate to try, in messages per second of all groups. (default: 10000000)")
    var maximum: Double?

    @Option(help: "Number of runs that a rate gets before it counts as failed. (default: 1)")
    var attempts: Int?

    func validate() throws {
        guard capacity || maximum == nil && attempts == nil else {
            throw ValidationError("--maximum and --attempts need --capacity")
        }
        guard maximum.map(Self.rates.contains) != false else {
            throw ValidationError("--maximum must be from 1 to \(Int(Self.rates.upperBound))")
        }
        guard (1...Self.attemptsMax).contains(attempts ?? 1) else {
            throw ValidationError("--attempts must be from 1 to \(Self.attemptsMax)")
        }
    }

    /// Nil without `--capacity`.
    func search(_ scenario: Scenario) throws -> CapacitySearch? {
        guard capacity else { return nil }
        return try CapacitySearch(
            scenario, rateMax: maximum ?? Self.rates.upperBound, attempts: attempts ?? 1)
    }
}
