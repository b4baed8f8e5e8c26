import Base
import KV
import Testing

@Suite("When a node restarts because its state store cannot go on")
struct StoreRestartRuleTests {
    private static let quota = StoreError(.full, "state", "IO error: 7.sst: Disk quota exceeded")
    private static let full = StoreError(.full, "state", "IO error: No space left on device")

    /// The first second after the start at which the rule restarts a store that fails all the time.
    private func restartSecond(
        after error: StoreError, restarts: Int = 0, roomFrom: Int = 0
    ) -> Int? {
        var rule = StoreRestartRule(restarts: restarts, start: .zero)
        return (0...1_000).first {
            rule.isDue(after: error, hasRoom: $0 >= roomFrom, at: Instant.zero + .seconds($0))
        }
    }

    @Test("the first restart is immediate, and further ones wait longer and longer")
    func backsOff() {
        let seconds = [0, 1, 2, 3, 6, 1_000].map { restartSecond(after: Self.quota, restarts: $0) }
        #expect(seconds == [0, 15, 30, 60, 300, 300])
    }

    @Test("a node does not restart while the disk has no room for a start")
    func waitsForRoom() {
        #expect(restartSecond(after: Self.quota, roomFrom: 700) == 700)
    }

    @Test("RocksDB gets time to resume by itself after a full disk")
    func letsRocksResume() {
        #expect(restartSecond(after: Self.full, roomFrom: 100) == 115)
    }

    @Test("ten minutes without a failure end a row of restarts")
    func forgets() {
        var rule = StoreRestartRule(restarts: 4, start: .zero)
        let ends = [599, 600, 601].map { rule.recordHealth(at: Instant.zero + .seconds($0)) }
        #expect(ends == [false, true, false] && rule.restarts == 0)
    }
}
