import Base
import Broker
import RangeSimulation

/// One worker of a rig, with its simulated port.
package final class RigWorker {
    package let worker: Worker
    package let port: RigPort
    /// The port to the node's state store, if the node has a disk.
    let storePort: SimulatedStateStorePort?
    /// The deadline that the worker's last turn set.
    var wakesAt = Instant.zero
    /// The number of the port's admin responses that the digest covers.
    var observedResponseCount = 0

    init(worker: Worker, port: RigPort, storePort: SimulatedStateStorePort? = nil) {
        self.worker = worker
        self.port = port
        self.storePort = storePort
    }

    var deadline: Instant { storePort?.isIdle == false ? .zero : worker.nextDeadline }
}
