/// Hides text that looks like a credential. Clients that were set up for another broker put tokens
/// into user names and client IDs, and callers of the API put keys into URLs.
///
/// The time is linear in the length of the text.
package enum CredentialMask {
    private typealias Bytes = ArraySlice<UInt8>

    private static let replacement = "[hidden]"
    /// The base64 of `{` and a quote, a space or a line break, with which a JWT begins.
    private static let tokenStarts = ["eyJ", "eyA", "ewo", "ew0"]
    /// What follows one of these, in any case, is a credential.
    private static let labels = [
        "password=", "passwd=", "secret=", "token=", "signature=", "sig=", "apikey=", "api_key=",
        "accesskey=", "bearer ", #"password":""#, #"secret":""#, #"token":""#,
    ]
    /// The length from which a word may be a key or a token.
    private static let secretBytesMin = 32

    /// Replaces JWTs, keys that Apus generated, and the values of parameters such as `token=`.
    package static func apply(to text: String) -> String {
        guard text.utf8.count >= secretBytesMin || text.utf8.contains(where: isLabelEnd) else {
            return text
        }
        let bytes = replaceWords(in: Array(text.utf8)[...], of: isTokenByte, from: tokenStart)
        return String(decoding: replaceLabelledValues(in: bytes), as: UTF8.self)
    }

    /// Also replaces long words of letters and digits. A user name that was refused identifies
    /// nobody, and may be an opaque token.
    package static func apply(toRefusedName name: String) -> String {
        let bytes = replaceWords(in: Array(apply(to: name).utf8)[...], of: isAlphanumeric) {
            $0.count >= secretBytesMin && $0.contains(where: isDigit) ? $0.startIndex : nil
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Replaces the end of each word for which `start` returns an index.
    private static func replaceWords(
        in bytes: Bytes, of isPart: (UInt8) -> Bool, from start: (Bytes) -> Int?
    ) -> Bytes {
        var (result, rest) = (Bytes(), bytes)
        while !rest.isEmpty {
            let word = rest.prefix(while: isPart)
            if let index = start(word) {
                result += word[..<index]
                result += replacement.utf8
            } else {
                result += word
            }
            result += rest.dropFirst(word.count).prefix(1)
            rest = rest.dropFirst(word.count + 1)
        }
        return result
    }

    private static func tokenStart(in word: Bytes) -> Int? {
        let dot = UInt8(ascii: ".")
        let headerEnd = word.lastIndex(of: dot).flatMap { word[..<$0].lastIndex(of: dot) } ?? 0
        return word.indices.dropLast(secretBytesMin).first { index in
            let rest = word[index...]
            if rest.starts(with: "apus_".utf8) {
                let secret = rest.dropFirst(5).prefix(secretBytesMin)
                return secret.count == secretBytesMin && secret.allSatisfy(isAlphanumeric)
            }
            // The shortest header, {"alg":"HS256"}, takes 20 bytes.
            return index < headerEnd && tokenStarts.contains { rest.starts(with: $0.utf8) }
                && !rest.prefix(20).contains(dot)
        }
    }

    private static func replaceLabelledValues(in bytes: Bytes) -> Bytes {
        var (result, rest) = (Bytes(), bytes)
        while let byte = rest.popFirst() {
            result.append(byte)
            if byte == UInt8(ascii: "/"), ends(result, with: "://"),
                let end = rest.prefix(while: { !"/ ".utf8.contains($0) }).lastIndex(of: 0x40)
            {
                // The user and password of a URL end at its "@".
                result += replacement.utf8
                rest = rest[end...]
            }
            guard isLabelEnd(byte), labels.contains(where: { ends(result, with: $0) }) else {
                continue
            }
            let value = rest.prefix { !"&; '\"".utf8.contains($0) }
            if !value.isEmpty { result += replacement.utf8 }
            rest = rest.dropFirst(value.count)
        }
        return result
    }

    private static func ends(_ bytes: Bytes, with label: String) -> Bool {
        bytes.suffix(label.utf8.count).elementsEqual(label.utf8) { $0 | 0x20 == $1 | 0x20 }
    }

    private static func isLabelEnd(_ byte: UInt8) -> Bool {
        #"= "/"#.utf8.contains(byte)
    }

    private static func isDigit(_ byte: UInt8) -> Bool { byte &- UInt8(ascii: "0") < 10 }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        isDigit(byte) || (byte | 0x20) &- UInt8(ascii: "a") < 26
    }

    private static func isTokenByte(_ byte: UInt8) -> Bool {
        isAlphanumeric(byte) || "-_.=".utf8.contains(byte)
    }
}
