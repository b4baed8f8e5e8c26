import AdminEndpoints
import JSONCoding
import Testing

@Suite("Request bodies and routing", .serialized, .ownThreads)
struct RequestBodyTests {
    private static let bodies: [(body: String, code: String, detail: String)] = [
        ("", "jsonInvalid", "JSON"), ("[]", "jsonInvalid", "object"),
        ("null", "jsonInvalid", "object"), (#"{"topic":"a",}"#, "jsonInvalid", "trailing comma"),
        (#"{"topic" "a"}"#, "jsonInvalid", "JSON"),
        (#"{"topic":"a","\u0074opic":"b"}"#, "jsonInvalid", "duplicate member 'topic'"),
        (#"{"topic":"a","qos":01}"#, "jsonInvalid", "invalid number"),
        (#"{"topic":"\ud800"}"#, "jsonInvalid", "'topic'"),
        (#"{"topic":null}"#, "memberMissing", "'topic'"),
        (#"{"topic":1}"#, "memberInvalid", "'topic' must be a string"),
        (#"{"topic":"a","qos":1.5}"#, "memberInvalid", "'qos' must be an integer"),
        (#"{"topic":"a","qos":1e999}"#, "jsonInvalid", "'qos' is too large"),
        (#"{"topic":"a","qos":9223372036854775808}"#, "memberInvalid", "'qos' must be an integer"),
        (#"{"topic":"a","retain":1}"#, "memberInvalid", "'retain' must be true or false"),
        (#"{"topic":"a","userProperties":{}}"#, "memberInvalid", "must be a list"),
        (#"{"topic":"a","userProperties":[null]}"#, "memberInvalid", "'userProperties[0]'"),
        (#"{"topic":"a","other":null}"#, "memberUnknown", "'other'"),
        (
            #"{"topic":"a","userProperties":[{"name":"a","value":"b","x":1}]}"#, "memberUnknown",
            "'userProperties[0].x'"
        ),
    ]

    @Test("an invalid body gets an error that names the member")
    func invalidBodies() throws {
        let rig = try AdminRig()
        for (body, code, detail) in Self.bodies {
            let reply = try #require(rig.request("POST", "/api/v1/publish", json: body))
            let problem = try JSONReader.decode(reply.body)
            #expect(reply.status == 400 && problem["code"]?.text == code, "\(body): \(reply.text)")
            #expect(problem["detail"]?.text?.contains(detail) == true, "\(body): \(reply.text)")
        }
    }

    @Test("text in a body is kept byte for byte")
    func text() throws {
        let rig = try AdminRig()
        let body = #"{"topic":"t","qos":1,"retain":true,"payload":"\ufeffe\u0301\u0000\"/"}"#
        #expect(rig.request("POST", "/api/v1/publish", json: "\u{FEFF}" + body)?.status == 200)
        let reply = try #require(rig.request("GET", "/api/v1/retained/t"))
        let payload = try #require(try JSONReader.decode(reply.body)["payload"]?.text)
        #expect(Array(payload.utf8) == Array("\u{FEFF}e\u{301}\0\"/".utf8))
    }

    @Test("a parameter may have the value of any fixed path segment")
    func parameters() throws {
        let rig = try AdminRig()
        let words = Set(RouteTable.routes.flatMap { $0.path.split(separator: "/") })
        for word in words where !word.hasPrefix("{") {
            for path in ["/api/v1/sessions/\(word)", "/api/v1/retained/\(word)"] {
                let text = rig.request("GET", path)?.text
                #expect(text?.contains(#""code":"notFound""#) == true, "\(path): \(text ?? "")")
            }
        }
    }

    @Test("a wrong method gets the list of allowed methods")
    func methods() throws {
        let rig = try AdminRig()
        let reply = rig.request("PATCH", "/api/v1/retained/a")
        #expect(reply?.status == 405 && reply?.headers["allow"] == "GET, HEAD, DELETE")
    }
}
