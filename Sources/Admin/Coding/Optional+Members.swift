import Base
import MQTT

/// Checks of the optional members of a request body. `name` is the member's name for the error.
extension Optional<Int> {
    package func checked(_ name: String, _ range: ClosedRange<Int>) throws(Problem) -> Int? {
        guard let self, !range.contains(self) else { return self }
        throw .member(name, "an integer from \(range.lowerBound) to \(range.upperBound)")
    }

    /// The member `qos`, which is 0 if absent.
    package func checkedQoS() throws(Problem) -> QoS {
        QoS(rawValue: UInt8(try checked("qos", 0...2) ?? 0)) ?? .atMostOnce
    }
}

extension Optional<String> {
    package func decodedBase64(_ name: String) throws(Problem) -> [UInt8]? {
        guard let self else { return nil }
        guard let bytes = Base64.decode(Array(self.utf8)) else { throw .member(name, "base64") }
        return bytes
    }
}
