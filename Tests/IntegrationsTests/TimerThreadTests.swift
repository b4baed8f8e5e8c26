import Base
import Integrations
import Testing

@Suite("The thread that starts background tasks and ends their pauses", .timeLimit(.minutes(1)))
struct TimerThreadTests {
    @Test("jobs run in the order of their deadlines, and a distant one delays none")
    func order() async {
        let thread = TimerThread(name: "test")
        let order = Guarded<[Int]>([])
        thread.run(after: .seconds(Int64.max)) { order.withLock { $0.append(-1) } }
        for number in 0..<100 { thread.run { order.withLock { $0.append(number) } } }
        await withCheckedContinuation { continuation in
            thread.run(after: .milliseconds(1)) { continuation.resume() }
        }
        #expect(order.withLock { $0 } == Array(0..<100))
    }

    @Test("a job can submit another job")
    func nested() async {
        let thread = TimerThread(name: "test")
        await withCheckedContinuation { continuation in
            thread.run { thread.run(after: .milliseconds(1)) { continuation.resume() } }
        }
    }
}
