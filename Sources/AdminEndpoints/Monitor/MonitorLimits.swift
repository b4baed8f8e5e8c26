import Base

/// What a node keeps about itself. `NodeJournal.bytesMax` is the default size of a journal.
enum MonitorLimits {
    /// An hour of samples.
    static let sampleMilliseconds: UInt64 = 10_000
    static let samplesMax = 360
    /// An hour of samples for about 300 active tenants. More tenants have a shorter history.
    static let tenantSampleBytes = 8 << 20
    /// How long the loops may take to respond for a sample.
    static let sampleTime = Duration.seconds(5)
    /// The most alerts with one name on a node. Further ones are counted in one more alert.
    static let alertsPerName = 50
    /// Of warnings and errors, and as many of the other lines.
    static let logLinesMax = 1_000
    static let logLineBytes = 2_048
    /// The longest value of an option that is shown.
    static let optionBytes = 16 << 10
}
