import Base
import EventLoops
import HTTP

/// One connection of the HTTP listener, which serves one request at a time. Confined to the
/// listener's loop.
///
/// ```
///   phase     ends with                        timeout (AdminOptions)
///   idle      the first byte of a request      idleTime
///   head      the end of the head              headTime; a connection begins here
///   refusing  the first byte of the body       `AdminLimits.refusalDelay`
///   queued    a slot, if there was none        requestTime; see `SlotQueue`
///   body      the end of the body              silenceTime without input
///   handling  the handler's response           requestTime, which the handler itself keeps
///   writing   the kernel has taken all output  silenceTime without progress
/// ```
/// Invariant: input is decoded only up to the end of the current request. Further bytes pause
/// reading until the response is written, so a client that does not read holds one response.
/// Reading goes on until then, because a paused connection would not notice that its caller left.
final class ClientConnection {
    /// What the connections of a listener share.
    final class Context {
        let connections: OpenConnections
        let slotQueue: SlotQueue
        let tasks: HandlerTasks
        fileprivate let loop: EventLoop
        fileprivate let admission: Admission
        fileprivate let writer: ResponseWriter

        init(_ loop: EventLoop, _ admission: Admission) {
            self.loop = loop
            self.admission = admission
            connections = OpenConnections(admission.options, state: admission.state)
            slotQueue = SlotQueue(silenceTime: admission.options.slotSilenceTime)
            tasks = HandlerTasks(reportingTo: loop.handle)
            writer = ResponseWriter(loop)
        }
    }

    private enum Phase {
        case idle
        case head
        /// Only after `100 Continue`.
        case refusing(APIResponse)
        case queued(RouteCall)
        case body(RouteCall)
        case handling
        case writing
        case closed
    }

    private static let decoderLimits = RequestDecoder.Limits(
        headBytesMax: AdminLimits.headBytesMax, fieldsMax: AdminLimits.headerFieldsMax)
    private static let bodyIncomplete = Problem.badRequest(
        "bodyIncomplete", "the request body was not received completely")

    private let id: ConnectionID
    private let origin: ConnectionOrigin
    private let context: Context
    private var phase = Phase.head
    private var decoder = RequestDecoder(decoderLimits)
    /// The form of the current request's response.
    private var form = ResponseWriter.Form()
    /// The timeout of the phase. There is none yet while a request arrives in one read.
    private var timer = TimerID.none
    private var progress: TransferProgress
    /// All input that the decoder has consumed.
    private var consumedByteCount = 0
    /// Its value when the last response ended.
    private var earlierByteCount = 0
    private var isInputEnded = false
    /// Whether the request was refused at its head, and its body may still be arriving.
    private var skipsBody = false
    /// That of the response that is being written.
    private var responseCharge: BodyCharge?

    private var loop: EventLoop { context.loop }
    private var options: AdminOptions { context.admission.options }

    init(_ id: ConnectionID, peer: PeerAddress, _ context: Context) {
        self.id = id
        self.context = context
        origin = ConnectionOrigin(
            address: peer.ip, hasProxyHeader: context.admission.options.proxyProtocol)
        progress = TransferProgress(now: context.loop.now)
        loop.setInputLimit(id, AdminLimits.headBytesMax)
        setTimer(at: loop.acceptTime + options.headTime)
    }

    // MARK: Requests

    /// Returns the number of bytes consumed.
    func receive(_ bytes: UnsafeRawBufferPointer) -> Int {
        // The client may have read the last response before the loop has reported that.
        reviewOutput()
        var offset = 0
        while true {
            switch phase {
            case .idle, .head, .body:
                guard decodeNext(bytes, &offset) else { return offset }
            case .refusing(let response):
                guard offset < bytes.count else { return offset }
                respond(response)
            case .queued: return offset
            case .handling, .writing:
                guard form.keepsConnection else { return bytes.count }
                if offset < bytes.count { loop.pauseReading(id) }
                return offset
            case .closed: return bytes.count
            }
        }
    }

