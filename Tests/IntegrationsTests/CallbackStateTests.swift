import Base
import Integrations
import Testing

@Suite("The circuit breaker and cache of a callback")
struct CallbackStateTests {
    private func at(_ seconds: Int) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

    @Test("the circuit opens after consecutive failures and admits one trial at a time")
    func breaker() {
        var breaker = CircuitBreaker()
        func admits(at seconds: Int) -> Bool {
            breaker.admit(now: at(seconds), timeout: .seconds(3))
        }
        for _ in 1..<CircuitBreaker.failuresMax { breaker.recordFailure(now: at(0)) }
        breaker.recordSuccess()
        for _ in 1..<CircuitBreaker.failuresMax { breaker.recordFailure(now: at(0)) }
        #expect(admits(at: 0))
        breaker.recordFailure(now: at(0))
        #expect([1, 2, 2, 4].map(admits) == [false, true, false, false])
        breaker.recordFailure(now: at(5))
        #expect([6, 7].map(admits) == [false, true])
        breaker.recordSuccess()
        #expect([7, 7].map(admits) == [true, true])
    }

    @Test("the cache returns nothing that has expired, and discards its oldest entries")
    func cache() {
        var cache = ResponseCache<UInt8>(bytesMax: 8 * ResponseCache<UInt8>.entryBytes)
        for number: UInt8 in 0..<10 {
            _ = cache.insert(number, for: [number], bytes: 0, expiry: at(5))
        }
        #expect((0..<10).compactMap { cache.value(for: [$0], now: at(4)) } == [4, 5, 6, 7, 8, 9])
        #expect(cache.value(for: [9], now: at(5)) == nil)
    }
}
