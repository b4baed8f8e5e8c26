import Glibc

// Only full Foundation has equivalents of these, and it would link ICU.

extension String {
    /// The number with a fixed count of decimal places.
    package init(_ value: Double, decimals: Int) {
        let capacity = 512
        self.init(unsafeUninitializedCapacity: capacity) { buffer in
            let count = withVaList([Int32(decimals), value]) {
                vsnprintf(buffer.baseAddress, capacity, "%.*f", $0)
            }
            return Swift.min(Swift.max(Int(count), 0), capacity - 1)
        }
    }

    /// The text, cut or filled with spaces to this width.
    package func fitted(to width: Int) -> String {
        prefix(width) + String(repeating: " ", count: Swift.max(width - count, 0))
    }
}

extension StringProtocol {
    var withoutOuterSpace: String {
        String(drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }
}
