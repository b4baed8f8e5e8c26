import Base
import HTTP

/// The parsed parts of an upgrade request, stored as offsets while the request is validated.
struct UpgradeFields {
    private var method = 0..<0
    private var target = 0..<0
    private var host = 0..<0
    private var hostCount = 0
    private var isBrowser = false
    private var forwarding = Forwarding()
    private var key = 0..<0
    private var keyCount = 0
    private var version = 0..<0
    private var origin = 0..<0
    private var originCount = 0
    private var hasUpgrade = false
    private var hasConnectionUpgrade = false
    private var hasBody = false
    private var subprotocol = Subprotocol.none
    private var offersSubprotocol = false

    /// Parses the request line and header fields, up to the empty line that ends at `end`.
    mutating func read(
        _ bytes: RawSpan, end: Int, _ options: UpgradeOptions
    ) -> UpgradeRefusal? {
        var start = 0
        var lineCount = 0
        while start < end - 2 {
            guard let line = lineEnd(bytes, from: start) else {
                return .badRequest("a header line contains a control character")
            }
            let refusal =
                lineCount == 0
                ? readRequestLine(bytes, start..<line) : readField(bytes, start..<line)
            if let refusal { return refusal }
            lineCount += 1
            guard lineCount <= options.headerCountMax + 1 else { return .headerTooLarge }
            start = line + 2
        }
        return nil
    }

    /// Returns the offset of the line's CR LF, or nil if another control character comes first.
    private func lineEnd(_ bytes: RawSpan, from start: Int) -> Int? {
        let index = HeaderText.endOfText(bytes, start..<bytes.byteCount)
        return bytes.byte(index) == 0x0D && bytes.byte(index + 1) == 0x0A ? index : nil
    }

    private mutating func readRequestLine(
        _ bytes: RawSpan, _ line: Range<Int>
    ) -> UpgradeRefusal? {
        guard let parts = HeaderText.splitRequestLine(bytes, line) else {
            return .badRequest("malformed request line")
        }
        method = parts.method
        target = parts.target
        let version = parts.version
        guard HeaderText.equals(bytes, version, Array("HTTP/1.1".utf8), ignoringCase: false) else {
            let name = Array("HTTP/".utf8)
            let isHTTP =
                version.count > name.count
                && HeaderText.equals(bytes, version.prefix(name.count), name, ignoringCase: false)
            return isHTTP ? .versionNotSupported : .badRequest("not an HTTP request")
        }
        return nil
    }

    private mutating func readField(_ bytes: RawSpan, _ line: Range<Int>) -> UpgradeRefusal? {
        guard let (name, value) = HeaderText.splitField(bytes, line) else {
            return .badRequest("invalid header field name")
        }
        note(bytes, name, value)
        return nil
    }

    private mutating func note(_ bytes: RawSpan, _ name: Range<Int>, _ value: Range<Int>) {
        func named(_ text: StaticString) -> Bool {
            HeaderText.matches(bytes, name, lowercase: text)
        }
        func lists(_ text: StaticString) -> Bool {
            HeaderText.lists(bytes, value, lowercase: text)
        }
        if named("host") {
            host = value
            hostCount += 1
        } else if named("upgrade") {
            hasUpgrade = hasUpgrade || lists("websocket")
        } else if named("connection") {
            hasConnectionUpgrade = hasConnectionUpgrade || lists("upgrade")
        } else if named("sec-websocket-key") {
            key = value
            keyCount += 1
        } else if named("sec-websocket-version") {
            version = value
        } else if named("sec-websocket-protocol") {
            parseSubprotocols(bytes, value)
        } else if named("origin") {
            origin = value
            originCount += 1
        } else if named("transfer-encoding") {
            hasBody = true
        } else if named("content-length") {
            hasBody = hasBody || !HeaderText.matches(bytes, value, lowercase: "0")
        } else if named("user-agent") {
            isBrowser = isBrowser || HeaderText.begins(bytes, value, lowercase: "mozilla/")
        } else if named("x-forwarded-for") {
            forwarding.isForwarded = true
            HeaderText.forEachElement(bytes, value) {
                forwarding.addHop(HeaderText.text(bytes, $0))
                return true
            }
        } else if named("forwarded") || named("x-real-ip")
            || HeaderText.begins(bytes, name, lowercase: "x-forwarded-")
        {
            forwarding.isForwarded = true
        }
    }

