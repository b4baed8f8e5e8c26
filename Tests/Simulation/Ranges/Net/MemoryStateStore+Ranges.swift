import Base
import KV

/// Writes and reads the range states and state machine rows that a node loads at startup.
extension MemoryStateStore {
    /// Writes the initial ranges of a new node.
    package func format(_ ranges: [RangeDescriptor]) {
        let rows = ranges.map { AppliedState($0).row }
        ingest { writer in
            for row in rows.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
                writer.put(row.key.span.bytes, row.value.span.bytes)
            }
        }
    }

    package var states: [AppliedState] {
        var found: [AppliedState] = []
        forEachRow(in: KeyBounds(prefix: [AppliedState.area])) { _, value in
            guard let state = try? AppliedState(value) else {
                preconditionFailure("a range's row cannot be read")
            }
            found.append(state)
        }
        return found
    }

    package func load(_ state: AppliedState, into machine: any RangeMachine) {
        state.summary.withRawSpan { machine.load(summary: $0) }
        let store = state.descriptor.id.store.rawValue
        let bounds = state.descriptor.bounds
        let whole = KeyBounds(
            start: [store] + bounds.start, end: bounds.end.map { [store] + $0 } ?? [store + 1])
        forEachRow(in: whole) { key, value in
            machine.load(key: key.extracting(1..<key.byteCount), value: value)
        }
    }
}
