import Base
import Broker
import EventLoops
import Policy
import WebSocket

/// Handles WebSocket connections: the upgrade, and then extracting packets from frames and framing
/// the output.
extension WorkerShell {
    func stage(of slot: Int32) -> Int32 {
        // A connection that the worker is still accepting has no slot yet.
        stageOfSlot.indices.contains(Int(slot)) ? stageOfSlot[Int(slot)] : -1
    }

    @inline(__always)
    func stageOf(_ connection: ConnectionKey) -> Int32 {
        stages.count == 0 ? -1 : stage(of: loop.slot(of: id(connection)))
    }

    func addStage(_ slot: Int32, _ upgrade: UpgradeOptions, listener: Int) {
        while stageOfSlot.count <= Int(slot) { stageOfSlot.append(-1) }
        var stage = WebSocketStage(options: upgrade)
        stage.listener = listener
        stageOfSlot[Int(slot)] = stages.insert(stage)
    }

    func receiveFrames(
        _ connection: ConnectionID, _ slot: Int32,
        _ stage: UnsafeMutablePointer<WebSocketStage>, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        webSocketOutput.control.removeAll()
        guard stage.pointee.isUpgraded else {
            return upgrade(connection, slot, stage, bytes)
        }
        defer { if !webSocketOutput.control.isEmpty { appendControl(connection, slot) } }
        if let code = stage.pointee.pendingClose {
            return closeFrames(connection, slot, stage, code, bytes)
        }
        while true {
            switch stage.pointee.decoder.decode(bytes, FrameLimits()) {
            case .exhausted:
                return handOver(slot, stage, bytes)
            case .ping(let payload):
                // Send no more pongs to a client that does not read its output.
                if loop.outputCount(connection) <= WorkerLimits.outputHeldMax {
                    let range = Int(payload.offset)..<payload.end
                    FrameEncoder.appendPong(
                        UnsafeRawBufferPointer(rebasing: bytes[range]), to: &webSocketOutput.control
                    )
                }
                if stage.pointee.countControl(now: loop.now) { continue }
                stage.pointee.end = .refused(EventCause("too many WebSocket pings per second"))
                FrameEncoder.appendClose(.policyViolation, to: &webSocketOutput.control)
                return endFrames(connection, stage, bytes)
            case .close(let code): return closeFrames(connection, slot, stage, code, bytes)
            case .fault(let code):
                _ = handOver(slot, stage, bytes)
                stage.pointee.end = .refused(
                    EventCause(
                        "malformed, oversize or non-binary WebSocket frame (close code "
                            + "\(code.rawValue))"))
                FrameEncoder.appendClose(code, to: &webSocketOutput.control)
                return endFrames(connection, stage, bytes)
            }
        }
    }

    /// Responds to the client's close frame, once the worker has handled the packets before it.
    private func closeFrames(
        _ connection: ConnectionID, _ slot: Int32,
        _ stage: UnsafeMutablePointer<WebSocketStage>, _ code: CloseCode,
        _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let consumed = handOver(slot, stage, bytes)
        if stage.pointee.decoder.plainCount > 0, worker.isHeld(slot) {
            stage.pointee.pendingClose = code
            return consumed
        }
        stage.pointee.end = .peerClosed
        FrameEncoder.appendClose(code, to: &webSocketOutput.control)
        return endFrames(connection, stage, bytes)
    }

    /// Passes the decoded payload bytes to the worker and discards those that it consumed.
    private func handOver(
        _ slot: Int32, _ stage: UnsafeMutablePointer<WebSocketStage>,
        _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let plain = stage.pointee.decoder.plainCount
        let consumed =
            plain == 0
            ? 0
            : worker.receive(slot, UnsafeMutableRawBufferPointer(rebasing: bytes[..<plain]))
        stage.pointee.resetControl(consumed)
        return stage.pointee.decoder.settle(bytes, consumed: consumed)
    }

    private func endFrames(
        _ connection: ConnectionID, _ stage: UnsafeMutablePointer<WebSocketStage>,
        _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        stage.pointee.isOpen = false
        appendControl(connection, loop.slot(of: connection))
        webSocketOutput.control.removeAll()
        loop.close(connection, afterFlush: true)
        return bytes.count
    }

    /// Appends the pending control frames after the output that the worker has written.
    private func appendControl(_ connection: ConnectionID, _ slot: Int32) {
        if slot >= 0 { worker.commitPendingOutput(slot) }
        loop.append(connection, webSocketOutput.control.bytes)
    }

    func upgrade(
        _ connection: ConnectionID, _ slot: Int32,
        _ stage: UnsafeMutablePointer<WebSocketStage>, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        switch stage.pointee.upgrade.decode(span, stage.pointee.options) {
        case .needMore: return 0
        case .complete(let request):
            if let refusal = identify(connection, slot, stage, request) {
                stage.pointee.end = .refused(refusal)
                loop.close(connection, afterFlush: false)
                return bytes.count
            }
            UpgradeEncoder.appendAccept(request, to: &webSocketOutput.control)
            stage.pointee.isUpgraded = true
            stage.pointee.isOpen = true
            appendControl(connection, slot)
            // Some clients send their CONNECT without waiting for the response.
            let frames = UnsafeMutableRawBufferPointer(rebasing: bytes[request.consumed...])
            return request.consumed
                + (frames.isEmpty ? 0 : receiveFrames(connection, slot, stage, frames))
        case .refused(let refusal):
            stage.pointee.end = .refused(Self.cause(of: refusal, stage))
            UpgradeEncoder.appendRefusal(refusal, to: &webSocketOutput.control)
            appendControl(connection, slot)
            webSocketOutput.control.removeAll()
            loop.close(connection, afterFlush: true)
            return bytes.count
        }
    }

    /// Tells the worker which client is behind an upgrade. Returns the reason for rejecting that
    /// client's address, or nil.
    private func identify(
        _ connection: ConnectionID, _ slot: Int32, _ stage: UnsafeMutablePointer<WebSocketStage>,
        _ request: UpgradeRequest
    ) -> EventCause? {
        guard let socketPeer = worker.peer(of: slot) else { return nil }
        let traits = listeners[stage.pointee.listener]
        let peer = stage.pointee.options.client(of: request, from: socketPeer)
        var refusal: EventCause?
        if traits.upgrade?.trusts(socketPeer.address) == true {
            refusal = admission.identify(connection, traits, as: peer.address, now: loop.now)
        }
        worker.upgraded(slot, from: peer, isTooFast: admission.isTooFast(connection))
        return refusal
    }

    private static func cause(
        of refusal: UpgradeRefusal, _ stage: UnsafeMutablePointer<WebSocketStage>
    ) -> EventCause {
        let text = "WebSocket upgrade refused with \(refusal.status): \(refusal.reason)"
        let value = stage.pointee.upgrade.refusedValue
        let options = stage.pointee.options
        func list(_ values: [[UInt8]]) -> String {
            values.map { String(decoding: $0, as: UTF8.self) }.joined(separator: ",")
        }
        switch refusal {
        case .pathNotFound:
            return EventCause("\(text): \(value)", "listeners.NAME.path=\(list(options.paths))")
        case .originNotAllowed:
            return EventCause(
                "\(text): \(value)", "listeners.NAME.origins=\(list(options.origins))")
        case .headerTooLarge:
            return EventCause(text, "listeners.NAME.headerBytes=\(options.headerBytesMax)")
        case .badRequest, .methodNotAllowed, .upgradeRequired, .versionNotSupported:
            return EventCause(text)
        }
    }
}
