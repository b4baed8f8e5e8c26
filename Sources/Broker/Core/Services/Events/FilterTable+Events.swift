import Base
import Dist
import MQTT

extension FilterTable {
    /// Returns one of the receiver's filters that matches the topic, as the client subscribed to
    /// it. Returns an empty string if only the inbox knows the filters. This is a linear search, so
    /// call it only for events that a sink wants.
    func matchedFilter(_ topic: UnsafeRawBufferPointer, _ session: SessionHandle) -> String {
        let slots = session.pointee.filters.page(from: 0, limit: WorkerLimits.namedFiltersMax)
        for slot in slots {
            guard let whole = filter(slot: slot).map({ [UInt8]($0.filter) }) else {
                continue
            }
            let plain = SharedName(whole)?.filter ?? whole
            if plain.withUnsafeBytes({ TopicMatch.matches(filter: $0, topic: topic) }) {
                return String(decoding: whole, as: UTF8.self)
            }
        }
        return ""
    }
}
