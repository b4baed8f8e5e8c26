import Base

/// What the API and the event `connected` show of a client's certificate.
package struct CertificateSummary: Equatable, Sendable, WireRecord {
    /// The issuer of a certificate chooses its texts, so they are cut to this many characters.
    private static var textMax: Int { 512 }

    /// Both are in lower-case hexadecimal digits.
    package private(set) var sha256, serial: String
    package private(set) var issuer: String
    /// In milliseconds since 1970.
    package private(set) var expiresAt: UInt64

    package init(sha256: String, serial: String, issuer: String, expiresAt: UInt64) {
        self.sha256 = sha256
        self.serial = String(serial.prefix(Self.textMax))
        self.issuer = String(issuer.unicodeScalars.prefix(Self.textMax))
        self.expiresAt = expiresAt
    }

    var json: JSONObjectWriter {
        var object = JSONObjectWriter()
        object.add("sha256", sha256)
        object.add("serial", serial)
        object.add("issuer", issuer)
        object.add("expiresAt", number: expiresAt)
        return object
    }

    package static var blank: Self { Self(sha256: "", serial: "", issuer: "", expiresAt: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&sha256)
        wire.field(&serial)
        wire.field(&issuer)
        wire.field(&expiresAt)
    }
}
