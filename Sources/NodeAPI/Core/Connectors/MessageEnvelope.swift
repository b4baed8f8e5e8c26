import Base
import Policy

/// A will or a delayed message together with the identity of its client. The inbox stores these
/// bytes without reading them, so that any node can authorize the message when it is due.
///
/// ```
///   0xFF | identity bytes32 | message record
/// ```
/// A message of the API, or a will from before `ClusterVersion.isolation`, is only its record.
package struct MessageEnvelope {
    private static let marker: UInt8 = 0xFF

    package private(set) var identity: [UInt8]?
    /// The position of the message record in the stored bytes.
    package private(set) var recordOffset = 0

    package static func wrap(
        _ record: inout [UInt8], of client: ClientIdentity,
        certificate: [CertificateFingerprint] = [], on node: NodeID
    ) {
        var writer = ByteWriter(capacity: 128 + record.count)
        writer.append(marker)
        writer.append(bigEndian: UInt32(0))
        let start = writer.count
        client.encode(acceptedBy: node, certificate: certificate, into: &writer)
        writer.patch(bigEndian: UInt32(writer.count - start), at: 1)
        writer.append(record)
        record = writer.array
    }

    package init(_ stored: [UInt8]) {
        guard stored.first == Self.marker else { return }
        var reader = ByteReader(offset: 1, end: stored.count)
        guard let range = stored.withRawSpan({ try? reader.takeLengthPrefixed32($0).range })
        else { return }
        (identity, recordOffset) = (Array(stored[range]), range.upperBound)
    }

    package var hasIdentity: Bool { identity != nil }

    /// The fingerprints of the client's certificate; empty if none is stored.
    package var certificate: [CertificateFingerprint] {
        identity?.withRawSpan { ClientIdentity.certificate(in: $0) } ?? []
    }

    /// The node that accepted the client. An identity begins with it.
    package var node: NodeID? {
        identity?.withRawSpan { bytes in
            var reader = ByteReader(bytes)
            return try? NodeID(reader.readUInt64(bytes))
        }
    }

    /// The user follows the node.
    package var user: [UInt8]? {
        identity?.withRawSpan { bytes in
            var reader = ByteReader(offset: min(8, bytes.byteCount), end: bytes.byteCount)
            return try? bytes.array(reader.takeLengthPrefixed32(bytes))
        }
    }
}
