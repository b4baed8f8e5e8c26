import HTTP
import Queues

extension Problem {
    package init(_ error: QueueError) {
        let status: HTTPStatus =
            switch error.kind {
            case .unavailable: .serviceUnavailable
            case .unknown: .gatewayTimeout
            case .notFound: .notFound
            case .queryInvalid: .badRequest
            case .definitionInvalid: .unprocessableContent
            case .conditionFailed: .preconditionFailed
            case .notEmpty, .wouldDiscard, .conflict: .conflict
            case .quotaExceeded: .tooManyRequests
            }
        self.init(status, error.kind.rawValue, error.description)
    }
}
