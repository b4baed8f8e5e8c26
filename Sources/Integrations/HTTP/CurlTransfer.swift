import Base
import CCurl
import COpenSSL
import EventLoops

/// One exchange as a libcurl easy handle, with the response so far. Confined to the thread of its
/// `HTTPTransport`, and bounded by the limits of the exchange.
final class CurlTransfer {
    /// Below the 5 s after which many servers close an idle connection. libcurl rounds down.
    private static let reuseSecondsMax = 3
    /// Long enough for a burst of connections, and short enough to follow a changed address.
    private static let nameCacheSeconds = 5
    /// The size of `sun_path`, without its terminator.
    private static let socketPathBytesMax = 107
    /// Otherwise the kernel takes megabytes at once, and a slow upload looks like a silent server.
    private static let unsentBytesMax: Int32 = 16 << 10

    let handle: UnsafeMutableRawPointer
    private let bodyBytesMax: Int
    private let needsOnlyStatus: Bool
    private let errorText = UnsafeMutablePointer<CChar>.allocate(capacity: Int(CURL_ERROR_SIZE))
    /// The lists that the handle refers to.
    private var lists: [UnsafeMutablePointer<curl_slist>] = []
    private var hasBegunHandshake = false
    private var headerBytes = 0
    private var body: [UInt8] = []
    /// Set when the response exceeds a limit.
    private var excess: HTTPFailure?
    /// Set for `HTTPExchange.allowsSlowTransfer`, which libcurl's own timeout cannot express.
    private var progress: (bytes: Int, timeout: Duration, deadline: Instant)?

    /// `milliseconds` is what remains of the exchange's timeout, and must be positive.
    init(
        _ exchange: HTTPExchange, _ settings: HTTPTransport.Settings,
        pool: UnsafeMutableRawPointer?, milliseconds: Int
    ) throws(HTTPFailure) {
        guard let handle = curl_easy_init() else {
            errorText.deallocate()
            throw .unreachable("out of memory")
        }
        self.handle = handle
        bodyBytesMax = exchange.responseBytesMax
        needsOnlyStatus = exchange.needsOnlyStatus
        errorText.initialize(to: 0)
        try check(apus_curl_set_pointer(handle, CURLOPT_ERRORBUFFER, errorText))
        try check(apus_curl_set_pointer(handle, CURLOPT_SHARE, pool))
        try setRequest(exchange)
        try setCallbacks()
        try setConnection(settings, milliseconds: milliseconds)
        try setTLS(settings)
        guard exchange.allowsSlowTransfer else { return }
        try set(CURLOPT_TIMEOUT_MS, 0)
        try check(apus_curl_limit_unsent(handle, Self.unsentBytesMax))
        progress = (0, exchange.timeout, Clocks.boot + .milliseconds(milliseconds))
    }

    /// When the transport must end the transfer. Nil if libcurl does that.
    func renewedDeadline(now: Instant) -> Instant? {
        guard let (bytes, timeout, deadline) = progress else { return nil }
        let sent = Int(apus_curl_large_number(handle, CURLINFO_SIZE_UPLOAD_T))
        let moved = sent + (needsOnlyStatus ? 0 : body.count)
        guard moved > bytes else { return deadline }
        progress = (moved, timeout, now + timeout)
        return now + timeout
    }

    deinit {
        curl_easy_cleanup(handle)
        for list in lists { curl_slist_free_all(list) }
        errorText.deallocate()
    }

    /// The outcome of a transfer that libcurl has ended with `code`.
    func outcome(_ code: CURLcode) -> HTTPTransport.Outcome {
        let status = number(CURLINFO_RESPONSE_CODE)
        let proxyStatus = status == 407 ? status : number(CURLINFO_HTTP_CONNECTCODE)
        guard proxyStatus < 300 else {
            return .failure(.unreachable("the proxy responded with status \(proxyStatus)"))
        }
        let response = HTTPExchange.Response(
            status: status, body: body,
            retryAfterSeconds: apus_curl_large_number(handle, CURLINFO_RETRY_AFTER))
        if needsOnlyStatus, headerBytes > 0, status >= 200 { return .success(response) }
        if let excess { return .failure(excess) }
        guard code == CURLE_OK else { return .failure(failure(code)) }
        return .success(response)
    }

    // MARK: Options

