import Base

extension RangeMachine {
    /// Loads one scan of the state store, whose keys begin with the store's number. Returns the key
    /// at which the next scan starts, or nil if no needed row is left before `end`.
    package func load(_ rows: StateRows, before end: [UInt8]?) -> [UInt8]? {
        rows.forEach { key, value in load(key: key.extracting(1..<key.byteCount), value: value) }
        guard let next = rows.next else { return nil }
        let wanted = [next[0]] + nextKeyToLoad
        guard KeyOrder.compare(next, wanted) < 0 else { return next }
        return end.map { KeyOrder.compare(wanted, $0) < 0 } == false ? nil : wanted
    }
}
