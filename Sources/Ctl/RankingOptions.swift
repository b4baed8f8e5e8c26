import APIModel
import CommandLines

/// What a list by traffic can be sorted by. The raw value is its name in the API.
protocol RankingOrder: CaseIterable, ExpressibleByArgument, RawRepresentable<String> {
    static var messagesIn: Self { get }
}

enum TrafficCounter: String, RankingOrder {
    case messagesIn, messagesOut, bytesIn, bytesOut
}

enum ClientCounter: String, RankingOrder {
    case messagesIn, messagesOut, bytesIn, bytesOut, connects
}

/// The order and the length of a list by traffic.
struct RankingOptions<Counter: RankingOrder>: ParsableArguments {
    /// A ranking is at most one page of the API.
    private static var limits: ClosedRange<Int> { 1...1_000 }

    @Option(help: "The counter to sort by. 'In' is what clients have sent.")
    var sort = Counter.messagesIn

    @Option(help: "The most rows to show.")
    var limit = 20

    func validate() throws {
        guard !Self.limits.contains(limit) else { return }
        throw ValidationError("--limit must be 1 to \(Self.limits.upperBound)")
    }
}

extension JSONView<NodeGaps> {
    /// Warnings about the nodes whose part of this response is missing.
    var missingTraffic: [String] {
        let states: Columns = ["down": \.unreachableNodes, "not upgraded": \.outdatedNodes]
        return states.filter { self[$1]?.list?.isEmpty == false }.map {
            "warning: traffic is missing: node \(cell($1)) is \($0)"
        }
    }
}