    /// Returns false if the request needs more input.
    private func decodeNext(_ bytes: UnsafeRawBufferPointer, _ offset: inout Int) -> Bool {
        let start = offset
        let event: RequestDecoder.Event?
        do {
            event = try decoder.next(in: RawSpan(_unsafeBytes: bytes), at: &offset)
        } catch {
            refuse(Problem(error))
            return true
        }
        consumedByteCount += offset - start
        do throws(Problem) {
            switch event {
            case .head(let head): begin(head, inputCount: bytes.count)
            case .body(let part): try call?.append(UnsafeRawBufferPointer(rebasing: bytes[part]))
            case .end: startHandler()
            case nil: awaitInput(buffered: bytes.count - offset)
            }
        } catch {
            refuse(error)
            return true
        }
        return event != nil
    }

    /// The request that has a head, and has not reached its handler.
    private var call: RouteCall? {
        switch phase {
        case .queued(let call), .body(let call): call
        case .idle, .head, .refusing, .handling, .writing, .closed: nil
        }
    }

    private func begin(_ head: RequestHead, inputCount: Int) {
        form = ResponseWriter.Form(head)
        context.connections.unpark(id, now: loop.now)
        // Also before a refusal: the HttpClient of Java 17 would wait forever. The refusal then
        // waits for the body, because HttpURLConnection discards what arrives together with this.
        let asksForBody =
            head.expectsContinue && head.announcedByteCount <= context.admission.state.bodyBytesMax
        if asksForBody { context.writer.writeContinue(to: id) }
        guard let response = admit(head, inputCount: inputCount) else { return }
        decoder = RequestDecoder(Self.decoderLimits)
        guard head.hasBody else { return respond(response) }
        skipsBody = true
        form.keepsConnection = false
        asksForBody ? enter(.refusing(response), for: AdminLimits.refusalDelay) : respond(response)
    }

    /// Returns the response if the request does not reach a handler.
    private func admit(_ head: RequestHead, inputCount: Int) -> APIResponse? {
        switch context.admission.decide(head, from: origin) {
        case .respond(let response): return response
        case .call(let call):
            enter(.body(call))
            do throws(Problem) {
                try call.begin()
                let headByteCount = head.target.utf8.count + head.fieldByteCount
                try claimRoom(for: call, holding: inputCount + headByteCount, hasBody: head.hasBody)
                return nil
            } catch {
                return call.fail(error)
            }
        }
    }

    private func claimRoom(for call: RouteCall, holding byteCount: Int, hasBody: Bool)
        throws(Problem)
    {
        if let waiting = call.waiting { return context.connections.park(id, for: waiting) }
        guard let owner = call.slotOwner else {
            // Anybody may send a body to a route that needs no key, and could take forever.
            if hasBody { context.connections.endLoan(id) }
            return context.connections.markIdle(id, now: loop.now)
        }
        context.connections.markBusy(id)
        let line = SlotQueue.Key(owner: owner, hasLargeBody: call.hasLargeBody)
        if !context.slotQueue.has(line), call.takeSlot() { return }
        if byteCount > AdminLimits.connectionBytes {
            guard context.connections.lend(to: id, holding: byteCount) else { throw .busy }
        }
        context.slotQueue.add(id, to: line, now: loop.now)
        enter(.queued(call), for: options.requestTime)
        loop.pauseReading(id)
    }

    var isQueued: Bool { if case .queued = phase { true } else { false } }

    /// Continues a queued request. Returns false if there is still no slot for it.
    func leaveQueue() -> Bool {
        guard let call, call.takeSlot() else { return false }
        enter(.body(call))
        // A request without a body ends here, and the loop would have no input to deliver.
        _ = receive(UnsafeRawBufferPointer(start: nil, count: 0))
        loop.resumeReading(id)
        return true
    }

    private func awaitInput(buffered: Int) {
        if case .body = phase {
            if timer == .none { beginTransfer() }
            return
        }
        if case .idle = phase, decoder.isInsideRequest || buffered > 0 {
            enter(.head, for: options.headTime)
            context.connections.markIdle(id, now: loop.now)
        }
        if consumedByteCount - earlierByteCount + buffered > AdminLimits.connectionBytes {
            context.connections.endLoan(id)
        }
    }

    private func startHandler() {
        guard let call else { return }
        let replySeconds =
            call.waiting == nil ? 0 : context.admission.state.requests.limits.timeoutSecondsMax
        enter(
            .handling, for: options.requestTime + .seconds(replySeconds) + AdminLimits.overrunTime)
        context.connections.markBusy(id)
        context.tasks.start(call, for: id, at: loop.now)
    }

