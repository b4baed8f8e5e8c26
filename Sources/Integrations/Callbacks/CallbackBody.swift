import Base
import Policy

/// Writes the JSON object of a callback request. Loops do this for every action, to look it up in
/// the cache, so it avoids the cost of `JSONEncoder`. Equal requests have equal bytes.
struct CallbackBody {
    private var text: [UInt8] = []

    init() { text.reserveCapacity(256) }

    var bytes: [UInt8] { (text.isEmpty ? Array("{".utf8) : text) + "}".utf8 }

    /// Omits the field if `value` is nil.
    mutating func add(_ name: String, _ value: String?) {
        guard let value else { return }
        begin(name)
        if value.utf8.allSatisfy({ $0 >= 0x20 && $0 < 0x7F && $0 != 0x22 && $0 != 0x5C }) {
            text.append(0x22)
            text += value.utf8
            text.append(0x22)
        } else {
            text += value.quotedForJSON.utf8
        }
    }

    /// `json` must be a valid JSON value.
    mutating func add(_ name: String, json: some Sequence<UInt8>) {
        begin(name)
        text += json
    }

    private mutating func begin(_ name: String) {
        text += text.isEmpty ? "{\"".utf8 : ",\"".utf8
        text += name.utf8
        text += "\":".utf8
    }
}
