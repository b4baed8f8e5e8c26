import Base
import PerfReport

/// Sends the observer one sample per second.
struct SecondSampler {
    private let run: LoadRun
    private(set) var broker: ProcessProbe
    /// See `Scenario.pidFile`.
    var pidFile: String?
    private(set) var peakMemory: Int?
    private let observer: any RunObserver
    /// The origin of the samples' time axis.
    private let zero: Instant
    private let writtenBefore: Int
    private var last: LoadCounters
    private var lastTime: Instant
    private var cpu: CPUSpan
    private var own: CPUSpan

    init(_ run: LoadRun, _ broker: ProcessProbe, _ observer: any RunObserver, zero: Instant) {
        self.run = run
        self.broker = broker
        self.observer = observer
        self.zero = zero
        writtenBefore = broker.diskBytes ?? 0
        last = run.counters
        lastTime = run.now
        cpu = CPUSpan(of: broker)
        own = CPUSpan(of: .own)
    }

    /// When the next sample is due.
    var next: Instant { lastTime + .seconds(1) }

    mutating func sampleIfDue() { if run.now >= next { sample() } }

    mutating func sample() {
        let counters = run.counters
        let now = run.now
        let span = max(Double((now - lastTime).nanoseconds) / 1e9, 1e-9)
        var sample = RunSample()
        sample.atSeconds = Double((now - zero).nanoseconds) / 1e9
        sample.sent = Int(counters.sent - last.sent)
        sample.received = Int(counters.received - last.received)
        sample.receivedPerSecond = Double(sample.received) / span
        sample.generatorCPUCores = own.elapsed().seconds / span
        if broker.isWhole {
            sample.brokerCPUCores = cpu.elapsed().seconds / span
            sample.brokerMemoryBytes = broker.memoryBytes
            peakMemory = sample.brokerMemoryBytes.map { max($0, peakMemory ?? 0) } ?? peakMemory
            sample.brokerWrittenBytes = broker.diskBytes.map { $0 - writtenBefore }
        }
        let taken = run.takeSample()
        if taken.latency.count > 0 { sample.latency = taken.latency.summary }
        if taken.acknowledgement.count > 0 {
            sample.acknowledgement = taken.acknowledgement.summary
        }
        sample.connections = Int(counters.ready)
        observer.sample(sample)
        (last, lastTime) = (counters, now)
        if let text = pidFile.flatMap(ProcFile.text) {
            broker = ProcessProbe(
                text.split { !$0.isNumber }.compactMap { Int32($0) }.filter {
                    ProcessProbe([$0]).isReadable
                })
        }
        cpu = CPUSpan(of: broker)
        own = CPUSpan(of: .own)
    }
}
