import Base
import KV

/// A small state machine for tests. It keeps a list of numbers per key, and commands append to the
/// lists.
///
/// ```
///   command:  0 append | key length u16 | key | number u64     result: list position u32
///             2 timed append: as above, then milliseconds u64; appends when that time is due
///   query:    0 list | key length u16 | key    response: number u64 ...
///             1 all keys                       response: (key length u16 | key | count u32) ...
///             2 list, read from the engine     response: number u64 ...
///   message:  any bytes; it is only counted
///   rows:     key -> number u64 ...
///             key | FF | at u64 | number u64 -> empty (a timer)
///   summary:  digest u64
/// ```
package final class JournalMachine: RangeMachine {
    package private(set) var lists: [[UInt8]: [UInt64]] = [:]
    /// Appends that are not due yet.
    package private(set) var timers: [Timer] = []
    package private(set) var messages = 0
    /// This machine copies nothing incrementally. Tests clear the flag to simulate an unfinished
    /// copy.
    package var isWhole = true
    private var split: (stepsLeft: Int, wasWhole: Bool)?
    /// The number of `takeBackUsage` calls. The machine counts no usage, but a host must call it
    /// exactly once.
    package private(set) var usageReturns = 0
    /// The log position of each applied command.
    package private(set) var positions: [(index: UInt64, ordinal: UInt32)] = []
    /// A digest of all applied commands and their positions. It is equal on replicas that have
    /// applied the same entries.
    package private(set) var digest: UInt64 = 0
    /// The queries that are waiting for a storage read, by token.
    private var pending: [UInt64: QueryTicket] = [:]
    private var nextToken: UInt64 = 1

    package struct Timer: Equatable {
        var at: UInt64
        var key: [UInt8]
        var number: UInt64

        /// The timer's row key. It sorts after the row of `key` and before the rows of any later
        /// key.
        var row: [UInt8] {
            var writer = ByteWriter()
            writer.append(key)
            writer.append(Self.mark)
            writer.append(bigEndian: at)
            writer.append(bigEndian: number)
            return writer.array
        }

        static let mark: UInt8 = 0xFF
        static let tailCount = 17

        /// Returns nil if the row is not a timer row.
        package init?(row: [UInt8]) {
            let start = row.count - Self.tailCount
            guard start > 0, row[start] == Self.mark else { return nil }
            let numbers = row[(start + 1)...].reduce(into: [UInt64]()) { numbers, byte in
                numbers.append((numbers.last ?? 0) << 8 | UInt64(byte))
            }
            self.init(at: numbers[7], key: Array(row[..<start]), number: numbers[15])
        }

        init(at: UInt64, key: [UInt8], number: UInt64) {
            self.at = at
            self.key = key
            self.number = number
        }
    }

    package init() {}

    private func note(_ position: ApplyPosition, _ what: UInt64) {
        for part in [
            position.index, UInt64(position.ordinal), position.time.milliseconds, position.term,
            position.epoch.rawValue, what,
        ] {
            var mixer = SeededRandom(seed: digest ^ part)
            digest = mixer.next()
        }
    }

    package static func append(
        _ key: [UInt8], _ number: UInt64, at time: UInt64? = nil,
        into writer: inout ByteWriter
    ) {
        writer.append(time != nil ? 2 : 0)
        writer.append(lengthPrefixed16: key)
        writer.append(bigEndian: number)
        if let time { writer.append(bigEndian: time) }
    }

    package func apply(_ command: RawSpan, at position: ApplyPosition, output: MachineOutput) {
        invariant(split == nil, "a machine got input in the middle of its split")
        positions.append((position.index, position.ordinal))
        note(position, UInt64(command.byteCount))
        var reader = ByteReader(command)
        do throws(ByteShortage) {
            let kind = try reader.readUInt8(command)
            let key = command.array(try reader.takeLengthPrefixed16(command))
            let number = try reader.readUInt64(command)
            if kind == 2 {
                let timer = Timer(at: try reader.readUInt64(command), key: key, number: number)
                timers.append(timer)
                output.writes.put(key: timer.row, value: [])
                return
            }
            output.result.append(bigEndian: UInt32(lists[key]?.count ?? 0))
            add(number, to: key, output)
        } catch {
            output.result.append(0xFF)
        }
    }

    private func add(_ number: UInt64, to key: [UInt8], _ output: MachineOutput) {
        lists[key, default: []].append(number)
        var value = ByteWriter()
        for number in lists[key, default: []] { value.append(bigEndian: number) }
        output.writes.put(key: key, value: value.array)
    }

    package func applyDue(at position: ApplyPosition, output: MachineOutput) {
        // Apply one timer per call, the smallest possible slice. Choose it by number, because the
        // order in memory is not replicated.
        let due = timers.indices.filter { timers[$0].at <= position.time.milliseconds }
        guard let index = due.min(by: { timers[$0].number < timers[$1].number }) else { return }
        let timer = timers.remove(at: index)
        note(position, timer.number)
        output.writes.delete(key: timer.row)
        add(timer.number, to: timer.key, output)
    }

    package var nextDue: WallTime {
        timers.map(\.at).min().map { WallTime(milliseconds: $0) } ?? .distantFuture
    }

    package func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
        invariant(split == nil, "a machine got input in the middle of its split")
        var reader = ByteReader(query)
        do throws(ByteShortage) {
            let kind = try reader.readUInt8(query)
            if kind == 1 {
                output.respond(ticket) { writer in
                    for (key, list) in lists {
                        writer.append(lengthPrefixed16: key)
                        writer.append(bigEndian: UInt32(list.count))
                    }
                }
                return
            }
            let key = query.array(try reader.takeLengthPrefixed16(query))
            if kind == 2 {
                pending[nextToken] = ticket
                output.read(nextToken, keys: [key])
                nextToken += 1
                return
            }
            output.respond(ticket) { writer in
                for number in lists[key] ?? [] { writer.append(bigEndian: number) }
            }
        } catch {
            output.respond(ticket) { $0.append(0xFF) }
        }
    }

    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from address: WorkerAddress, output: MachineOutput
    ) {
        messages += 1
    }

    package func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {
        guard let ticket = pending.removeValue(forKey: token) else { return }
        output.respond(ticket) { $0.append(values[0] ?? []) }
    }

    package func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {}

    package func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput
    ) { note(position, node.rawValue ^ epoch.rawValue) }

    package var summary: [UInt8] {
        var writer = ByteWriter()
        writer.append(bigEndian: digest)
        return writer.array
    }

    package func load(summary: RawSpan) {
        var reader = ByteReader(summary)
        digest = (try? reader.readUInt64(summary)) ?? 0
    }

    package func load(key: RawSpan, value: RawSpan) {
        if let timer = Timer(row: key.array) { return timers.append(timer) }
        var reader = ByteReader(value)
        while let number = try? reader.readUInt64(value) {
            lists[key.array, default: []].append(number)
        }
    }

    package func releaseUsage() { usageReturns += 1 }

    package func splitKey(near key: [UInt8]) -> [UInt8]? {
        lists.keys.filter { KeyOrder.compare($0, key) >= 0 }
            .min { KeyOrder.compare($0, $1) < 0 }
    }

    package var size: RangeSize {
        RangeSize(
            bytes: UInt64(lists.values.reduce(0) { $0 + 8 * $1.count }), keys: UInt64(lists.count))
    }

    package var middleKey: [UInt8]? {
        let keys = lists.keys.sorted { KeyOrder.compare($0, $1) < 0 }
        return keys.count < 2 ? nil : keys[keys.count / 2]
    }

    /// Divides the state at once, so that replicas can be compared at any time, but takes one step
    /// for each key that moved.
    package func beginSplit(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        let before = lists.count
        let upper = splitOff(at: key, output: output)
        split = (before - lists.count, isWhole)
        isWhole = false
        return upper
    }

    package func continueSplit(steps: Int, output: MachineOutput) -> Bool {
        guard let (stepsLeft, wasWhole) = split else { return true }
        split = stepsLeft > steps ? (stepsLeft - steps, wasWhole) : nil
        if split == nil { isWhole = wasWhole }
        return split == nil
    }

    package func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        let upper = JournalMachine()
        upper.digest = digest
        for (other, list) in lists where KeyOrder.compare(other, key) >= 0 {
            upper.lists[other] = list
            lists[other] = nil
        }
        upper.timers = timers.filter { KeyOrder.compare($0.key, key) >= 0 }
        timers.removeAll { KeyOrder.compare($0.key, key) >= 0 }
        return upper
    }
}
