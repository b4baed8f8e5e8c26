extension Exchange {
    private static let prepared =
        #"{"subscriptions": [{"clientID": "due", "user": "", "subscription": {"filter": "a"}}]}"#

    static let ofTransfer: [Exchange] = [
        Exchange("importRetained", 200, json: #"{"retained": [{"topic": "a", "payload": "1"}]}"#),
        Exchange("exportRetained", 200), Exchange("importSubscriptions", 200, json: prepared),
        Exchange("exportSubscriptions", 200), Exchange("exportUsers", 200),
    ]

    static let ofTraffic: [Exchange] = [
        Exchange("rankClients", 200), Exchange("rankClients", 400, query: "?sort=name"),
        Exchange("tenantUsage", 200, ["default"]), Exchange("tenantHistory", 200, ["default"]),
    ]
}
