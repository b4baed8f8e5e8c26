import KV
import Simulation

extension Rig {
    /// Delivers mail to a worker in an extra turn outside the rig's schedule. Returns the mail that
    /// the worker writes back to the sender.
    func reply(of worker: Int, to mail: [UInt8], from sender: Int) -> [UInt8] {
        let (receiver, author) = (rigWorkers[worker].worker, rigWorkers[sender].worker.address)
        receiver.beginTurn(now: now, wallTime: wallTime)
        mail.withUnsafeBytes { receiver.mail($0, from: author) }
        _ = receiver.endTurn()
        let block = receiver.sendBuffer.block(to: author)
        defer { block.bytes.removeAll() }
        return block.bytes.array
    }

    /// Returns the number of frames of `kind` in a block, or -1 if the block is malformed.
    static func count(_ kind: MessageKind, in block: [UInt8]) -> Int {
        var count = 0
        let isWhole = block.withUnsafeBytes { bytes in
            SendBuffer.forEachFrame(in: bytes) { found, _ in count += found == kind ? 1 : 0 }
        }
        return isWhole ? count : -1
    }
}