    /// Responds before the request has been read to its end, and serves no further one.
    func refuse(_ problem: Problem) {
        if let call { return respond(call.fail(problem)) }
        form = ResponseWriter.Form()
        context.connections.unpark(id, now: loop.now)
        respond(problem.response)
    }

    func endInput() {
        switch phase {
        case .idle, .head: close(afterFlush: true)
        case .refusing(let response): respond(response)
        case .queued, .body: refuse(Self.bodyIncomplete)
        case .handling, .writing:
            isInputEnded = true
            context.connections.endInput(id)
        case .closed: break
        }
    }

    // MARK: Responses

    func respond(_ response: APIResponse) {
        if case .closed = phase { return }
        let heldBytes = response.body.count + loop.bufferedInputCount(id)
        // `Connection: close` loses no request, unlike the eviction of a connection.
        if !context.connections.lend(to: id, holding: heldBytes) || response.endsConnection {
            form.keepsConnection = false
        }
        context.writer.write(response, form, to: id)
        responseCharge = response.charge
        context.connections.waitingRequest(of: id)?.respond(isWritten: false)
        context.connections.markIdle(id, now: loop.now)
        enter(.writing)
        beginTransfer()
        // A client that is still sending may not read until it has finished.
        if !form.keepsConnection { loop.resumeReading(id) }
    }

    /// Ends the response if the kernel has taken all of it.
    func reviewOutput() {
        guard case .writing = phase, loop.outputCount(id) == 0 else { return }
        responseCharge = nil
        let waiting = context.connections.waitingRequest(of: id)
        waiting?.respond(isWritten: true)
        _ = context.connections.lend(to: id, holding: 0)
        earlierByteCount = consumedByteCount
        guard form.keepsConnection, !isInputEnded else {
            // Only a client that is still sending could lose the response to a reset.
            if !skipsBody, !decoder.isInsideRequest {
                context.connections.countSilence(options.evictionSilence, of: id, now: loop.now)
            }
            return close(afterFlush: true)
        }
        enter(.idle, for: waiting == nil ? options.idleTime : AdminLimits.parkedIdleTime)
        loop.resumeReading(id)
    }

    // MARK: Timeouts

    private func enter(_ next: Phase, for time: Duration? = nil) {
        phase = next
        setTimer(at: time.map { loop.now + $0 })
    }

    private func setTimer(at deadline: Instant?) {
        loop.cancel(timer)
        timer = deadline.map { loop.schedule(at: $0, token: id.rawValue) } ?? .none
    }

    private func beginTransfer() {
        progress = TransferProgress(now: loop.now)
        scheduleSample()
    }

    private func scheduleSample() {
        let interval = options.silenceTime.nanoseconds / Int64(TransferProgress.samplesPerTimeout)
        setTimer(at: loop.now + .nanoseconds(interval))
    }

    func timerFired() {
        switch phase {
        case .idle where context.connections.waitingRequest(of: id) != nil:
            context.connections.unpark(id, now: loop.now)
            setTimer(at: loop.now + (options.idleTime - AdminLimits.parkedIdleTime))
        case .idle, .head, .handling: close(afterFlush: false)
        case .refusing(let response): respond(response)
        case .queued: refuse(.busy)
        case .body: continueTransfer(sample: consumedByteCount + loop.bufferedInputCount(id))
        case .writing:
            continueTransfer(sample: loop.outputCount(id) + loop.kernelOutputCount(id))
            if progress.movedAt == loop.now { context.connections.markIdle(id, now: loop.now) }
        case .closed: break
        }
    }

    private func continueTransfer(sample: Int) {
        progress.record(sample, now: loop.now)
        loop.now < progress.movedAt + options.silenceTime
            ? scheduleSample() : close(afterFlush: false)
    }

    // MARK: Closing

    /// Closes the connection, unless it owes a response. It then closes after that.
    func closeAfterResponse() {
        switch phase {
        case .idle, .head, .refusing, .queued, .body: close(afterFlush: false)
        case .handling, .writing: form.keepsConnection = false
        case .closed: break
        }
    }

    private func close(afterFlush: Bool) {
        release()
        loop.close(id, afterFlush: afterFlush)
    }

    /// Ends the timer, and the request whose body is incomplete. A handler runs to its end.
    func release() {
        _ = call?.fail(Self.bodyIncomplete)
        responseCharge = nil
        enter(.closed)
    }
}
