import Base
import Policy
import Testing

@Suite("The identity that a will or a delayed message stores")
struct StoredIdentityTests {
    @Test("the fingerprints of a certificate follow the listener", arguments: [0, 1, 3])
    func certificate(count: Int) throws {
        let client = ClientIdentity(
            Principal(tenant: .standard, user: "u"), clientID: "c", address: nil, listener: "l")
        let fingerprints = (0..<count).compactMap {
            CertificateFingerprint(bytes: [UInt8](repeating: UInt8($0), count: 32))
        }
        var writer = ByteWriter()
        client.encode(acceptedBy: NodeID(9), certificate: fingerprints, into: &writer)
        let bytes = writer.array
        let head = "0000000000000009" + "0000000175" + "00" + "00000000" + "00" + "000000016c"
        #expect(String(hexEncoding: bytes) == head + fingerprints.map(\.description).joined())
        #expect(bytes.withRawSpan { ClientIdentity.certificate(in: $0) } == fingerprints)
        let read = bytes.withRawSpan {
            try? ClientIdentity($0, tenant: .standard, clientID: "c", on: NodeID(9))
        }
        #expect(read == client && read?.listener == "l")
    }
}
