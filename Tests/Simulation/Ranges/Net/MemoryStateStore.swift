import Base
import KV

/// An in-memory store of applied state, for the simulator.
///
/// It has the same contract as the disk store, except for power loss. A snapshot copies the rows
/// within its bounds.
package final class MemoryStateStore: StateStore {
    private let engine: Guarded<MemoryEngine>

    package init() { engine = Guarded(MemoryEngine()) }

    package func get(_ keys: [[UInt8]]) -> [[UInt8]?] { get(keys, bytesMax: .max) }

    package func get(_ keys: [[UInt8]], bytesMax: Int) -> [[UInt8]?] {
        engine.withLock { engine in
            MachineRead.collect(keys, bytesMax: bytesMax) { key in
                if case .value(let value) = engine.look(key.span.bytes) { value } else { nil }
            }
        }
    }

    package func scan(_ bounds: KeyBounds, _ limits: ScanLimits) -> StateRows {
        engine.withLock { engine in
            var rows = StateRows(bytes: [], count: 0, next: nil)
            var writer = ByteWriter(capacity: 4_096)
            engine.scan(bounds) { key, value in
                if value.byteCount > limits.valueBytesMax {
                    rows.omit(OmittedValue(key: key.array, length: value.byteCount))
                    return false
                }
                let size = 8 + key.byteCount + value.byteCount
                if rows.count == limits.rowsMax
                    || rows.count > 0 && writer.count + size > limits.bytesMax
                {
                    rows.next = key.array
                    return false
                }
                writer.append(bigEndian: UInt32(key.byteCount))
                writer.append(bigEndian: UInt32(value.byteCount))
                writer.append(key)
                writer.append(value)
                rows.count += 1
                return true
            }
            rows.bytes = writer.array
            return rows
        }
    }

    package func read(_ offsets: Range<Int>, of value: OmittedValue) -> [UInt8] {
        get([value.key])[0].map { Array($0[offsets]) } ?? []
    }

    package func ingest(_ body: (any StateWriter) -> Void) {
        let changes = Changes(self)
        body(changes)
        changes.finish()
    }

    package func beginIntake() -> any StateIntake { Changes(self) }

    private func take(_ changes: Changes) {
        engine.withLock { engine in
            for bounds in changes.ranges {
                var keys: [[UInt8]] = []
                engine.scan(bounds) { key, _ in
                    keys.append(key.array)
                    return true
                }
                for key in keys { engine.delete(key.span.bytes) }
            }
            engine.apply(changes.batch)
        }
    }

    package func snapshot(of bounds: KeyBounds) -> any StateView {
        let copy = MemoryEngine()
        engine.withLock { engine in
            engine.scan(bounds) { key, value in
                copy.put(key, value)
                return true
            }
        }
        return MemoryStateStore(copy)
    }

    private init(_ engine: sending MemoryEngine) { self.engine = Guarded(engine) }

    package func approximateSize(of bounds: KeyBounds) -> Int {
        engine.withLock { engine in
            var size = 0
            engine.scan(bounds) { key, value in
                size += key.byteCount + value.byteCount
                return true
            }
            return size
        }
    }

    /// The changes of a checkpoint that is being written, or of a snapshot that is being received.
    private final class Changes: StateIntake {
        private let store: MemoryStateStore
        var batch = WriteBatch()
        var ranges: [KeyBounds] = []
        private var last: [UInt8]?
        private var open: (key: [UInt8], length: Int, value: [UInt8]) = ([], 0, [])

        init(_ store: MemoryStateStore) { self.store = store }

        func finish() { store.take(self) }

        func put(_ key: RawSpan, _ value: RawSpan) {
            checkOrder(key)
            batch.put(key: key, value: value)
        }

        func beginValue(of key: RawSpan, length: Int) { open = (key.array, length, []) }

        func extend(by piece: RawSpan) {
            open.value += piece.array
            let (key, length, value) = open
            if value.count == length { put(key.span.bytes, value.span.bytes) }
        }

        func delete(_ key: RawSpan) {
            checkOrder(key)
            batch.delete(key: key)
        }

        func deleteRange(_ bounds: KeyBounds) { ranges.append(bounds) }

        private func checkOrder(_ key: RawSpan) {
            if let last {
                invariant(KeyOrder.compare(last, key) < 0, "checkpoint keys are not ascending")
            }
            last = key.array
        }
    }
}
