import HTTP

/// The body of a request. The handler decides when to decode it, because a foreign tenant or a
/// missing record must be reported before a fault of the body.
package struct Input<Body>: Sendable {
    let request: AdminRequest

    /// The body of a definition, which has a parser of its own.
    package func bytes() throws(Problem) -> [UInt8] {
        try requireJSON()
        return request.body
    }

    /// Unknown and duplicate members are rejected at every depth, and a null member counts as
    /// absent.
    package func decode() throws(Problem) -> Body where Body: Decodable {
        try RequestBody.decode(Body.self, from: bytes())
    }

    /// This prevents cross-site requests: a browser sends this content type to another origin only
    /// after a CORS preflight, which the server rejects.
    private func requireJSON() throws(Problem) {
        let field = request.headers["content-type"]
        if field == "application/json" { return }
        let type = field?.split(separator: ";").first.map {
            $0.filter { $0 != " " }.lowercased()
        }
        guard type == "application/json" else {
            throw Problem(
                .unsupportedMediaType, "contentTypeInvalid",
                "the body must be sent as application/json")
        }
    }

}
