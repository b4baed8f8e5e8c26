import JSONCoding
import Sinks

extension JSONValue {
    /// The exported definition of a sink, in a form that a node stores with the same meaning.
    ///
    /// An exported bridge without `retained` sends no retained messages. A node would turn them on
    /// for a new bridge, or keep the value in `old`, the definition that this one replaces.
    func keepingMeaning(ofSink name: String, replacing old: JSONValue?) -> JSONValue {
        guard (try? SinkDefinition(name: name, json: encoded))?.leavesRetainedOpen == true,
            old == nil || old?["retained"] != nil
        else { return self }
        return setting("retained", to: .flag(false))
    }
}
