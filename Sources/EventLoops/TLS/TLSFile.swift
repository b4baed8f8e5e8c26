import Base
import COpenSSL

/// A PEM file, read once. Its errors name the file and a remedy.
struct TLSFile {
    /// The maximum file size in bytes. Certificates and keys are small, but revocation lists may be
    /// large.
    static let bytesMax = 16 << 20

    let path: String
    let bytes: [UInt8]
    private let remedy: String

    init(_ path: String, remedy: String) throws(TLSError) {
        self.path = path
        let saved: [UInt8]
        do throws(FileError) {
            saved = try FileBytes.read(path, limit: Self.bytesMax)
        } catch {
            throw TLSError(file: path, problem: error.problem, remedy: remedy)
        }
        bytes = PEMEncoding.normalized(saved)
        self.remedy =
            PEMEncoding.isDER(saved)
            ? "the file is binary (DER or PKCS #12), so convert it to PEM with openssl" : remedy
    }

    /// All certificates, in order; the caller frees them.
    func certificates() throws(TLSError) -> [OpaquePointer] {
        try blocks("CERTIFICATE", named: "certificate", free: { X509_free($0) }) {
            PEM_read_bio_X509($0, nil, nil, nil)
        }
    }

    /// All revocation lists; the caller frees them.
    func revocationLists() throws(TLSError) -> [OpaquePointer] {
        try blocks("X509 CRL", named: "revocation list", free: { X509_CRL_free($0) }) {
            PEM_read_bio_X509_CRL($0, nil, nil, nil)
        }
    }

    /// The private key; the caller frees it.
    func key(password: String?) throws(TLSError) -> OpaquePointer {
        let scalars = (password ?? "").unicodeScalars
        if let key = decrypt(String(scalars)) { return key }
        // Try both, because `openssl -passout file:` makes a byte order mark part of the password.
        if scalars.first == "\u{FEFF}", let key = decrypt(String(scalars.dropFirst())) {
            return key
        }
        guard String(decoding: bytes, as: UTF8.self).contains("ENCRYPTED") else {
            throw TLSError(file: path, problem: "no PEM private key found", remedy: remedy)
        }
        throw TLSError(
            file: path,
            problem: "the key is encrypted" + (password == nil ? "" : " with a different password"),
            remedy: scalars.contains("\0")
                ? "the listener's keyPasswordFile looks like UTF-16, so save it as UTF-8"
                : "put its password in the listener's keyPasswordFile")
    }

    private func decrypt(_ password: String) -> OpaquePointer? {
        withMemory { memory in
            password.withCString {
                // Without a callback, OpenSSL uses the user argument as the password.
                PEM_read_bio_PrivateKey(memory, nil, nil, UnsafeMutableRawPointer(mutating: $0))
            }
        }
    }

    /// Returns every block with this label, or throws. A CA or a CRL is never dropped silently.
    private func blocks(
        _ label: String, named name: String, free: (OpaquePointer) -> Void,
        read: (OpaquePointer?) -> OpaquePointer?
    ) throws(TLSError) -> [OpaquePointer] {
        var blocks: [OpaquePointer] = []
        let isAtEnd = withMemory { memory in
            while let next = read(memory) { blocks.append(next) }
            return apus_tls_error_reason(ERR_peek_last_error()) == PEM_R_NO_START_LINE
        }
        // OpenSSL skips a block whose BEGIN line is damaged or indented, and the block after a
        // missing END line.
        let expected = max(
            lineCount("-----BEGIN \(label)-----"), lineCount("-----END \(label)-----"))
        let isComplete = bytes.isEmpty || (isAtEnd && blocks.count >= expected)
        guard isComplete else {
            blocks.forEach(free)
            throw TLSError(
                file: path,
                problem: "a PEM \(name) is damaged (\(blocks.count) could be read)",
                remedy: "repair or remove it")
        }
        guard !blocks.isEmpty else {
            throw TLSError(file: path, problem: "no PEM \(name) found", remedy: remedy)
        }
        return blocks
    }

    private func lineCount(_ marker: String) -> Int {
        bytes.split(separator: UInt8(ascii: "\n")).count { line in
            line.drop { $0 <= UInt8(ascii: " ") }.starts(with: marker.utf8)
        }
    }

    /// Calls `body` with a BIO over the bytes.
    private func withMemory<R>(_ body: (OpaquePointer?) -> R) -> R {
        bytes.withUnsafeBytes { buffer in
            let memory = apus_tls_memory(buffer.baseAddress, Int32(buffer.count))
            defer {
                BIO_free(memory)
                ERR_clear_error()
            }
            return body(memory)
        }
    }
}

extension WallTime {
    /// Converts a date from a certificate or a revocation list.
    init?(_ time: UnsafePointer<ASN1_TIME>?) {
        var days: Int32 = 0
        var seconds: Int32 = 0
        // A nil start time means the current time.
        guard let time, ASN1_TIME_diff(&days, &seconds, nil, time) == 1 else { return nil }
        let left = Int64(days) * 86_400 + Int64(seconds)
        let end = Int64(clamping: System.wallTime.milliseconds) + left * 1_000
        self.init(milliseconds: UInt64(Swift.max(end, 0)))
    }
}
