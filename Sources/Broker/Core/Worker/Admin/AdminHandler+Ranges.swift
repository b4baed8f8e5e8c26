import Base
import Inbox
import KV
import NodeAPI

/// Sends the queries and commands of admin requests to ranges.
///
/// `next` gets the range's result. If there is none, `respond` gets the reason instead.
extension AdminHandler {
    func query<Value>(
        _ query: [UInt8], to store: StoreKind = .inbox, at key: [UInt8],
        _ respond: @escaping Responder<Value>, then next: @escaping (RawSpan) -> Void
    ) {
        let isSent = services.sendQuery(store, key, query, then: Self.handler(respond, next))
        if !isSent { respond(.failure(.busy)) }
    }

    func propose<Value>(
        _ command: [UInt8], to store: StoreKind = .inbox, at key: [UInt8],
        _ respond: @escaping Responder<Value>, then next: @escaping (RawSpan) -> Void
    ) {
        let handle = Self.handler(respond, next)
        let isProposed = services.propose(store, key, { $0.append(command) }, then: handle)
        if !isProposed { respond(.failure(.busy)) }
    }

    /// Responds with the inbox's result, which only the sender of the request decodes.
    func relay(query bytes: [UInt8], at key: [UInt8], _ ticket: UInt64) {
        let respond = responder(ticket, AdminResponse.bytes)
        query(bytes, at: key, respond) { respond(.success($0.array)) }
    }

    func relay(command: [UInt8], at key: [UInt8], _ ticket: UInt64) {
        let respond = responder(ticket, AdminResponse.bytes)
        propose(command, at: key, respond) { respond(.success($0.array)) }
    }

    private static func handler<Value>(
        _ respond: @escaping Responder<Value>, _ next: @escaping (RawSpan) -> Void
    ) -> ResponseHandler {
        { completion, result in
            guard completion.status == .done else {
                return respond(.failure(AdminFailure(completion.status)))
            }
            next(result)
        }
    }
}

extension AdminFailure {
    /// Why a request to a range has no result.
    init(_ status: CompletionStatus) { self = status == .unavailable ? .unavailable : .unknown }
}
