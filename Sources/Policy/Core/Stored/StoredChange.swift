import Base

/// One change in a batch. A batch is applied in order, and completely or not at all.
///
/// ```
///   batch:   count u16 | changes
///   change:  key: length u16, bytes | condition u8 | revision u64 (condition 3 only)
///            | 0 delete, 1 put, 2 annotate u8 | value: length u32, bytes (not for a delete)
/// ```
package struct StoredChange: Equatable, Sendable {
    /// What must be true of the record for the batch to be applied.
    package enum Condition: Equatable, Sendable {
        case always
        case absent
        case present
        case revision(UInt64)

        /// `current` is the record's revision, or nil if there is no record.
        package func holds(_ current: UInt64?) -> Bool {
            switch self {
            case .always: true
            case .absent: current == nil
            case .present: current != nil
            case .revision(let expected): current == expected
            }
        }
    }

    package let key: StoredKey
    /// Nil deletes the record.
    package let value: [UInt8]?
    package let condition: Condition
    /// See `annotate`.
    var keepsRevision = false

    /// Creates or replaces a record. Throws if the record is invalid. Rules are parsed for that.
    package static func put(
        _ record: some StoredRecord, if condition: Condition = .always
    ) throws(StoredRecordError) -> StoredChange {
        if let problem = record.problem { throw StoredRecordError(description: problem) }
        return StoredChange(key: record.key, value: record.value, condition: condition)
    }

    /// Replaces the record that has `revision`, and keeps that revision. What a node notes in a
    /// record never fails an operator's condition. Before `ClusterVersion.budgets` it is a put.
    package static func annotate(_ record: some StoredRecord, revision: UInt64) -> StoredChange {
        StoredChange(
            key: record.key, value: record.value, condition: .revision(revision),
            keepsRevision: true)
    }

    /// Records that a tenant has had a stream, so that the prefixes of replays keep their meaning.
    /// The record has no name and no value, and is in no list of streams.
    package static func rememberStreams(of tenant: TenantName) -> StoredChange {
        StoredChange(key: .stream("", in: tenant), value: [], condition: .always)
    }

    /// Deletes a record. Unless the condition says otherwise, the record need not exist.
    package static func delete(_ key: StoredKey, if condition: Condition = .always) -> StoredChange
    {
        StoredChange(key: key, value: nil, condition: condition)
    }

    /// Whether a batch is within the limits of `StoredLimits`. Only such a batch can be encoded.
    package static func fits(_ batch: [StoredChange]) -> Bool {
        batch.count <= StoredLimits.batchChangesMax
            && batch.allSatisfy { $0.key.bytes.count <= StoredKey.bytesMax }
            && batch.reduce(0) { $0 + ($1.value?.count ?? 0) } <= StoredLimits.batchBytesMax
    }

    /// Encodes a batch. One that does not fit becomes bytes that `decode` rejects.
    package static func encode(_ batch: [StoredChange], into writer: inout ByteWriter) {
        guard fits(batch) else { return writer.append(bigEndian: UInt16.max) }
        writer.append(bigEndian: UInt16(batch.count))
        for change in batch {
            writer.append(lengthPrefixed16: change.key.bytes)
            switch change.condition {
            case .always: writer.append(0)
            case .absent: writer.append(1)
            case .present: writer.append(2)
            case .revision(let revision):
                writer.append(3)
                writer.append(bigEndian: revision)
            }
            writer.append(change.value == nil ? 0 : change.keepsRevision ? 2 : 1)
            if let value = change.value { writer.append(lengthPrefixed32: value.span.bytes) }
        }
    }

    package static func decode(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> [StoredChange] {
        let count = Int(try reader.readUInt16(bytes))
        guard count <= StoredLimits.batchChangesMax else { throw ByteShortage() }
        var batch: [StoredChange] = []
        for _ in 0..<count {
            let keyBytes = bytes.array(try reader.takeLengthPrefixed16(bytes))
            guard let key = StoredKey(bytes: keyBytes[...]) else { throw ByteShortage() }
            let condition: Condition
            switch try reader.readUInt8(bytes) {
            case 0: condition = .always
            case 1: condition = .absent
            case 2: condition = .present
            case 3: condition = .revision(try reader.readUInt64(bytes))
            default: throw ByteShortage()
            }
            let action = try reader.readUInt8(bytes)
            let value = action != 0 ? bytes.array(try reader.takeLengthPrefixed32(bytes)) : nil
            batch.append(
                StoredChange(
                    key: key, value: value, condition: condition, keepsRevision: action == 2))
        }
        return batch
    }
}
