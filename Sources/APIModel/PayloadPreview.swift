/// The start of a payload in a response: as text if it is UTF-8, and otherwise in base64.
struct PayloadPreview {
    let text, base64: String?
    /// True or nil.
    let truncated: Bool?

    /// `size` is that of the whole payload.
    init(_ start: [UInt8], of size: Int) {
        truncated = size > start.count ? true : nil
        // The cut may be inside a character, which has up to four bytes.
        let cuts = 0...(truncated == nil ? 0 : min(3, start.count / 2))
        text = cuts.lazy.compactMap { String(validating: start.dropLast($0), as: UTF8.self) }.first
        base64 = text == nil ? start.base64 : nil
    }
}
