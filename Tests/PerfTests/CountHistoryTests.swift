import Base
import PerfLoad
import Testing

@Suite("The history of acknowledged messages")
struct CountHistoryTests {
    @Test("a count is reported once per step, and never before it has reached the age")
    func aging() {
        var history = CountHistory(age: .seconds(4), steps: 2)
        let reported = (UInt32(0)...8).map { second in
            history.advance(to: Instant.zero + .seconds(second)) { [second] }?.first
        }
        #expect(reported == [nil, nil, nil, nil, 0, nil, 2, nil, 4])
    }

    @Test("after a pause, the last count from before the pause is reported")
    func pause() {
        var history = CountHistory(age: .seconds(4), steps: 2)
        let reported = [UInt32(0), 2, 60, 61].map { second in
            history.advance(to: Instant.zero + .seconds(second)) { [second] }?.first
        }
        #expect(reported == [nil, nil, 2, nil])
    }
}
