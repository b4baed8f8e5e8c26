extension Exchange {
    private static let group =
        #"{"filter": "keyed/#", "strategy": "topic[1]", "maxAge": "1h", "maxDeliveries": 3}"#

    static let ofBackends: [Exchange] = [
        Exchange("putGroup", 201, ["g"], json: group),
        Exchange("putGroup", 200, ["g"], json: group),
        Exchange("putGroup", 422, ["g"], json: "{}"), Exchange("showGroup", 200, ["g"]),
        Exchange("listGroups", 200), Exchange("skipGroupMessage", 409, ["g"]),
        Exchange("listGroupDeadLetters", 200, ["g"]),
        Exchange("replayGroupDeadLetters", 200, ["g"]),
        Exchange("showGroupDeadLetter", 404, ["g", "0"]),
        Exchange("replayGroupDeadLetter", 404, ["g", "0"]),
        Exchange("deleteGroupDeadLetter", 404, ["g", "0"]),
        Exchange("purgeGroupDeadLetters", 200, ["g"]), Exchange("deleteGroup", 204, ["g"]),
        Exchange("showGroup", 404, ["g"]),
        Exchange("request", 504, json: #"{"topic": "nobody", "timeoutSeconds": 0.1}"#),
        Exchange("listDelayed", 200), Exchange("cancelDelayedMessages", 400),
        Exchange("cancelDelayedMessages", 200, query: "?all=true"),
        Exchange("cancelDelayed", 404, ["1-1-1"]),
        Exchange("decodeSparkplug", 200, json: #"{"payloadBase64": "CAE="}"#),
    ]
}
