import PerfReport

/// The records of all shards of one run, checked to belong together.
package struct ShardSet {
    /// One shard's record. `name` says which shard and file it is, for errors.
    struct Member {
        let name: String
        let head: ShardHead
        let record: RunRecord
    }

    package let run: String
    /// In the order of their numbers. Not empty.
    let members: [Member]

    /// Sorts the records into runs, in the order of their first shards. Others are ignored.
    package static func all(
        in records: [(file: String, record: RunRecord)]
    ) throws(ScenarioError) -> [ShardSet] {
        let members = records.compactMap { file, record in
            record.head.shard.map {
                Member(name: "shard \($0.number)/\($0.count) in \(file)", head: $0, record: record)
            }
        }
        var sets: [ShardSet] = []
        for run in members.map(\.head.run) where !sets.contains(where: { $0.run == run }) {
            do {
                sets.append(try ShardSet(run, members.filter { $0.head.run == run }))
            } catch {
                throw ScenarioError("cannot merge the run '\(run)': \(error)")
            }
        }
        return sets
    }

    private init(_ run: String, _ given: [Member]) throws(ScenarioError) {
        self.run = run
        members = given.sorted { $0.head.number < $1.head.number }
        for (previous, member) in zip(members, members.dropFirst())
        where previous.head.number == member.head.number {
            throw ScenarioError(
                "\(previous.name) and \(member.name) have the same number; name each file once, "
                    + "and give each run a new --run, because --json appends")
        }
        for member in members { try Self.compare(member, with: members[0]) }
        let count = members[0].head.count
        let missing = (1...count).filter { number in !members.contains { $0.head.number == number }
        }
        guard missing.isEmpty else {
            let numbers = missing.map { "\($0)/\(count)" }.joined(separator: ", ")
            throw ScenarioError(
                (missing.count == 1 ? "shard \(numbers) is" : "the shards \(numbers) are")
                    + " missing; name the --json file of every shard, and check their --run")
        }
        for member in members where member.record.ledger == nil || member.record.end == nil {
            throw ScenarioError(
                "\(member.name) has no results; it is still running, failed or was killed")
        }
    }

    private static func compare(_ member: Member, with first: Member) throws(ScenarioError) {
        let (head, expected) = (member.head, first.head)
        guard Shard("\(head.number)/\(head.count)") != nil, head.count == expected.count else {
            throw ScenarioError(
                "\(member.name) is not one of \(expected.count) shards; check --shard")
        }
        guard head.startMilliseconds == expected.startMilliseconds else {
            throw ScenarioError("\(member.name) had a different --start-at than \(first.name)")
        }
        let parts = Set(head.digests.keys).union(expected.digests.keys)
            .filter { head.digests[$0] != expected.digests[$0] }
        guard parts.isEmpty else {
            throw ScenarioError(
                "\(member.name) ran a different scenario than \(first.name); they differ in "
                    + parts.sorted().joined(separator: ", "))
        }
    }
}
