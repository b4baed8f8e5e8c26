import Base
import HTTP
import Policy

/// One request from its admission to its audit event. It checks the caller's role, holds the
/// request's slot, collects the body within its limits, and calls the handler.
///
/// ```
///   loop:  begin -> takeSlot -> append … -+-> fail
///   task:                                 +-> run
/// ```
/// Exactly one of `fail` and `run` ends a call. The listener's loop owns it until it starts the
/// task that calls `run`, and never touches it afterwards. That makes it safe to send.
final class RouteCall: @unchecked Sendable {
    /// Set by `begin` for the route that waits for the reply of a device. It needs no slot.
    private(set) var waiting: WaitingRequest?
    /// Set by `begin` if the request needs a slot.
    private(set) var slotOwner: RequestSlots.Owner?
    private let match: Router.Match
    private let head: RequestHead
    private let target: RequestTarget
    private let origin: RequestOrigin
    private let caller: Caller
    private let admission: Admission
    private let audit = AuditNote()
    private var body: [UInt8] = []
    /// Includes the bytes that were discarded.
    private var receivedByteCount = 0
    /// True while the request has a slot, which is charged with `chargedByteCount`.
    private var hasSlot = false
    private var chargedByteCount = 0
    /// Pays for a large body from its slot to the end of the call.
    private var bodyCharge: BodyCharge?

    private var state: AdminState { admission.state }

    /// True if the route needs no key. Such a route takes no slot, and ignores the body.
    private var isOpen: Bool { match.route.isOpen }

    var hasLargeBody: Bool { head.announcedByteCount > AdminLimits.largeBodyBytes }

    init(
        _ match: Router.Match, _ head: RequestHead, _ target: RequestTarget,
        from origin: RequestOrigin, by caller: Caller, admission: Admission
    ) {
        self.match = match
        self.head = head
        self.target = target
        self.origin = origin
        self.caller = caller
        self.admission = admission
    }

    /// Makes the checks that need no body.
    func begin() throws(Problem) {
        if caller.source == .store { state.keyUses.record(caller, makeClient(from: .current)) }
        if !isOpen { try caller.require(match.route) }
        if match.route.path == RequestEndpoint.path {
            waiting = state.beginWaiting(caller)
            guard waiting?.receive(head.fieldByteCount) == true else { throw .requestTableFull }
        } else if !isOpen {
            state.countRequest()
            slotOwner = RequestSlots.Owner(caller, match.route)
        }
        try checkSize(head.announcedByteCount)
    }

    /// Returns false if the request's owner may have no more requests in progress, or has no room
    /// for its large body.
    func takeSlot() -> Bool {
        guard let slotOwner else { return false }
        let charge =
            hasLargeBody ? BodyCharge(head.announcedByteCount, for: slotOwner, in: state) : nil
        hasSlot = (charge != nil || !hasLargeBody) && state.begin(slotOwner)
        if hasSlot, let charge {
            bodyCharge = charge
            body.reserveCapacity(head.announcedByteCount)
        }
        return hasSlot
    }

    func append(_ part: UnsafeRawBufferPointer) throws(Problem) {
        receivedByteCount += part.count
        try checkSize(receivedByteCount)
        guard !isOpen else { return }
        guard charge(part.count) else { throw Problem.busy }
        body += part
    }

    /// Returns false if there is no room for this much more of the body.
    private func charge(_ byteCount: Int) -> Bool {
        if let waiting { return waiting.receive(byteCount) }
        let more = receivedByteCount - AdminLimits.smallBodyBytes - chargedByteCount
        guard more > 0, bodyCharge == nil else { return true }
        guard let slotOwner, state.receive(more, for: slotOwner) else { return false }
        chargedByteCount += more
        return true
    }

    private func checkSize(_ byteCount: Int) throws(Problem) {
        let bodyBytesMax = state.bodyBytesMax
        guard byteCount > bodyBytesMax else { return }
        throw Problem(
            .contentTooLarge, "bodyTooLarge",
            "the request body exceeds \(bodyBytesMax) bytes (admin.bodyBytesMax)")
    }

    /// Ends the call without its handler. The rest of the body stays unread.
    func fail(_ problem: Problem) -> APIResponse {
        finish(problem.endingConnection.response, code: problem.code)
    }

    /// Calls the handler, whose time counts from `start`.
    func run(from start: Instant) async -> APIResponse {
        do throws(Problem) {
            let request = AdminRequest(
                target: target, parameters: match.parameterPositions.map { target.segments[$0] },
                body: exchange(&body, with: []), headers: head.fields, caller: caller,
                client: makeClient(from: start), admin: state, audit: audit, waiting: waiting,
                slotOwner: slotOwner)
            let names = SpacedNames(route: match.route, request: request, routes: admission.routes)
            return finish(try await match.route.handle(names.resolved()), code: "")
        } catch {
            return finish(error.response, code: error.code)
        }
    }

    private func makeClient(from start: Instant) -> AdminClient {
        AdminClient(
            adminGateway: admission.adminGateway, deadline: start + admission.options.requestTime,
            healthTime: admission.options.healthTime)
    }

    private func finish(_ response: APIResponse, code: String) -> APIResponse {
        if hasSlot, let slotOwner { state.end(slotOwner, byteCount: chargedByteCount) }
        waiting = nil
        bodyCharge = nil
        if match.route.isAudited { report(response.status, code: code) }
        return response
    }

    private func report(_ status: HTTPStatus, code: String) {
        var event = AuditEvent(method: match.route.method, target: head.target, status: status.code)
        event.key = caller.name
        event.keySource = caller.source.rawValue
        event.keyTenant = caller.tenant?.text ?? ""
        event.role = caller.role.rawValue
        event.peer = origin.text
        event.code = code
        event.detail = audit.detail
        // A refused request has changed nothing.
        event.isFoldable = match.route.isPublish || status.isClientError
        state.process.audit(event, audit.tenant)
    }
}
