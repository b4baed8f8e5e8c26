extension Exchange {
    private static let stream = #"{"topics": ["kept/#"], "keep": {"bytes": "1MiB"}}"#

    static let ofStreams: [Exchange] = [
        Exchange("putStream", 201, ["s"], json: stream),
        Exchange("putStream", 200, ["s"], json: stream),
        Exchange("putStream", 412, ["s"], json: stream, headers: ["If-None-Match: *"]),
        Exchange("putStream", 422, ["s"], json: "{}"),
        Exchange("publish", 200, json: #"{"topic": "kept/1", "payload": "1.5", "qos": 1}"#),
        Exchange("listStreams", 200), Exchange("showStream", 200, ["s"]),
        Exchange("listStreamMessages", 200, ["s"]),
        Exchange("listStreamMessages", 400, ["s"], query: "?start=x"),
        Exchange("streamSeries", 200, ["s"], query: "?start=2020-01-01&until=2100-01-01"),
        Exchange("purgeStream", 200, ["s"], json: #"{"before": "now"}"#),
        Exchange("deleteStream", 204, ["s"]), Exchange("showStream", 404, ["s"]),
    ]
}
