import Base

/// An entry of a `PushMessage`, read in place. Its pointers are valid as long as the message is.
@usableFromInline
package struct PushedEntry {
    /// 0 for an unlogged QoS 0 message.
    @usableFromInline package let sequence: UInt64
    /// Empty if only the PUBREL remains to be sent.
    @usableFromInline package let record: UnsafeRawBufferPointer
    @usableFromInline package let subscriptionIDs: UnsafeBufferPointer<UInt32>
    @usableFromInline package let flags: PushFlags

    package init(
        sequence: UInt64, record: UnsafeRawBufferPointer,
        subscriptionIDs: UnsafeBufferPointer<UInt32>, flags: PushFlags
    ) {
        self.sequence = sequence
        self.record = record
        self.subscriptionIDs = subscriptionIDs
        self.flags = flags
    }

    package var copy: PushMessage.Entry {
        PushMessage.Entry(
            sequence: sequence, flags: flags, subscriptionIDs: Array(subscriptionIDs),
            record: Array(record))
    }
}

/// The entries that one frame pushes to one connection, read in place. `PushMessage` has the
/// layouts.
package struct PushedEntries {
    package let connectionToken: UInt64
    package let ownerEpoch: OwnerEpoch
    private var count: Int
    /// The record of all entries, if the frame has it only once.
    private var shared: UnsafeRawBufferPointer?
    /// Positioned at the first entry.
    private var start: FieldReader

    /// Reads the body of `MessageKind.inboxPush`. Returns nil if any part is malformed.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        self.init(&fields, shared: nil)
        guard fields.isComplete else { return nil }
    }

    /// Reads the body of `MessageKind.inboxPushShared`. Returns nil if any part is malformed.
    package static func shared(
        _ bytes: UnsafeRawBufferPointer, attached: UnsafeRawBufferPointer? = nil
    ) -> (record: UnsafeRawBufferPointer, pushes: [PushedEntries])? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let inline = fields.slice32()
        let record = attached ?? inline
        var pushes: [PushedEntries] = []
        while fields.isValid, fields.remaining > 0 {
            pushes.append(PushedEntries(&fields, shared: record))
        }
        return fields.isValid && !pushes.isEmpty ? (record, pushes) : nil
    }

    private init(_ fields: inout FieldReader, shared: UnsafeRawBufferPointer?) {
        connectionToken = fields.u64()
        ownerEpoch = OwnerEpoch(fields.u64())
        count = shared == nil ? Int(fields.u16()) : 1
        self.shared = shared
        start = fields
        for _ in 0..<count where fields.isValid {
            // The sequence and the flags, and then the subscription identifiers.
            _ = fields.slice(9)
            _ = fields.slice(Int(fields.u8()) * 4)
            if shared == nil { _ = fields.slice32() }
        }
    }

    /// Removes and returns the last entry if it lacks its record, which is then `record`.
    package mutating func removeLast(attaching record: UnsafeRawBufferPointer) -> PushedEntries? {
        var (last, fields) = (self, start)
        var isLacking = false
        for _ in 0..<count {
            last.start = fields
            _ = fields.u64()
            let flags = PushFlags(rawValue: fields.u8())
            _ = fields.slice(Int(fields.u8()) * 4)
            isLacking = fields.slice32().isEmpty && !flags.owesPubrel
        }
        guard isLacking else { return nil }
        count -= 1
        last.count = 1
        last.shared = record
        return last
    }

    /// Calls `body` with each entry until it returns false.
    package func forEach(_ body: (PushedEntry) -> Bool) {
        withUnsafeTemporaryAllocation(of: UInt32.self, capacity: Int(UInt8.max)) { ids in
            var fields = start
            for _ in 0..<count {
                let (sequence, flags, idCount) = (fields.u64(), fields.u8(), Int(fields.u8()))
                for position in 0..<idCount { ids[position] = fields.u32() }
                let entry = PushedEntry(
                    sequence: sequence, record: shared ?? fields.slice32(),
                    subscriptionIDs: UnsafeBufferPointer(rebasing: ids[..<idCount]),
                    flags: PushFlags(rawValue: flags))
                guard body(entry) else { return }
            }
        }
    }
}
