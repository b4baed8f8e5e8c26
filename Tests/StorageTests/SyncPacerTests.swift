import Base
import KV
import Testing

/// Clients that write through a pacer to a disk, in simulated steps of 10 microseconds.
private struct PacedDisk {
    var writeSteps = 20
    var messageBytes = 300
    var isDurable = true
    private(set) var writes = 0
    private(set) var acknowledged = 0
    /// The longest time from sending to acknowledgement, in steps.
    private(set) var latencyMax = 0
    private var pacer = SyncPacer()

    /// Runs for two seconds. `sends` gets the step and the number of messages that it acknowledged,
    /// and returns the number of messages that arrive in it.
    mutating func run(sends: (_ step: Int, _ acknowledged: Int) -> Int) {
        var (waiting, queued, writing) = ([Int](), [Int](), [Int]())
        var writeEnd = 0
        for step in 0..<200_000 {
            let now = Instant.zero + .microseconds(10 * step)
            var done = 0
            if step == writeEnd, let oldest = writing.first {
                done = writing.count
                acknowledged += done
                latencyMax = max(latencyMax, step - oldest)
                pacer.noteCompleted(batches: done, hasWaiting: !waiting.isEmpty)
                writing = []
            }
            for _ in 0..<sends(step, done) { waiting.append(step) }
            if !waiting.isEmpty, pacer.maySubmit(at: now) {
                pacer.noteSubmitted(
                    batches: waiting.count, bytes: waiting.count * messageBytes,
                    isDurable: isDurable, at: now)
                queued += waiting
                waiting = []
            }
            if writing.isEmpty, !queued.isEmpty {
                (writing, queued, writeEnd) = (queued, [], step + writeSteps)
                writes += 1
            }
        }
    }

    /// Independent clients that together send one message every `steps`.
    mutating func run(every steps: Int) { run { step, _ in step % steps == 0 ? 1 : 0 } }
}

@Suite("The pacing of log writes")
struct SyncPacerTests {
    @Test("frequent independent messages share one write per interval")
    func independentClients() {
        var disk = PacedDisk()
        disk.run(every: 12)
        #expect(disk.acknowledged > 16_600 && disk.writes < 2_030)
        #expect(disk.latencyMax <= 100 + disk.writeSteps)
    }

    @Test("messages that do not overlap are written at once")
    func lowRate() {
        var disk = PacedDisk()
        disk.run(every: 30)
        #expect(disk.latencyMax == disk.writeSteps)
    }

    @Test("clients that wait for each acknowledgement keep their throughput")
    func waitingClients() {
        // Two clients alternate, so without pauses the disk writes one message after the other.
        var arrivals = [0: 1, 10: 1]
        var disk = PacedDisk()
        disk.run { step, acknowledged in
            if acknowledged > 0 { arrivals[step + 10] = acknowledged }
            return arrivals.removeValue(forKey: step) ?? 0
        }
        #expect(disk.acknowledged > 7_000 * 95 / 100)
    }

    @Test("no pause follows a large write, or one without a sync", arguments: [true, false])
    func noPause(isLarge: Bool) {
        var disk = PacedDisk()
        if isLarge {
            disk.messageBytes = LogLimits.smallGroupBytesMax + 1
        } else {
            disk.isDurable = false
        }
        disk.run(every: 12)
        #expect(disk.latencyMax <= 2 * disk.writeSteps)
    }

    @Test("a disk that is slower than the interval gets no extra delay", arguments: [300, 2_000])
    func slowDisk(messageBytes: Int) {
        var disk = PacedDisk()
        disk.messageBytes = messageBytes
        disk.writeSteps = 250
        disk.run(every: 12)
        #expect(disk.writes == 800 && disk.latencyMax <= 2 * disk.writeSteps)
    }
}
