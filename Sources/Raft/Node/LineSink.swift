/// The severity of a log message.
package enum LineLevel: Int, Comparable, Sendable {
    case debug = 0
    case info = 1
    case warning = 2
    case error = 3

    package static func < (left: LineLevel, right: LineLevel) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// Receives a replica's log messages. If there is no writer, the message text is never built.
package struct LineSink {
    private let write: ((LineLevel, String) -> Void)?

    package static var none: LineSink { LineSink(write: nil) }

    package init(write: ((LineLevel, String) -> Void)?) { self.write = write }

    @inline(__always)
    func debug(_ line: @autoclosure () -> String) { if let write { write(.debug, line()) } }
    @inline(__always)
    func info(_ line: @autoclosure () -> String) { if let write { write(.info, line()) } }
    @inline(__always)
    func warning(_ line: @autoclosure () -> String) { if let write { write(.warning, line()) } }
    @inline(__always)
    func error(_ line: @autoclosure () -> String) { if let write { write(.error, line()) } }
}
