import Policy
import Testing

@Suite("Secret files")
struct SecretFileTests {
    private static func utf16(_ text: String) -> [UInt8] {
        text.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
    }

    static let forms: [([UInt8], String?)] = [
        (Array("key".utf8), nil), (Array("key\n".utf8), nil),
        (Array("\u{FEFF}key".utf8), "has a byte order mark"),
        (Array("key\r\n".utf8), "has CRLF line endings"),
        (Array(" key \n\n".utf8), "has blank lines or extra spaces"),
        (utf16("\u{FEFF}key\r\n"), "is UTF-16"), (utf16("key"), "is UTF-16"),
        ([0xFE, 0xFF, 0, 0x6B, 0, 0x65, 0, 0x79], "is UTF-16"),
    ]

    @Test("every saved form gives the same secret", arguments: forms)
    func saved(bytes: [UInt8], addition: String?) throws {
        #expect(try SecretFile.line(bytes, path: "f") == "key")
        #expect(SecretFile.text(bytes) == Array("key\n".utf8))
        #expect(SecretFile.readings(bytes).last == Array("key".utf8))
        #expect(SecretFile.addition(in: bytes) == addition)
    }

    @Test("binary data is unchanged, and the exact bytes remain a reading")
    func exact() {
        let binary: [UInt8] = [0x30, 0x0D, 0x06, 0x09, 0x0A, 0x86, 0x20]
        #expect(SecretFile.text(binary) == binary)
        #expect(SecretFile.readings(binary) == [binary])
        #expect(SecretFile.readings(Array("key \n\n".utf8)).first == Array("key \n".utf8))
    }

    @Test("the error names why a file is not one secret")
    func errors() {
        let files: [([UInt8], String)] = [
            ([0x0A], "is empty"), (Array("a\nb".utf8), "has 2 lines"),
            ([0x61, 0xE9], "is neither UTF-8 nor UTF-16 text"),
        ]
        for (bytes, problem) in files {
            let error = #expect(throws: PolicyFileError.self) {
                try SecretFile.line(bytes, path: "f")
            }
            #expect(error?.problem == problem)
        }
    }
}
