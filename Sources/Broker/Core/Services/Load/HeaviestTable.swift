/// Keeps the heaviest of any number of keys in a fixed number of cells, by lossy counting.
///
/// A full table forgets its lighter half. A key that returns starts again from nothing, but ranks
/// as if it had kept `error`. So no key has lost more than `error` of its weight, and that is at
/// most 2 / `cellsMax` of all weight.
struct HeaviestTable<Value> {
    static var cellsMax: Int { 1_024 }

    private struct Cell {
        let key: UInt64
        var weight: UInt64
        var value: Value
    }

    private var cells: [Cell] = []
    private var positions: [UInt64: Int] = [:]
    private(set) var error: UInt64 = 0

    var values: [Value] { cells.map(\.value) }

    mutating func add(
        _ weight: UInt64, to key: UInt64, new: () -> Value, _ update: (inout Value) -> Void
    ) {
        let position = positions[key] ?? insert(key, new())
        cells[position].weight &+= weight
        update(&cells[position].value)
    }

    private mutating func insert(_ key: UInt64, _ value: Value) -> Int {
        if cells.count == Self.cellsMax {
            let median = cells.map(\.weight).sorted()[Self.cellsMax / 2]
            error = median
            remove { $0.weight <= median }
        }
        positions[key] = cells.count
        cells.append(Cell(key: key, weight: error, value: value))
        return cells.count - 1
    }

    mutating func removeAll(where isRemoved: (Value) -> Bool) { remove { isRemoved($0.value) } }

    private mutating func remove(where isRemoved: (Cell) -> Bool) {
        cells.removeAll(where: isRemoved)
        positions.removeAll(keepingCapacity: true)
        for (position, cell) in cells.enumerated() { positions[cell.key] = position }
    }
}
