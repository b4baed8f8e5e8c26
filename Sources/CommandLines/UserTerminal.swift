import Glibc

/// What help and completion need to know about the user's terminal.
package struct UserTerminal: Sendable {
    private static let standardColumns = 80

    let columns: Int
    /// The name of the login shell, such as `zsh`.
    let shell: String?

    package init(columns: Int = standardColumns, shell: String? = nil) {
        self.columns = columns
        self.shell = shell
    }

    /// Reads `COLUMNS`, or else the size of standard output, and `SHELL`.
    package static var current: UserTerminal {
        UserTerminal(
            columns: variable("COLUMNS").flatMap { Int($0) } ?? windowColumns ?? standardColumns,
            shell: variable("SHELL")?.split(separator: "/").last.map(String.init))
    }

    private static func variable(_ name: String) -> String? {
        getenv(name).map { String(cString: $0) }
    }

    private static var windowColumns: Int? {
        var size = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else {
            return nil
        }
        return Int(size.ws_col)
    }
}
