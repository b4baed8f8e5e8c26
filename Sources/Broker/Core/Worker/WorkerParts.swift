import Base
import KV

/// The components of a worker that are constructed separately, so that tests and the simulator can
/// prepare them.
package struct WorkerParts {
    package var now: Instant
    package var wallTime: WallTime
    package var sendBuffer: SendBuffer
    package var client: RangeClient
    package var host: RangeHost
    package var usage: UsageLedger

    package init(
        now: Instant, wallTime: WallTime, sendBuffer: SendBuffer, client: RangeClient,
        host: RangeHost,
        usage: UsageLedger
    ) {
        self.now = now
        self.wallTime = wallTime
        self.sendBuffer = sendBuffer
        self.client = client
        self.host = host
        self.usage = usage
    }
}
