import Policy

extension AccessTable {
    /// Judges a request such as "ann publish a/b", at QoS 1, of the client `pump` at 10.1.2.3.
    func allows(_ request: some StringProtocol) -> Bool {
        let words = request.split(separator: " ").map { String($0) }
        let client = ClientIdentity(
            Principal(tenant: .standard, user: words[0]), clientID: "pump", peerAddress: "10.1.2.3")
        let action: AccessAction =
            words[1] == "receive"
            ? .receive(topic: words[2], qos: 1)
            : .publish(topic: words[2], qos: 1, retain: words[1] == "retain")
        if case .allowed = compile(numbers(for: client)).judge(action, of: client) { return true }
        return false
    }
}
