import HTTP

/// A failure in the form of BifroMQ's API: a status, and a body that is plain text or empty.
package struct BifroMQError: Error, Sendable {
    /// The maximum number of characters of `detail` in a response.
    private static let detailLengthMax = 512

    package var status: HTTPStatus
    package var body: String
    /// The explanation for people. It is sent in the header `Apus-Detail`, because scripts compare
    /// the body.
    package var detail: String

    package init(_ status: HTTPStatus, _ body: String = "", detail: String = "") {
        self.status = status
        self.body = body
        self.detail = detail
    }

    /// Converts a failure for which BifroMQ has no word. BifroMQ reports all failures of the server
    /// as 500.
    package init(_ problem: Problem) {
        let isServerError = problem.status.isServerError
        self.init(isServerError ? .internalServerError : problem.status, problem.detail)
    }

    package static let backPressure = BifroMQError(.badRequest, "BACK_PRESSURE_REJECTED")
    package static let exceedsLimit = BifroMQError(.badRequest, "EXCEED_LIMIT")

    package func explained(_ detail: String) -> BifroMQError {
        BifroMQError(status, body, detail: detail)
    }

    /// The form of BifroMQ 2.0, in which only errors of the server have a body.
    package var withoutWord: BifroMQError {
        guard !status.isServerError else { return self }
        return BifroMQError(status, detail: detail.isEmpty ? body : detail)
    }

    package var response: APIResponse {
        var response = APIResponse.word(body, status: status)
        let printable = detail.unicodeScalars.prefix(Self.detailLengthMax).map {
            (" "..."~").contains($0) ? Character($0) : "?"
        }
        if !printable.isEmpty { response.addHeader("Apus-Detail", String(printable)) }
        return response
    }
}

extension APIResponse {
    /// A response of BifroMQ's API with a result word such as `OK`, or without a body.
    package static func word(_ text: String = "", status: HTTPStatus = .ok) -> APIResponse {
        APIResponse(
            status: status, contentType: text.isEmpty ? nil : "text/plain; charset=UTF-8",
            body: Array(text.utf8))
    }

    package mutating func addHeader(_ name: String, _ value: String) {
        headers.append(HTTPField(name, value))
    }
}
