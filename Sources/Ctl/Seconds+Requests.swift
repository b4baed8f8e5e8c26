import CommandLines
import JSONCoding

extension Seconds {
    /// In seconds. A timeout outside this range is most likely a mistaken unit.
    private static let timeouts: ClosedRange<Double> = 0.001...86_400

    package static let timeoutProblem = "--timeout must be from 1ms to 1d"

    var json: JSONValue { .integer(count) }

    package var isValidTimeout: Bool { Self.timeouts.contains(value) }

    /// An age from which data is deleted needs a unit: whoever writes 30 may mean days.
    func deletionAge(_ option: String) throws(CtlError) -> JSONValue {
        guard hasUnit || value == 0 else {
            throw CtlError(
                .usage, "\(option) deletes data, so it needs a unit, as in \(count)d")
        }
        return json
    }
}
