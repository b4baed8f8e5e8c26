import NodeSetup
import Policy

/// Reads a callback's decision from its response, in the configured format.
struct ResponseParser: Sendable {
    typealias Failure = OutboundHTTP.Failure

    /// A larger `expire_at` is in milliseconds by mistake, and would never be reached.
    private static let expirySecondsMax = 1e11

    private let format: CallbackConfiguration.Format
    /// Nil for the authorisation callback.
    private let reader: IdentityReader?

    init(_ options: CallbackConfiguration, _ purpose: RequestTemplate.Purpose) {
        format = options.format
        let source: IdentityReader.Source = format == .apus ? .callback : .foreignCallback
        reader = purpose == .login ? IdentityReader(fields: options.fields, source: source) : nil
    }

    func parse(_ response: OutboundHTTP.Response) throws(Failure) -> CallbackResponse {
        let status = response.status
        if denies(status) { return CallbackResponse(.deny, reason: "status \(status)") }
        guard mayAllow(status) else {
            let hint = (300..<400).contains(status) ? "; redirects are not followed" : ""
            throw .failed("status \(status)" + hint)
        }
        let text = String(decoding: response.body, as: UTF8.self).trimmed
        let document = try document(response, text)
        if format == .apus, reader != nil, document["result"]?.text == "redirect" {
            return try redirect(document)
        }
        var decision = try decision(status: status, text, document)
        guard decision.result == .allow else { return decision }
        if format == .apus { try checkNames(document) }
        guard let reader else { return decision }
        do {
            decision.identity = try reader.identity(in: document)
        } catch {
            throw .failed(error.text + (error.option.map { " (\($0))" } ?? ""))
        }
        decision.identity.expiry = try expiry(document)
        if format == .apus { decision.identity.connack = try connack(document) }
        return decision
    }

    private func redirect(_ document: ExactJSON) throws(Failure) -> CallbackResponse {
        guard let server = document["serverReference"]?.text, !server.isEmpty,
            ConnackAdditions.allows([server])
        else {
            throw .failed("a redirect needs the field 'serverReference', such as \"host:1883\"")
        }
        var decision = CallbackResponse(.deny)
        decision.redirect = .redirect(to: server, isPermanent: document["permanent"]?.flag == true)
        return decision
    }

    private func connack(_ document: ExactJSON) throws(Failure) -> ConnackAdditions? {
        let information = document["responseInformation"]?.nonNull
        let object = document["userProperties"]?.nonNull
        guard information != nil || object != nil else { return nil }
        let pairs = (object?.members ?? [:]).compactMap { name, value in
            value.text.map { (name.text, $0) }
        }
        guard information == nil || information?.text != nil,
            object == nil || object?.members?.count == pairs.count,
            let additions = ConnackAdditions(
                responseInformation: information?.text, userProperties: pairs.sorted(by: <))
        else {
            throw .failed(
                "'responseInformation' must be a string and 'userProperties' an object of strings, "
                    + "with at most \(ConnackAdditions.bytesMax) bytes and no control characters")
        }
        return additions
    }

    /// A client can provoke most 4xx, so they must not be failures, which a tenant may bypass.
    private func denies(_ status: Int) -> Bool {
        format == .apus ? status == 401 || status == 403 : (400..<500).contains(status)
    }

    private func mayAllow(_ status: Int) -> Bool {
        switch format {
        case .apus, .emqx4: status == 200
        case .emqx: status == 200 || status == 204
        case .goAuthStatus, .goAuthJSON, .goAuthText: (200..<300).contains(status)
        }
    }

    /// The object is empty for a body that need not be JSON, and does not begin like an object.
    private func document(_ response: OutboundHTTP.Response, _ text: String) throws(Failure)
        -> ExactJSON
    {
        let isRequired = [.apus, .emqx, .goAuthJSON].contains(format) && response.status != 204
        guard isRequired || text.hasPrefix("{") else { return .object([:]) }
        do {
            return try ExactJSONParser.object(response.body)
        } catch {
            throw .failed("the body \(error.text); check the option 'format'")
        }
    }

    private func decision(
        status: Int, _ text: String, _ document: ExactJSON
    ) throws(Failure) -> CallbackResponse {
        let result = document["result"]?.text.flatMap(CallbackResponse.Result.init)
        let isOK = Self.values(of: "ok", in: document).map { $0.flag == true }
        switch format {
        case .apus, .emqx:
            guard let result = status == 204 ? .allow : result else {
                throw .failed("the body must have \"result\": \"allow\", \"deny\" or \"ignore\"")
            }
            return CallbackResponse(result, reason: document["reason"]?.text)
        case .emqx4, .goAuthStatus:
            // With the wrong format, a service that refuses in its body would admit everybody.
            let word = text.filter { $0 != "\"" }.lowercased()
            guard result ?? .allow == .allow, !isOK.contains(false), word != "deny" else {
                return CallbackResponse(
                    .deny, reason: "the body refuses; check the option 'format'")
            }
            return CallbackResponse(word == "ignore" ? .ignore : .allow)
        case .goAuthJSON:
            let reason = Self.values(of: "error", in: document).first?.text
            return CallbackResponse(isOK == [true] ? .allow : .deny, reason: reason)
        case .goAuthText: return CallbackResponse(text == "ok" ? .allow : .deny, reason: text)
        }
    }

    /// Go matches field names in any case, and services use both `Ok` and `ok`.
    private static func values(of name: String, in document: ExactJSON) -> [ExactJSON] {
        (document.members ?? [:]).filter { $0.key.utf8.map { $0 | 0x20 } == Array(name.utf8) }
            .map(\.value)
    }

    /// A field that is not read could be a misspelt restriction. Ignoring it would widen access.
    private func checkNames(_ document: ExactJSON) throws(Failure) {
        let paths =
            ["result", "reason"]
            + (reader.map { $0.paths + ["expiresAt", "responseInformation", "userProperties"] }
                ?? [])
        let unknown = document.members?.keys.filter { name in
            !paths.contains { ($0 + ".").utf8.starts(with: (name.text + ".").utf8) }
        }
        if let name = unknown?.min() {
            throw .failed("the response has the unknown field '\(name.text.prefix(64))'")
        }
    }

    private func expiry(_ document: ExactJSON) throws(Failure) -> Double? {
        let name = format == .apus ? "expiresAt" : "expire_at"
        guard let value = document[name]?.nonNull else { return nil }
        guard let seconds = value.number, format == .apus || seconds < Self.expirySecondsMax else {
            throw .failed("the response's field '\(name)' must be a number of seconds since 1970")
        }
        return seconds
    }
}
