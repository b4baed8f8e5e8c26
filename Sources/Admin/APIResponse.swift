import APIModel
import Base
import FoundationEssentials
import HTTPTypes
import HummingbirdCore
import JSONCoding
import NIOCore

/// An HTTP response: the status, a few headers and the complete body.
package struct APIResponse: Sendable {
    package var status: HTTPResponse.Status
    package var contentType: String?
    package var headers: [(name: HTTPField.Name, value: String)] = []
    package var body: [UInt8] = []
    /// If true, the connection is closed after this response, without reading the rest of the
    /// client's input.
    var endsConnection = false

    package init(status: HTTPResponse.Status, contentType: String? = nil, body: [UInt8] = []) {
        self.status = status
        self.contentType = contentType
        self.body = body
    }

    /// Encodes `value` as JSON. Properties that are nil are omitted.
    package static func json(_ value: some Encodable, status: HTTPResponse.Status = .ok)
        -> APIResponse
    {
        guard let body = try? JSONEncoder.api.encode(value) else {
            return Problem(.internalServerError, "internal", "the response could not be encoded")
                .response
        }
        return APIResponse(status: status, contentType: "application/json", body: Array(body))
    }

}

extension Response {
    init(_ response: APIResponse) {
        self.init(
            status: response.status,
            body: response.body.isEmpty
                ? ResponseBody() : ResponseBody(byteBuffer: ByteBuffer(bytes: response.body)))
        headers[.contentType] = response.contentType
        headers[.contentLength] = response.status == .noContent ? nil : String(response.body.count)
        headers[.cacheControl] = "no-store"
        headers[.xContentTypeOptions] = "nosniff"
        if response.endsConnection { headers[.connection] = "close" }
        for (name, value) in response.headers { headers[name] = value }
    }
}

/// An API error, sent as `application/problem+json` (RFC 9457).
package struct Problem: Error, Sendable {
    package var status: HTTPResponse.Status
    /// A stable, machine-readable error code.
    package var code: String
    /// A human-readable explanation.
    package var detail: String
    package var headers: [(name: HTTPField.Name, value: String)] = []
    var endsConnection = false

    package init(_ status: HTTPResponse.Status, _ code: String, _ detail: String) {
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
        problem.headers.append((name: .retryAfter, value: "1"))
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
