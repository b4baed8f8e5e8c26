import Base
import Testing

struct LargeMemoryTests {
    private let memory = LargeMemory(bytesMin: 16)
    private let start = Instant(nanoseconds: 1_000_000_000)

    /// The pool `replicas` then has a limit of 100 bytes.
    init() { memory.setLimit(3_200) }

    private func allocate(_ count: Int, since: Int = 0, at time: Int = 0) -> LargeRecord? {
        memory.allocate(
            count, in: .replicas, waitingSince: start + .milliseconds(since),
            now: start + .milliseconds(time))
    }

    @Test("a pool holds its limit and one record, until the last part of a record is released")
    func chargesUntilLastReference() throws {
        let small = try #require(allocate(99))
        var part = allocate(5_000)?.part(10..<20)
        #expect(memory.byteCount(of: .replicas) == 5_099 && part?.count == 10)
        #expect(allocate(1) == nil)
        #expect(memory.allocate(1, in: .proposals, waitingSince: start, now: start) != nil)
        part = nil
        withExtendedLifetime(small) { #expect(memory.byteCount(of: .replicas) == 99) }
        #expect(allocate(1) != nil)
    }

    @Test("the oldest waiter gets the room, unless it has stopped asking")
    func servesOldestFirst() {
        for hasStopped in [false, true] {
            let full = allocate(100)
            withExtendedLifetime(full) { #expect(allocate(1, since: 1, at: 1) == nil) }
            _ = consume full
            #expect(allocate(1, since: 2, at: 2) == nil)
            #expect((hasStopped ? allocate(1, since: 2, at: 1_000) : allocate(1, since: 1)) != nil)
        }
    }

    @Test("a record moves with its whole block, and only to a pool that has room")
    func movesRecords() throws {
        var first = allocate(60)?.part(0..<10)
        let second = try #require(allocate(30))
        for _ in 0..<2 {
            #expect(first.map { memory.move($0, to: .slowOffers, now: start) } == true)
        }
        #expect(!memory.move(second, to: .slowOffers, now: start))
        #expect(memory.byteCount(of: .replicas) == 30 && memory.byteCount(of: .slowOffers) == 60)
        first = nil
        withExtendedLifetime(second) { #expect(memory.byteCount(of: .slowOffers) == 0) }
    }

    @Test("a ticket carries a record and its charge once")
    func passesTickets() throws {
        let ticket = try #require(allocate(40).flatMap(memory.deposit))
        #expect(memory.byteCount(of: .replicas) == 40)
        #expect(memory.take(ticket)?.count == 40)
        #expect(memory.take(ticket) == nil && memory.byteCount(of: .replicas) == 0)
    }
}
