/// The operations whose route changes share one dist command, in the order of its items.
///
/// Each is completed as if it had had a command of its own. Owned by its `Operation`, and bounded
/// by `countMax`.
final class JoinedRoutes {
    /// A range applies a command in one step, and this many changes take about a millisecond.
    static var countMax: Int { 1_024 }

    private(set) var operations: [Operation]

    init(_ operations: [Operation]) { self.operations = operations }

    /// Whether `operation` may join the command.
    func admits(_ operation: Operation) -> Bool {
        operations.count < Self.countMax && operations[0].sharesRouteCommand(with: operation)
    }

    func append(_ operation: Operation) { operations.append(operation) }

    /// The operations of the items at these positions, for one part of a split range.
    func chosen(_ positions: [Int]) -> JoinedRoutes {
        JoinedRoutes(positions.map { operations[$0] })
    }
}

extension Operation {
    /// Whether two route changes serve the same request, or are removals for the same tenant.
    /// Other requests keep their own commands, by which the queue to a range is bounded.
    func sharesRouteCommand(with other: Operation) -> Bool {
        if case .route(let task, _) = self, case .route(let otherTask, _) = other {
            return task === otherTask
        }
        if case .intentRoute(let task, _) = self, case .intentRoute(let otherTask, _) = other {
            return task === otherTask
        }
        guard case .routeRemoval(let vacated, _) = self, case .routeRemoval(let next, _) = other
        else { return false }
        return vacated.tenant == next.tenant
    }
}
