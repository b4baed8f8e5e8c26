import Base
import Foundation
import HTTPTypes

/// An HTTP response: the status, a few headers and the complete body.
struct APIResponse: Sendable {
    var status: HTTPResponse.Status
    var contentType: String?
    var headers: [(name: HTTPField.Name, value: String)] = []
    var body: [UInt8] = []
    /// If true, the connection is closed after this response, without reading the rest of the
    /// client's input.
    var endsConnection = false

    static func json(
        _ value: JSONValue, status: HTTPResponse.Status = .ok
    ) -> APIResponse {
        APIResponse(status: status, contentType: "application/json", body: value.encoded)
    }

    /// Encodes `value` as JSON. Properties that are nil are omitted.
    static func json(_ value: some Encodable, status: HTTPResponse.Status = .ok) -> APIResponse {
        guard let body = try? JSONEncoder.api.encode(value) else {
            return Problem(.internalServerError, "internal", "the response could not be encoded")
                .response
        }
        return APIResponse(status: status, contentType: "application/json", body: Array(body))
    }

    static func text(_ text: String, contentType: String) -> APIResponse {
        APIResponse(status: .ok, contentType: contentType, body: Array(text.utf8))
    }

    static let nothing = APIResponse(status: .noContent, contentType: nil)
}

extension JSONEncoder {
    /// The encoder of all response bodies. Keys are sorted, so that equal values give equal bytes.
    static var api: JSONEncoder {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return encoder
    }
}

/// An API error, sent as `application/problem+json` (RFC 9457).
struct Problem: Error, Sendable {
    var status: HTTPResponse.Status
    /// A stable, machine-readable error code.
    var code: String
    /// A human-readable explanation.
    var detail: String
    var headers: [(name: HTTPField.Name, value: String)] = []
    var endsConnection = false

    init(_ status: HTTPResponse.Status, _ code: String, _ detail: String) {
        self.status = status
        self.code = code
        self.detail = detail
    }

    static func badRequest(_ code: String, _ detail: String) -> Problem {
        Problem(.badRequest, code, detail)
    }

    static let busy = Problem(
        .serviceUnavailable, "busy", "too many requests are in progress; retry later"
    ).retryAfterOneSecond

    var retryAfterOneSecond: Problem {
        var problem = self
        problem.headers.append((name: .retryAfter, value: "1"))
        return problem
    }

    var endingConnection: Problem {
        var problem = self
        problem.endsConnection = true
        return problem
    }

    var response: APIResponse {
        let body: JSONValue = [
            "type": "about:blank", "title": .text(status.reasonPhrase),
            "status": .integer(status.code), "code": .text(code), "detail": .text(detail),
        ]
        return APIResponse(
            status: status, contentType: "application/problem+json", headers: headers,
            body: body.encoded, endsConnection: endsConnection)
    }
}
