import Base
import Policy

/// The value of `gatherEvents`.
package enum EventGathering: Equatable, Sendable {
    case auto
    /// `true`: like `auto`, and at least `alwaysInterval` whatever the clients wait for.
    case always
    case never
    case every(Duration)

    package static let alwaysInterval = Duration.microseconds(250)
    /// A replicated message waits for several intervals, and a route lease lasts only a second.
    package static let intervalMax = Duration.milliseconds(10)

    init?(_ text: String) {
        if let flag = Units.flag(text) {
            self = flag ? .always : .never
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
        case .always: "true"
        case .never: "false"
        case .every(let interval): Units.text(duration: interval)
        }
    }
}
