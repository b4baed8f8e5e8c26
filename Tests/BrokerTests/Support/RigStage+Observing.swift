import Base
import KV
import Simulation

extension RigStage {
    /// Runs for a span of simulated time.
    func pass(_ clients: [RigClient], for span: Duration) {
        let end = rig.now + span
        while rig.now < end { pass(clients, turns: 1) }
    }

    /// The bodies of the frames of one kind that are on their way to a worker.
    func frames(_ wanted: MessageKind, to receiver: Int) -> [[UInt8]] {
        var bodies: [[UInt8]] = []
        for block in rig.rigWorkers.indices.flatMap({ rig.blocks(from: $0, to: receiver) }) {
            _ = block.withUnsafeBytes {
                SendBuffer.forEachFrame(in: $0) { kind, body in
                    if kind == wanted { bodies.append(body.array) }
                }
            }
        }
        return bodies
    }

    /// Hands frames to a worker at once, ahead of those that are on their way.
    func deliver(_ kind: MessageKind, _ bodies: [[UInt8]], from sender: Int, to receiver: Int) {
        let (buffer, worker) = (SendBuffer(), rig.rigWorkers[receiver].worker)
        for body in bodies { buffer.send(kind, to: worker.address) { $0.append(body) } }
        withExtendedLifetime(buffer) {
            worker.mail(
                buffer.block(to: worker.address).bytes.bytes,
                from: rig.rigWorkers[sender].worker.address)
        }
    }
}
