import Base

/// The number of a message in a `MessageStream`:
/// ```
///   1 (1 bit) | attempt (23 bits) | position, from 0 (40 bits)
/// ```
extension MachineMessage.Serial {
    private static var positionBits: Int { 40 }

    static func firstNumber(ofStream attempt: UInt32) -> UInt64 {
        1 << 63 | UInt64(attempt) << positionBits
    }

    var isStreamed: Bool { number >> 63 != 0 }

    func isInStream(of other: Self) -> Bool {
        epoch == other.epoch && (number ^ other.number) >> Self.positionBits == 0
    }

    /// Advances to `next` if that starts a stream or continues this one. Returns whether it did.
    mutating func advance(to next: Self) -> Bool {
        let isFirst = next.number.trailingZeroBitCount >= Self.positionBits
        guard isFirst || next.epoch == epoch && next.number == number &+ 1 else { return false }
        self = next
        return true
    }
}

/// The host's side of a `MessageStream`. `bytes` are the whole message, with its header.
extension MachineMessage {
    func isMarker(in bytes: RawSpan) -> Bool { serial.isStreamed && key.end == bytes.byteCount }

    /// Whether a replica that leads and knows its sessions takes this message.
    func isAccepted(by replica: RangeReplica, from author: WorkerAddress) -> Bool {
        guard boundaryVersion == replica.descriptor.boundaryVersion else { return false }
        if replica.newest.count > RangeLimits.authorsMax { replica.newest = [:] }
        return replica.newest[author, default: .none].advance(to: serial)
    }

    /// ```
    ///   streamResponse:  accepted u8 | has leader u8 | leader | the message
    /// ```
    static func respond(
        to author: WorkerAddress, _ bytes: RawSpan, isAccepted: Bool, leader: WorkerAddress?,
        _ sendBuffer: SendBuffer
    ) {
        sendBuffer.send(.streamResponse, to: author) { writer in
            writer.append(UInt8(isAccepted ? 1 : 0))
            writer.append(hint: leader)
            writer.append(bytes)
        }
    }
}
