extension Exchange {
    private static let prepared =
        #"{"subscriptions": [{"clientID": "due", "user": "", "subscription": {"filter": "a"}}]}"#

    static let ofTransfer: [Exchange] = [
        Exchange("importRetained", 200, json: #"{"retained": [{"topic": "a", "payload": "1"}]}"#),
        Exchange("exportRetained", 200), Exchange("importSubscriptions", 200, json: prepared),
        Exchange("exportSubscriptions", 200), Exchange("exportUsers", 200),
        Exchange("exportRecords", 200),
        Exchange("exportRecords", 200, query: "?except=users,sinks"),
        Exchange("exportRecords", 400, query: "?except=sessions"),
    ]

    static let ofTraffic: [Exchange] = [
        Exchange("rankClients", 200), Exchange("rankClients", 400, query: "?sort=name"),
        Exchange("rankClients", 200, query: "?rate=true"),
        Exchange("rankTopics", 200, query: "?seconds=1&group=a/*"),
        Exchange("rankTopics", 400, query: "?seconds=11"),
        Exchange("listConsumers", 200), Exchange("listConsumers", 200, query: "?allTenants=true"),
        Exchange("listConsumers", 200, query: "?kind=group&name=$share/team/jobs"),
        Exchange("listConsumers", 400, query: "?kind=source"),
        Exchange("listConsumers", 400, query: "?kind=group&stream=s"),
        Exchange("listConsumers", 400, query: "?allTenants=true&name=kept"),
        Exchange("tenantUsage", 200, ["default"]), Exchange("tenantHistory", 200, ["default"]),
        Exchange("listUsage", 200), Exchange("listUsage", 400, query: "?limit=0"),
    ]
}
