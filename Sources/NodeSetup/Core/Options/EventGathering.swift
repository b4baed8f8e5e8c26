import Base
import Policy

/// The value of `gatherEvents`.
package enum EventGathering: Equatable, Sendable {
    /// Also written as `true`.
    case auto
    case never
    case every(Duration)

    /// A replicated message waits for several intervals, and a route lease lasts only a second.
    package static let intervalMax = Duration.milliseconds(10)

    init?(_ text: String) {
        if let flag = Units.flag(text) {
            self = flag ? .auto : .never
        } else if let interval = Units.duration(text), interval <= Self.intervalMax {
            self = interval == .zero ? .never : .every(interval)
        } else if text == "auto" {
            self = .auto
        } else {
            return nil
        }
    }

    var text: String {
        switch self {
        case .auto: "auto"
        case .never: "false"
        case .every(let interval): Units.text(duration: interval)
        }
    }
}