    private func setRequest(_ exchange: HTTPExchange) throws(HTTPFailure) {
        guard exchange.url.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw .invalid("the URL has an invalid character")
        }
        guard let lines = exchange.headerLines else {
            throw .invalid("a header of the request has an invalid character")
        }
        try set(CURLOPT_URL, text: exchange.url)
        try set(CURLOPT_PROTOCOLS_STR, text: "http,https")
        try set(CURLOPT_DISALLOW_USERNAME_IN_URL, 1)
        try set(CURLOPT_PATH_AS_IS, 1)
        try set(CURLOPT_FOLLOWLOCATION, 0)
        try set(CURLOPT_HTTP_VERSION, Int(CURL_HTTP_VERSION_1_1))
        try set(CURLOPT_HTTPHEADER, lines: lines)
        guard exchange.method != .get else { return }
        try check(apus_curl_set_body(handle, exchange.body, exchange.body.count))
        try set(CURLOPT_CUSTOMREQUEST, text: exchange.method.rawValue)
    }

    private func setCallbacks() throws(HTTPFailure) {
        let context = Unmanaged.passUnretained(self).toOpaque()
        try check(apus_curl_set_pointer(handle, CURLOPT_HEADERDATA, context))
        try check(apus_curl_set_pointer(handle, CURLOPT_WRITEDATA, context))
        // A receiver ends the transfer by returning another count than it was given.
        let headers: apus_curl_receiver = { _, _, count, context in
            CurlTransfer.from(context)?.receiveHeader(count: count) == true ? count : 0
        }
        let body: apus_curl_receiver = { bytes, _, count, context in
            let part = UnsafeRawBufferPointer(start: bytes, count: count)
            return CurlTransfer.from(context)?.receiveBody(part) == true ? count : 0
        }
        try check(apus_curl_set_receiver(handle, CURLOPT_HEADERFUNCTION, headers))
        try check(apus_curl_set_receiver(handle, CURLOPT_WRITEFUNCTION, body))
        let handshake: curl_ssl_ctx_callback = { _, _, context in
            CurlTransfer.from(context)?.hasBegunHandshake = true
            return CURLE_OK
        }
        try check(apus_curl_set_pointer(handle, CURLOPT_SSL_CTX_DATA, context))
        try check(apus_curl_on_handshake(handle, handshake))
    }

    private func setConnection(
        _ settings: HTTPTransport.Settings, milliseconds: Int
    ) throws(HTTPFailure) {
        // An empty proxy overrides `http_proxy` and the related environment variables.
        try set(CURLOPT_PROXY, text: "")
        try set(CURLOPT_NOSIGNAL, 1)
        try set(CURLOPT_TIMEOUT_MS, milliseconds)
        try set(CURLOPT_CONNECTTIMEOUT_MS, milliseconds)
        // Without this, a timeout waits for the thread of a name lookup that hangs, and so holds
        // up every other transfer. The thread frees its resources when the lookup ends.
        try set(CURLOPT_QUICK_EXIT, 1)
        try set(CURLOPT_DNS_CACHE_TIMEOUT, Self.nameCacheSeconds)
        try set(CURLOPT_MAXAGE_CONN, Self.reuseSecondsMax)
        try set(CURLOPT_FORBID_REUSE, settings.reusesConnections ? 0 : 1)
        switch settings.route {
        case .hostOfURL: break
        case .server(let origin): try set(CURLOPT_CONNECT_TO, lines: ["::" + origin.authority])
        case .proxy(let url):
            try set(CURLOPT_PROXY, text: url)
            try set(CURLOPT_NOPROXY, text: "")
            try set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1)
        case .unixSocket(let path):
            guard path.utf8.count <= Self.socketPathBytesMax else {
                throw .unreachable("the path is longer than \(Self.socketPathBytesMax) bytes")
            }
            try set(CURLOPT_UNIX_SOCKET_PATH, text: path)
        }
    }

    private func setTLS(_ settings: HTTPTransport.Settings) throws(HTTPFailure) {
        try set(CURLOPT_SSLVERSION, Int(CURL_SSLVERSION_TLSv1_2))
        try set(CURLOPT_SSL_OPTIONS, Int(CURLSSLOPT_NO_PARTIALCHAIN))
        try set(CURLOPT_CA_CACHE_TIMEOUT, -1)
        if let identity = settings.identity {
            try set(CURLOPT_SSLCERT_BLOB, bytes: identity)
            try set(CURLOPT_SSLKEY_BLOB, bytes: identity)
        }
        switch settings.trust {
        case .system:
            // libcurl parses the system's file for every connection if it also has a directory.
            if apus_curl_text(handle, CURLINFO_CAINFO) == nil { return }
        case .file(let path): try set(CURLOPT_CAINFO, text: path)
        case .certificates(let bytes):
            try set(CURLOPT_CAINFO, text: nil)
            try set(CURLOPT_CAINFO_BLOB, bytes: bytes)
        case .anyCertificate:
            try set(CURLOPT_CAINFO, text: nil)
            try set(CURLOPT_SSL_VERIFYPEER, 0)
            try set(CURLOPT_SSL_VERIFYHOST, 0)
        }
        try set(CURLOPT_CAPATH, text: nil)
    }

    private func set(_ option: CURLoption, _ number: Int) throws(HTTPFailure) {
        try check(apus_curl_set_number(handle, option, number))
    }

    private func set(_ option: CURLoption, text: String?) throws(HTTPFailure) {
        try check(apus_curl_set_text(handle, option, text))
    }

    private func set(_ option: CURLoption, bytes: [UInt8]) throws(HTTPFailure) {
        try check(apus_curl_set_bytes(handle, option, bytes, bytes.count))
    }

    private func set(_ option: CURLoption, lines: [String]) throws(HTTPFailure) {
        var list: UnsafeMutablePointer<curl_slist>?
        defer { if let list { lists.append(list) } }
        for line in lines {
            guard let longer = curl_slist_append(list, line) else {
                throw .unreachable("out of memory")
            }
            list = longer
        }
        try check(apus_curl_set_pointer(handle, option, list))
    }

    private func check(_ code: CURLcode) throws(HTTPFailure) {
        guard code != CURLE_OK else { return }
        throw .invalid(
            "libcurl refuses an option (\(Self.text(code))); Apus needs libcurl 7.87 or newer, "
                + "built with OpenSSL")
    }

    // MARK: The response

    private static func from(_ context: UnsafeMutableRawPointer?) -> CurlTransfer? {
        context.map { Unmanaged.fromOpaque($0).takeUnretainedValue() }
    }

    private func receiveHeader(count: Int) -> Bool {
        headerBytes += count
        let bytesMax = HTTPExchange.responseHeaderBytesMax
        if headerBytes > bytesMax {
            excess = .broken("the response's headers are longer than \(bytesMax) bytes")
        }
        return excess == nil
    }

    private func receiveBody(_ part: UnsafeRawBufferPointer) -> Bool {
        guard body.count + part.count <= bodyBytesMax else {
            excess = .bodyTooLong(bytesMax: bodyBytesMax)
            return false
        }
        body += part
        return true
    }

    private func failure(_ code: CURLcode) -> HTTPFailure {
        switch code {
        case CURLE_COULDNT_RESOLVE_HOST, CURLE_COULDNT_RESOLVE_PROXY: .nameNotFound
        case CURLE_COULDNT_CONNECT: .unreachable(systemError ?? Self.text(code))
        case CURLE_OPERATION_TIMEDOUT: hasConnected ? .timedOut : .connectTimedOut
        case CURLE_PEER_FAILED_VERIFICATION: verificationFailure
        case CURLE_SSL_CONNECT_ERROR:
            detail(code).contains("wrong version number") ? .notTLS : .handshakeFailed(detail(code))
        case CURLE_SSL_CACERT_BADFILE: .untrustedCertificate("the CA certificates cannot be read")
        case CURLE_SSL_CERTPROBLEM:
            .invalid("the client certificate cannot be used: \(detail(code))")
        case CURLE_URL_MALFORMAT, CURLE_LOGIN_DENIED: .invalid("the URL is not valid")
        case CURLE_GOT_NOTHING, CURLE_PARTIAL_FILE: .broken("the connection was closed")
        case CURLE_SEND_ERROR, CURLE_RECV_ERROR: .broken(detail(code))
        case CURLE_UNSUPPORTED_PROTOCOL where !hasConnected:
            .invalid("the URL must begin with http:// or https://")
        case CURLE_UNSUPPORTED_PROTOCOL, CURLE_WEIRD_SERVER_REPLY:
            .broken("the response is not valid HTTP")
        default: .broken(Self.text(code))  // foreign enum
        }
    }

    private var hasConnected: Bool {
        hasBegunHandshake || number(CURLINFO_REQUEST_SIZE) > 0
            || apus_curl_large_number(handle, CURLINFO_CONNECT_TIME_T) > 0
    }

    /// libcurl compares the name itself, so OpenSSL's result is unspecific if only that is wrong.
    private var verificationFailure: HTTPFailure {
        let result = number(CURLINFO_SSL_VERIFYRESULT)
        guard result > X509_V_ERR_UNSPECIFIED else { return .certificateForOtherName }
        return .untrustedCertificate(String(cString: X509_verify_cert_error_string(result)))
    }

    private var systemError: String? {
        let code = Int32(truncatingIfNeeded: number(CURLINFO_OS_ERRNO))
        return code == 0 ? nil : String(cString: strerror(code))
    }

    /// libcurl's own account. Use it only for errors of the connection: others can quote the URL.
    private func detail(_ code: CURLcode) -> String {
        errorText.pointee == 0 ? Self.text(code) : String(cString: errorText)
    }

    private func number(_ info: CURLINFO) -> Int { apus_curl_number(handle, info) }

    private static func text(_ code: CURLcode) -> String {
        String(cString: curl_easy_strerror(code))
    }
}
