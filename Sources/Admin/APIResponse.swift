import APIModel
import Base
import HTTP
import JSONCoding

/// An HTTP response: the status, a few headers and the complete body.
package struct APIResponse: Sendable {
    package var status: HTTPStatus
    package var contentType: String?
    /// Besides the fields that every response has.
    package var headers: [HTTPField] = []
    package var body: [UInt8] = []
    /// If true, the connection is closed after this response, without reading the rest of the
    /// client's input.
    var endsConnection = false
    /// Pays for a large body until it is written.
    var charge: BodyCharge?

    package init(status: HTTPStatus, contentType: String? = nil, body: [UInt8] = []) {
        self.status = status
        self.contentType = contentType
        self.body = body
    }

    /// Encodes `value` as JSON. Properties that are nil are omitted.
    package static func json(_ value: some JSONWritable, status: HTTPStatus = .ok)
        -> APIResponse
    {
        APIResponse(status: status, contentType: "application/json", body: value.jsonBytes)
    }
}

/// An API error, sent as `application/problem+json` (RFC 9457).
package struct Problem: Error, Sendable {
    package var status: HTTPStatus
    /// A stable, machine-readable error code.
    package var code: String
    /// A human-readable explanation.
    package var detail: String
    package var headers: [HTTPField] = []
    var endsConnection = false

    package init(_ status: HTTPStatus, _ code: String, _ detail: String) {
        self.status = status
        self.code = code
        self.detail = detail
    }

    package static func badRequest(_ code: String, _ detail: String) -> Problem {
        Problem(.badRequest, code, detail)
    }

    package static let busy = Problem(
        .serviceUnavailable, "busy", "too many requests are in progress; retry later"
    ).retryAfterOneSecond

    package var retryAfterOneSecond: Problem {
        var problem = self
        problem.headers.append(HTTPField("Retry-After", "1"))
        return problem
    }

    var endingConnection: Problem {
        var problem = self
        problem.endsConnection = true
        return problem
    }

    package var response: APIResponse {
        var response = APIResponse.json(
            ProblemBody(
                title: status.reasonPhrase, status: status.code, code: code, detail: detail),
            status: status)
        response.contentType = "application/problem+json"
        response.headers = headers
        response.endsConnection = endsConnection
        return response
    }

}
