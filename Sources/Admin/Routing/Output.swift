import APIModel
import HTTP
import JSONCoding

/// The response of a handler. Its type names the body for the OpenAPI document, and is `Never` for
/// a response without one.
package struct Output<Body>: Sendable {
    package var response: APIResponse
}

extension Output where Body: JSONWritable {
    package static func json(_ body: Body, status: HTTPStatus = .ok) -> Self {
        Self(response: .json(body, status: status))
    }

    /// A record with its revision as the ETag.
    package static func versioned(
        _ body: Body, _ revision: UInt64?, status: HTTPStatus = .ok
    )
        -> Self
    {
        var output = json(body, status: status)
        if let revision { output.response.headers.append(HTTPField("ETag", "\"\(revision)\"")) }
        return output
    }
}

extension Output where Body == Never {
    package static var nothing: Self { Self(response: APIResponse(status: .noContent)) }
    package static var accepted: Self { Self(response: APIResponse(status: .accepted)) }
}

extension Output {
    /// A body that is encoded already.
    package static func bytes(_ body: [UInt8], contentType: String = "application/json") -> Self {
        Self(response: APIResponse(status: .ok, contentType: contentType, body: body))
    }
}
