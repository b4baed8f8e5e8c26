import Integrations
import Testing

@Suite("What the HTTP client refuses to send")
struct HTTPRequestTests {
    /// The socket does not exist, so a request that passes the checks fails as unreachable.
    private func failure(
        url: String = "http://localhost/", headers: HTTPExchange.Headers = []
    ) async -> HTTPFailure? {
        var settings = HTTPTransport.Settings()
        settings.route = .unixSocket(path: "/dev/null/socket")
        let exchange = HTTPExchange(
            .get, url: url, headers: headers, timeout: .seconds(60), responseBytesMax: 1)
        guard case .failure(let failure) = await HTTPTransport(settings).send(exchange) else {
            return nil
        }
        return failure
    }

    @Test("a valid request reaches the connection")
    func valid() async {
        let failure = await failure(headers: [("X-Name", "a\tb é"), ("X-Empty", "")])
        #expect(failure == .unreachable("Not a directory"))
    }

    @Test(
        "a header cannot end its line or add another",
        arguments: [
            ("X", "a\r\nY: b"), ("X", "a\nb"), ("X", "a\rb"), ("X", "a\u{0}b"), ("X: a", "b"),
            ("X\r\nY", "b"), ("X;", ""), ("", "b"),
        ])
    func headers(name: String, value: String) async {
        #expect(
            await failure(headers: [(name, value)])
                == .invalid("a header of the request has an invalid character"))
    }

    @Test(
        "a URL must be HTTP or HTTPS, without credentials, spaces or control characters",
        arguments: [
            "file:///dev/null", "ftp://localhost/", "http://ann:secret@localhost/",
            "http://localhost/a b", "http://localhost/a\r\nX: b", "http://localhost/\u{0}a",
        ])
    func urls(url: String) async {
        #expect(OutboundHTTP.problem(url: url) != nil)
        let failure = await failure(url: url)
        guard case .invalid = failure else {
            Issue.record("the request ended with \(String(describing: failure))")
            return
        }
    }

    @Test("a host is a name or an IP address")
    func hosts() {
        func authority(_ host: String) -> String? {
            HTTPOrigin(host: host, port: 1, usesTLS: false)?.authority
        }
        #expect(authority("mq_1.example-a.org.") == "mq_1.example-a.org.:1")
        #expect(authority("::1") == "[::1]:1")
        #expect(authority("fe80::1%eth0") == "[fe80::1%25eth0]:1")
        for host in ["", "a/b", "a@b", "a:1", "a b", "a\r\nb", "a?b", "a#b", "::1%", "::1%a]/"] {
            #expect(authority(host) == nil, "\(host.debugDescription)")
        }
        #expect(OutboundHTTP.problem(url: "http://a%0d%0ab/") != nil)
        #expect(OutboundHTTP.problem(url: "HTTPS://[::1]:8443/a?b=%0d") == nil)
    }
}
