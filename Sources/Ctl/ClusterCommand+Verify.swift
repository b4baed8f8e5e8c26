import APIModel
import Base
import CommandLines
import Glibc
import JSONCoding
import NodeAPI

extension ClusterCommand {
    /// `apus ctl cluster verify`.
    struct Verify: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Compare the replicas of each range, and rebuild those that are faulty.",
            discussion: """
                Exit codes: 0 all replicas agree; 1 a replica differs or is damaged; 2 a replica \
                or a range could not be checked.
                """)

        /// How often a range is tried if its leader changes or a replica gives no checksum.
        private static let attemptsMax = 3
        /// The time between two attempts, and the longest time between two polls.
        private static let pauseMax = Duration.milliseconds(500)

        @Option(help: "Verify only this range, such as inbox-3.")
        var range: String?

        func finish(_ report: CtlReport, asJSON: Bool) throws {
            try report.write(asJSON: asJSON)
            let states = (report.json["ranges"]?.list ?? []).map {
                $0.view(VerificationBody.self).cell(\.state)
            }
            if states.contains("repairing") || states.contains("unresolved") { throw ExitCode(1) }
            if states.contains(where: { $0 != "consistent" }) { throw ExitCode(2) }
        }

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            if let range, RangeNotation.range(range) == nil {
                throw CtlError(.usage, "--range: '\(range)' is not a range ID such as inbox-3")
            }
            var ids = range.map { [$0] } ?? []
            if ids.isEmpty {
                ids = try client.send(.get, "cluster/ranges").view(RangeListBody.self).list(
                    \.ranges
                ).map { $0.cell(\.id) }
            }
            let showsProgress = isatty(STDERR_FILENO) != 0
            var results: [JSONView<VerificationBody>] = []
            for id in ids {
                if showsProgress {
                    Terminal.printError("verifying \(id) (\(results.count + 1) of \(ids.count))")
                }
                results.append(try verify(id, client))
            }
            let head = ["RANGE", "STATE", "INDEX", "ROWS", "AGREEING", "OTHERS"]
            let names = NodeNames(client)
            let table = [head] + results.map { Self.row(names.apply(to: $0)) }
            return CtlReport(
                json: ["ranges": .list(results.map(\.json))],
                text: CtlReport.table(table) + "\n\n" + Self.summary(results))
        }

        /// Returns the range's result. One range without a leader does not end the command.
        private func verify(_ id: String, _ client: APIClient) throws(CtlError) -> JSONView<
            VerificationBody
        > {
            var result = JSONValue.body(
                VerificationBody.self, [\.range: .text(id), \.state: "incomplete"]
            ).view(VerificationBody.self)
            for attempt in 1...Self.attemptsMax {
                if attempt > 1 { BlockingPool.pause(Self.pauseMax) }
                do throws(CtlError) {
                    result = try runOnce(id, client) ?? result
                } catch {
                    guard error.kind == .unavailable || error.kind == .outcomeUnknown else {
                        throw error
                    }
                    if attempt == Self.attemptsMax {
                        Terminal.printError("warning: \(id): \(error.text.printable)")
                    }
                }
                if result.state != "incomplete" { break }
            }
            return result
        }

        /// Starts a verification and waits for it. Returns nil if a leader change ended it.
        private func runOnce(_ id: String, _ client: APIClient) throws(CtlError) -> JSONView<
            VerificationBody
        >? {
            let path = "cluster/ranges/\(id)/verification"
            var status = try client.send(.post, path).view(VerificationBody.self)
            let startedAt = status.startedAt ?? 0
            var pause = Duration.milliseconds(10)
            while status.state == "running" {
                BlockingPool.pause(pause)
                pause = min(pause * 2, Self.pauseMax)
                status = try client.send(.get, path).view(VerificationBody.self)
            }
            return (status.startedAt ?? -1) >= startedAt ? status : nil
        }

        private static func row(_ result: JSONView<VerificationBody>) -> [String] {
            let replicas = result.replicas ?? []
            let agreeing = replicas.filter { $0.finding == "agrees" }
            let others = replicas.filter { $0.finding != "agrees" }.map {
                "node \($0.cell(\.node)) \($0.cell(\.finding))"
            }
            return [
                result.cell(\.range), result.cell(\.state), result.cell(\.logIndex),
                agreeing.first?.cell(\.rows) ?? "-", "\(agreeing.count) of \(replicas.count)",
                others.isEmpty ? "-" : others.joined(separator: ", "),
            ]
        }

        private static func summary(_ results: [JSONView<VerificationBody>]) -> String {
            let explanations: KeyValuePairs = [
                "repairing": "The faulty replicas are being rebuilt; verify again later.",
                "unresolved": "No sound majority can repair them, so nothing was changed.",
                "incomplete": "A node is down, or a range is changing; verify again later.",
            ]
            func count(_ state: String) -> Int { results.count { $0.cell(\.state) == state } }
            var lines = ["\(count("consistent")) of \(results.count) ranges are consistent."]
            for (state, explanation) in explanations where count(state) > 0 {
                lines.append("\(count(state)) \(state). \(explanation)")
            }
            return lines.joined(separator: "\n")
        }
    }
}
