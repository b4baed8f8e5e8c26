import Base
import NodeServices
import NodeSetup
import SinkRuntime
import Sinks

extension Exchange {
    private static let sink = #"{"topics": ["in"], "republish": {"topic": "out"}}"#
    private static let source = #"{"topics": ["in"], "mqtt": {"address": "127.0.0.1:1"}}"#

    static let ofSinks: [Exchange] = [
        Exchange("putSink", 201, ["s"], json: sink), Exchange("putSink", 200, ["s"], json: sink),
        Exchange("putSink", 412, ["s"], json: sink, headers: ["If-None-Match: *"]),
        Exchange("putSink", 422, ["s"], json: "{}"), Exchange("putSink", 422, ["-"], json: sink),
        Exchange("listSinks", 200), Exchange("showSink", 404, ["s"], query: "?tenant=other"),
        Exchange("testSink", 200, ["s"], json: #"{"topic": "in"}"#),
        Exchange("testSink", 400, ["s"], json: #"{"topic": "+"}"#),
        Exchange("skipSinkMessage", 409, ["s"]), Exchange("pauseSink", 200, ["s"]),
        Exchange("publish", 200, json: #"{"topic": "in", "qos": 1}"#),
        Exchange("showSink", 200, ["s"]), Exchange("deleteSink", 409, ["s"]),
        Exchange("skipSinkMessage", 204, ["s"]), Exchange("resumeSink", 200, ["s"]),
        Exchange("listSinkDeadLetters", 200, ["s"]), Exchange("replayDeadLetters", 200, ["s"]),
        Exchange("showSinkDeadLetter", 404, ["s", "0"]),
        Exchange("replaySinkDeadLetter", 404, ["s", "0"]),
        Exchange("deleteSinkDeadLetter", 404, ["s", "0"]), Exchange("sinkHistory", 200, ["s"]),
        Exchange("purgeSinkDeadLetters", 200, ["s"]),
        Exchange("deleteSink", 204, ["s"], query: "?purge=true"),
        Exchange("putSource", 201, ["s"], json: source), Exchange("listSources", 200),
        Exchange("pauseSource", 200, ["s"]), Exchange("resumeSource", 200, ["s"]),
        Exchange("showSource", 200, ["s"]), Exchange("listSourceDeadLetters", 200, ["s"]),
        Exchange("showSourceDeadLetter", 404, ["s", "0"]),
        Exchange("replaySourceDeadLetter", 404, ["s", "0"]),
        Exchange("deleteSourceDeadLetter", 404, ["s", "0"]), Exchange("sourceHistory", 200, ["s"]),
        Exchange("replaySourceDeadLetters", 200, ["s"]),
        Exchange("purgeSourceDeadLetters", 200, ["s"]), Exchange("deleteSource", 204, ["s"]),
    ]
}

extension AdminRig {
    /// Runs sinks without connectors, so nothing connects to another system.
    func startSinks() throws -> SinkService {
        let host = NodeEnvironment(
            wallTime: { WallTime(milliseconds: 1) }, log: { _, _ in }, logEvent: { _ in },
            membershipChanged: { _ in })
        let environment = SinkEnvironment(node.adminGateway, host, SinkConfiguration()) {
            _, _ throws(ConnectorFailure) in throw ConnectorFailure(.configuration, "no connector")
        }
        let service = SinkService(environment)
        try service.start()
        service.nodeStarted()
        return service
    }
}
