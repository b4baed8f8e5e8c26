import Base
import RangeAPI

/// The rows of a dist range that replica verification compares.
extension DistMachine {
    /// Leaves out the routes of fenced epochs, which each replica deletes in its own order.
    package func comparedState(at time: WallTime) -> ComparedState {
        ComparedState { [fences = table.addresses.fences] key, value in
            guard !fences.isEmpty,
                case .transient(let address, let epoch, _)? =
                    DistKeys.decode(key: key, value: value)?.receiver,
                let fenced = fences[address.node], epoch <= fenced
            else { return value.byteCount }
            return nil
        }
    }
}
