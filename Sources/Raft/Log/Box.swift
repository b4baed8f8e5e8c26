/// Boxes a large value that is usually absent. Copying the containing struct then copies one
/// pointer instead of all of the value's fields.
struct Box<Value> {
    fileprivate indirect enum Slot {
        case empty
        case full(Value)
    }

    private var slot: Slot

    init(_ value: Value? = nil) { slot = value.map { .full($0) } ?? .empty }

    var isEmpty: Bool { if case .empty = slot { true } else { false } }

    var value: Value? { if case .full(let value) = slot { value } else { nil } }
}

extension Box: Sendable where Value: Sendable {}
extension Box.Slot: Sendable where Value: Sendable {}

extension Box: Equatable where Value: Equatable {
    static func == (left: Box, right: Box) -> Bool { left.value == right.value }
}
