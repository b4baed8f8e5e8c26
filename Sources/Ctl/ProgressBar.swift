import Base
import Glibc

/// Shows the progress of a long command on standard error, if that is a terminal.
struct ProgressBar {
    private static let width = 40

    private var isShown = false

    mutating func show(percent: Int) {
        guard isShown || percent < 100 else { return }
        let done = min(max(percent, 0), 100) * Self.width / 100
        let bar =
            String(repeating: "#", count: done) + String(repeating: ".", count: Self.width - done)
        show("[\(bar)] \(percent)%")
    }

    /// For work of an unknown size. The text must not get shorter.
    mutating func show(_ text: String) {
        guard isatty(STDERR_FILENO) == 1 else { return }
        StandardError.write("\r" + text)
        isShown = true
    }

    mutating func clear() {
        if exchange(&isShown, with: false) { StandardError.write("\r\u{1B}[K") }
    }
}
