/// A fault of the product that the simulator finds, and that is not fixed yet.
///
/// Each has a scenario of its name in `Tests/Simulation/Scenarios`, which must fail. The draw
/// avoids only the combination that causes it.
package struct KnownIssue: Sendable {
    package static let all: [KnownIssue] = []

    package let name: String
    let avoid: @Sendable (inout SimulatedScenario) -> Void
}
