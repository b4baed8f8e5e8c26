import Base
import Policy

/// Signs webhook requests with HMAC-SHA256, as the Standard Webhooks specification defines.
package struct WebhookSigner: Sendable {
    package static let secretBytesMin = 16
    package static let secretsMax = 8
    /// Marks a secret in base64.
    private static let encodedPrefix = "whsec_"

    private var secrets: [[UInt8]] = []

    /// A signer without secrets, which adds no signature.
    package init() {}

    /// Parses a file with one secret per line. Error messages never quote the file.
    package init(_ text: [UInt8], path: String) throws(PolicyFileError) {
        let remedy = "create a secret with: echo whsec_$(openssl rand -base64 32)"
        for line in try TextFile.entries(text, path: path) {
            let bytes = Array(line.text.utf8)
            let isEncoded = line.text.hasPrefix(Self.encodedPrefix)
            let encoded = Array(bytes.dropFirst(Self.encodedPrefix.utf8.count))
            guard let secret = isEncoded ? Base64.decode(encoded) : bytes else {
                throw line.error("has no valid base64 after \(Self.encodedPrefix)", remedy)
            }
            guard secret.count >= Self.secretBytesMin else {
                throw line.error("is shorter than \(Self.secretBytesMin) bytes", remedy)
            }
            guard secrets.count < Self.secretsMax else {
                throw line.error("exceeds the limit of \(Self.secretsMax) secrets", "remove one")
            }
            secrets.append(secret)
        }
        guard !secrets.isEmpty else {
            throw PolicyFileError(path: path, problem: "has no secret", remedy: remedy)
        }
    }

    /// The headers that identify and sign a request. `seconds` is the time since 1970.
    package func headers(id: String, seconds: UInt64, body: [UInt8]) -> [(
        name: String, value: String
    )] {
        let headers = [("webhook-id", id), ("webhook-timestamp", String(seconds))]
        guard !secrets.isEmpty else { return headers }
        let signed = Array("\(id).\(seconds).".utf8) + body
        let signatures = secrets.map { secret in
            let digest = KeyedDigest.hmacSHA256(key: secret, signed)
            return "v1," + String(decoding: Base64.encode(digest), as: UTF8.self)
        }
        return headers + [("webhook-signature", signatures.joined(separator: " "))]
    }
}
