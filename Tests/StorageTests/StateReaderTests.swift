import Base
import Foundation
import KV
import RangeSimulation
import Testing

@Suite("State store reads on behalf of loops", .timeLimit(.minutes(5)))
struct StateReaderTests {
    @Test("results are passed to the callback, and a full queue rejects reads")
    func responses() throws {
        let store = MemoryStateStore()
        store.ingest { writer in
            for key in 1...5 as ClosedRange<UInt8> {
                writer.put([key].span.bytes, [key].span.bytes)
            }
        }
        let reader = StateReader(store, threadCount: 1, queueLimit: 2)
        let gate = DispatchSemaphore(value: 0)
        let isBusy = DispatchSemaphore(value: 0)
        let answered = DispatchSemaphore(value: 0)
        let found = Guarded<[[UInt8]?]>([])
        #expect(
            reader.run { _ in
                isBusy.signal()
                gate.wait()
            })
        isBusy.wait()
        #expect(
            reader.get([[2], [9]]) { response in
                found.withLock { $0 += (try? response.get()) ?? [] }
                answered.signal()
            })
        let bounds = KeyBounds(start: [3], end: nil)
        #expect(
            reader.scan(bounds, ScanLimits(bytesMax: 1 << 10, rowsMax: 2)) { response in
                found.withLock { $0.append((try? response.get())?.next) }
                answered.signal()
            })
        #expect(!reader.get([[1]]) { _ in })
        gate.signal()
        answered.wait()
        answered.wait()
        reader.stop()
        #expect(found.withLock { $0 } == [[2], nil, [5]])
    }
}
