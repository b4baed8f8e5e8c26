/// Collects the results of a self-check as sentences. Only the simulator and tests run such checks.
package struct Findings {
    package private(set) var sentences: [String] = []

    package init() {}

    package mutating func expect(_ holds: Bool, _ violation: @autoclosure () -> String) {
        if !holds { sentences.append(violation()) }
    }

    /// Compares a counter with what it counts. `what` is a plural noun.
    package mutating func expectCount(_ counter: Int, is actual: Int, _ what: String) {
        expect(counter == actual, "The counter of \(what) is \(counter), but there are \(actual).")
    }

    /// `what` is a plural noun.
    package mutating func expectNone(_ count: Int, _ what: String) {
        expect(count == 0, "There are still \(what): \(count).")
    }
}
