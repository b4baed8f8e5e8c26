import Base
import EventLoops
import NodeServices
import Testing

@Suite("The thread that runs timed jobs", .timeLimit(.minutes(5)))
struct TimerThreadTests {
    private func pause(on thread: TimerThread, until deadline: Instant) async {
        await withCheckedContinuation { continuation in
            thread.run(at: deadline) { continuation.resume() }
        }
    }

    @Test("jobs run in the order of their deadlines, and a distant one delays none")
    func order() async {
        let thread = TimerThread(name: "test")
        let order = Guarded<[Int]>([])
        thread.run(at: .distantFuture) { order.withLock { $0.append(-1) } }
        for number in 0..<100 { thread.run { order.withLock { $0.append(number) } } }
        await pause(on: thread, until: Clocks.boot + .milliseconds(1))
        #expect(order.withLock { $0 } == Array(0..<100))
    }

    @Test("a cancelled job does not run, and a later one does")
    func cancel() async {
        let thread = TimerThread(name: "test")
        let hasRun = Guarded(false)
        await withCheckedContinuation { continuation in
            // On the thread itself, the job cannot become due before it is cancelled.
            thread.run {
                let now = Clocks.boot
                thread.cancel(thread.run(at: now) { hasRun.withLock { $0 = true } })
                thread.run(at: now + .milliseconds(5)) { continuation.resume() }
            }
        }
        #expect(!hasRun.withLock { $0 })
    }
}
