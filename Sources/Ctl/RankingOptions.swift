import ArgumentParser
import JSONCoding

/// The order and the length of a list by traffic.
struct RankingOptions: ParsableArguments {
    /// A counter, by its name in the API.
    enum Counter: String, CaseIterable, ExpressibleByArgument {
        case messagesIn, messagesOut, bytesIn, bytesOut
    }

    /// A ranking is at most one page of the API.
    private static let limits = 1...1_000

    @Option(help: "The counter to sort by. 'In' is what clients have sent.")
    var sort = Counter.messagesIn

    @Option(help: "The most rows to show.")
    var limit = 20

    func validate() throws {
        guard !Self.limits.contains(limit) else { return }
        throw ValidationError("--limit must be 1 to \(Self.limits.upperBound)")
    }
}

extension JSONValue {
    /// Warnings about the nodes whose part of this response is missing.
    var missingTraffic: [String] {
        [("unreachableNodes", "down"), ("outdatedNodes", "not upgraded")].compactMap {
            name, state in
            guard self[name]?.list?.isEmpty == false else { return nil }
            return "warning: traffic is missing: node \(cell(name)) is \(state)"
        }
    }
}