    /// Selects the first supported subprotocol, because the client lists them in order of
    /// preference.
    private mutating func parseSubprotocols(_ bytes: RawSpan, _ value: Range<Int>) {
        HeaderText.forEachElement(bytes, value) { element in
            offersSubprotocol = true
            guard subprotocol == .none else { return false }
            for known in [Subprotocol.mqtt, .mqttv31, .mqttv311] {
                let name = Array(known.name.utf8)
                if HeaderText.equals(bytes, element, name, ignoringCase: false) {
                    subprotocol = known
                }
            }
            return true
        }
    }

    /// Validates the parsed request and accepts or rejects it.
    func validate(
        _ bytes: RawSpan, _ options: UpgradeOptions, consumed: Int
    ) -> UpgradeResult {
        if let refusal = refusal(bytes, options) { return .refused(refusal) }
        let text = bytes.extracting(key).array
        guard keyCount == 1, Base64.decode(text)?.count == 16 else {
            return .refused(.badRequest("Sec-WebSocket-Key is not 16 bytes in base64"))
        }
        return .complete(
            UpgradeRequest(
                consumed: consumed, subprotocol: subprotocol,
                acceptKey: UpgradeEncoder.acceptKey(for: text), forwarding: forwarding,
                hasForeignOrigin: hasForeignOrigin(bytes, options)))
    }

    /// Returns the path or origin that caused `refusal`, or an empty string for other refusals.
    func value(of refusal: UpgradeRefusal, _ bytes: RawSpan) -> String {
        if refusal == .pathNotFound { return HeaderText.text(bytes, path(bytes)) }
        return refusal == .originNotAllowed ? HeaderText.text(bytes, origin) : ""
    }

    private func refusal(_ bytes: RawSpan, _ options: UpgradeOptions) -> UpgradeRefusal? {
        guard HeaderText.equals(bytes, method, Array("GET".utf8), ignoringCase: false) else {
            return .methodNotAllowed
        }
        guard !hasBody else { return .badRequest("an upgrade request must not have a body") }
        guard hostCount == 1 else { return .badRequest("exactly one Host header is required") }
        let path = bytes.extracting(path(bytes)).array
        guard options.paths.isEmpty || options.paths.contains(path) else { return .pathNotFound }
        guard hasUpgrade, hasConnectionUpgrade,
            HeaderText.matches(bytes, version, lowercase: "13")
        else { return .upgradeRequired }
        guard allowsOrigin(bytes, options) else { return .originNotAllowed }
        guard subprotocol != .none || !options.requiresSubprotocol else {
            return .badRequest(
                offersSubprotocol
                    ? "none of the offered subprotocols is mqtt or mqttv3.1"
                    : "Sec-WebSocket-Protocol must offer mqtt or mqttv3.1")
        }
        return nil
    }

    /// Returns the path of the request target without its query string. The target may be an
    /// absolute URI (RFC 6455, 4.2.1).
    private func path(_ bytes: RawSpan) -> Range<Int> {
        var start = target.lowerBound
        for scheme in ["http://", "https://"] as [StaticString]
        where target.count > scheme.utf8CodeUnitCount {
            let prefix = target.prefix(scheme.utf8CodeUnitCount)
            guard HeaderText.matches(bytes, prefix, lowercase: scheme) else { continue }
            let authority = prefix.upperBound..<target.upperBound
            start = authority.first { bytes.byte($0) == UInt8(ascii: "/") } ?? target.upperBound
        }
        let rest = start..<target.upperBound
        return start..<(rest.first { bytes.byte($0) == UInt8(ascii: "?") } ?? target.upperBound)
    }

    private func allowsOrigin(_ bytes: RawSpan, _ options: UpgradeOptions) -> Bool {
        guard !options.origins.isEmpty, originCount > 0 else { return true }
        if isOriginListed(bytes, options) { return true }
        // Browsers are not exempt, because DNS rebinding can make any page's origin equal to the
        // host.
        return originCount == 1 && !isBrowser
            && Authority(origin: HeaderText.text(bytes, origin))
                == Authority(HeaderText.text(bytes, host))
    }

    private func hasForeignOrigin(_ bytes: RawSpan, _ options: UpgradeOptions) -> Bool {
        guard originCount > 0, !isOriginListed(bytes, options) else { return false }
        return originCount > 1
            || Authority(origin: HeaderText.text(bytes, origin))?.isLoopback != true
    }

    private func isOriginListed(_ bytes: RawSpan, _ options: UpgradeOptions) -> Bool {
        originCount == 1
            && options.origins.contains {
                HeaderText.equals(bytes, origin, $0, ignoringCase: true)
            }
    }
}
