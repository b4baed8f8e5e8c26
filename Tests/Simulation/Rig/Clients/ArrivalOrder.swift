/// Checks that one receiver gets the messages of each publisher and QoS in the order in which they
/// were sent, whatever their topics are.
struct ArrivalOrder {
    private var newest: [String: (number: Int, payload: String)] = [:]

    /// Records the first copy of a message. Returns a later message that has arrived before it.
    /// Messages with different values of `key` have no order.
    mutating func record(_ payload: String, key: String = "", _ journal: Journal) -> String? {
        guard let (sequence, number) = journal.position(of: payload) else { return nil }
        let name = "\(sequence) \(key)"
        if let last = newest[name], last.number > number {
            if journal.denied.contains(payload) { return nil }
            return journal.mayBeRenewed(payload, after: last.number) ? nil : last.payload
        }
        newest[name] = (number, payload)
        return nil
    }
}
