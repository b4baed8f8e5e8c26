import Base

extension IPAddress {
    /// Parses the address of a peer that is written with its port, such as `[::1]:1883`.
    package init?(peer text: String) {
        guard let colon = text.lastIndex(of: ":") else { return nil }
        self.init(String(text[..<colon].filter { $0 != "[" && $0 != "]" }))
    }
}
