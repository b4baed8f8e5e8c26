import Policy

/// The `http` of a sink.
package struct HTTPDestination: Sendable {
    /// How messages become a request's body.
    enum Format: String {
        /// A JSON array, a line for each message, and a request for each message.
        case json, lines, single
    }

    /// The headers that frame, route or sign a request.
    private static let reservedHeaders: Set = [
        "connection", "content-length", "transfer-encoding", "accept-encoding", "expect", "upgrade",
        "host", "webhook-id", "webhook-timestamp", "webhook-signature",
    ]
    private static let secretHeaders: Set = [
        "authorization", "proxy-authorization", "cookie", "x-api-key",
    ]

    /// The scheme, host and port, which no message can change.
    package let origin: String
    let url: Template
    package let method: String
    let format: Format
    /// For one message. Nil for the standard JSON object, or the payload with `single`.
    private(set) var body: BodyTemplate?
    /// The body with the syntax that 0.6.0 inferred, if that is another one.
    private var bodyOfRelease6: BodyTemplate?
    let rows: RowList?
    /// Includes the content type.
    let headers: [(name: String, value: Template)]
    package let tls: RemoteTLS?
    package let proxy: RemoteAddress?
    package let token: SecretFolder.File?
    package let basicAuth: SecretFolder.File?
    package let secretHeaders: SecretFolder.File?
    package let signingSecret: SecretFolder.File?
    package let timeout: Duration

    private static let fields = [
        "url", "method", "format", "body", "headers", "tls", "proxy", "tokenFile",
        "basicAuthFile", "headersFile", "secretFile", "timeout", "forEach", "syntax",
    ]

    init(in sink: DefinitionReader) throws(DefinitionError) {
        let reader = try sink.object("http", Self.fields)
        let target = try reader.required("url", example: "https://example.org/in") {
            text throws(DefinitionError) in try Self.url(text, mixesTenants: sink.hasAllTenants)
        }
        (origin, url) = target
        rows = try reader.value("forEach", RowList.init)
        let hasRows = rows != nil
        method = try reader.choice("method", ["POST", "PUT", "PATCH"]) ?? "POST"
        let syntaxes = BodySyntax.allCases.map(\.rawValue)
        let syntax = try reader.choice("syntax", syntaxes).flatMap(BodySyntax.init)
        let namesSyntax = syntax != nil
        let isJSON = try reader.value("body") { text throws(DefinitionError) in
            if let syntax { return syntax == .json }
            return try Template(text, allowsItems: hasRows).looksLikeJSON
        }
        let chosen = try reader.choice("format", ["json", "lines", "single"]).flatMap(Format.init)
        let format = chosen ?? (isJSON == false ? .lines : .json)
        self.format = format
        if namesSyntax, isJSON == nil { throw reader.error("syntax", "needs a body", "add one") }
        if namesSyntax, syntax != .json, format == .json {
            throw reader.error("syntax", "does not fit the format json", "use lines or single")
        }
        let given = try Self.headers(reader.object("headers", nil))
        let type = given.first { $0.name.lowercased() == "content-type" }?.value
        let standard = try Template(syntax?.contentType ?? Self.contentType(format, isJSON: isJSON))
        headers = type == nil ? given + [("Content-Type", standard)] : given
        var earlierBody: BodyTemplate?
        body = try reader.value("body") { text throws(DefinitionError) in
            guard !text.trimmed.isEmpty else { throw DefinitionError("is empty", "remove it") }
            let template = try Template(
                format == .single ? text : text.trimmed, allowsItems: hasRows)
            let url = String(lossy: target.1.sample("")).lowercased()
            let type = String(lossy: type?.start ?? []).lowercased()
            func inferred(followsRelease6: Bool) -> BodySyntax? {
                syntax
                    ?? .inferred(
                        from: template, format, type: type, url: url,
                        followsRelease6: followsRelease6)
            }
            let current = inferred(followsRelease6: false)
            let earlier = inferred(followsRelease6: true)
            if earlier != current {
                earlierBody = try BodyTemplate(template, format, earlier, url: url)
            }
            return try BodyTemplate(template, format, current, url: url)
        }
        bodyOfRelease6 = earlierBody
        if hasRows, body == nil || format == .single {
            throw reader.error(
                "forEach", "needs a body, and the format json or lines", "add or change them")
        }
        tls = try RemoteTLS(in: reader)
        proxy = try reader.value("proxy") { text throws(DefinitionError) in
            try RemoteAddress(text, defaultPort: 3128)
        }
        token = try reader.file("tokenFile")
        basicAuth = try reader.file("basicAuthFile")
        secretHeaders = try reader.file("headersFile")
        signingSecret = try reader.file("secretFile")
        timeout = try reader.timeout()
        if token != nil { try reader.refuse(["basicAuthFile"], with: "tokenFile") }
        if tls != nil, !origin.hasPrefix("https") {
            throw reader.error("tls", "has no effect on this URL", "begin the URL with https://")
        }
    }

    mutating func followRelease6() { body = bodyOfRelease6 ?? body }

    /// Whether the URL or a header names the tenant, so that no request mixes tenants.
    package var addressesTenant: Bool {
        url.showsTenant || headers.contains { $0.value.showsTenant }
    }

    /// Whether the URL or a header depends on the message.
    package var hasVaryingTarget: Bool {
        !url.isConstant || headers.contains { !$0.value.isConstant }
    }

    /// The values in the URL's query whose names suggest a secret.
    package var querySecrets: [Substring] {
        let parameters = String(lossy: url.sample("")).split { $0 == "?" || $0 == "&" }.dropFirst()
        return parameters.map { $0.split(separator: "=", maxSplits: 1) }.filter { pair in
            let words = ["key", "token", "secret", "pass", "sig", "code", "auth"]
            return pair.count == 2 && words.contains { pair[0].lowercased().contains($0) }
        }.map { $0[1] }
    }

    private static func url(_ text: String, mixesTenants: Bool) throws(DefinitionError)
        -> (String, Template)
    {
        var template = try Template(text)
        if mixesTenants { try template.requireDistinctTenants(in: .url) }
        let start = String(lossy: template.start).lowercased()
        guard let scheme = ["http://", "https://"].first(where: start.hasPrefix) else {
            throw DefinitionError("is not an HTTP URL", "begin it with http:// or https://")
        }
        let authority = start.dropFirst(scheme.count).prefix { $0 != "/" && $0 != "?" }
        guard template.isConstant || authority.endIndex < start.endIndex else {
            throw DefinitionError(
                "has a placeholder in its host", "use them only after the first /")
        }
        guard !authority.contains("@") else {
            throw DefinitionError("contains a user name or password", "use basicAuthFile")
        }
        guard (try? RemoteAddress(String(authority), defaultPort: 80)) != nil else {
            throw DefinitionError("has no valid host and port", "write \(scheme)HOST:PORT/PATH")
        }
        guard template.sample("").allSatisfy({ $0 > 0x20 && $0 < 0x7F && !"#<>".utf8.contains($0) })
        else {
            throw DefinitionError(
                "has a space, one of #<>, or a character that is not ASCII", "percent-encode it")
        }
        var escaping = Escaping.url
        for (index, placeholder) in template.placeholders.enumerated() {
            if placeholder.prefix.contains(UInt8(ascii: "?")) { escaping = .query }
            template.placeholders[index].escaping = escaping
        }
        return (scheme + authority, template)
    }

    private static func headers(
        _ reader: DefinitionReader
    ) throws(DefinitionError) -> [(name: String, value: Template)] {
        try reader.names.map { name throws(DefinitionError) in
            guard name.isWord(orHas: "-_."), !reservedHeaders.contains(name.lowercased()) else {
                throw reader.error(name, "is not a header that a sink may set", "remove it")
            }
            guard !secretHeaders.contains(name.lowercased()) else {
                throw reader.error(
                    name, "is a secret, and definitions are not encrypted",
                    "use tokenFile, basicAuthFile or headersFile")
            }
            let value = try reader.required(name, example: "${topic}", Template.init)
            guard value.sample("").allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else {
                throw reader.error(name, "has a control character", "write it on one line")
            }
            return (name, value.escaping(.header))
        }
    }

    /// `isJSON` is nil without a template.
    private static func contentType(_ format: Format, isJSON: Bool?) -> String {
        switch format {
        case .json: "application/json"
        case .lines: isJSON == false ? "text/plain; charset=utf-8" : "application/x-ndjson"
        case .single: isJSON == true ? "application/json" : "application/octet-stream"
        }
    }
}

extension HTTPDestination: DestinationKind {
    static let field = "http"
    var summary: String { origin }
    var warning: String? { body?.warning }
    var templates: [Template] {
        [url, body?.source, rows?.template].compactMap { $0 } + headers.map(\.value)
    }
    var addsTenant: Bool { body == nil && format != .single }

    var addresses: [RemoteAddress] {
        let authority = String(origin.split(separator: "/").last ?? "")
        let own = try? RemoteAddress(authority, defaultPort: origin.hasPrefix("https") ? 443 : 80)
        return (proxy ?? own).map { [$0] } ?? []
    }
    var defaultBatch: SinkDefinition.Batch {
        .init(delay: format == .single ? .zero : Self.batchDelay)
    }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        var request = HTTPBatch(self)
        _ = try request.add(message)
        let headers = request.headers.map { JSONText.member($0.name, Array($0.value.utf8)) }
        return [
            ("method", method.quotedForJSON), ("url", request.url.quotedForJSON),
            ("headers", JSONText.object(headers)), JSONText.member("body", request.finish()),
        ]
    }
}
