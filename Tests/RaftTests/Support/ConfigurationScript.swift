import Raft

/// Runs the configuration change commands of a script: `simple`, `enter-joint` and `leave-joint`.
/// The last index of the simulated log increases with each command.
final class ConfigurationScript {
    private var table = ProgressTable(
        GroupConfiguration(), lastIndex: 0,
        inflights: InflightWindow(countMax: 10, byteCountMax: .max))
    private var lastIndex: UInt64 = 0

    func play(_ command: ScriptCommand) -> String {
        defer { lastIndex += 1 }
        do throws(ScriptError) {
            let changed = try change(command)
            table = table.changed(to: changed, lastIndex: lastIndex)
        } catch {
            return error.text
        }
        let members = table.members.map { "\($0.id.rawValue): \($0)\n" }.joined()
        return "\(table.configuration)\n\(members)"
    }

    private func change(_ command: ScriptCommand) throws(ScriptError) -> GroupConfiguration {
        let changes = try ScriptText.changes(command.input)
        do throws(ConfigurationError) {
            switch command.name {
            case "simple":
                return try table.configuration.changingOne(changes)
            case "enter-joint":
                return try table.configuration.enteringJoint(
                    changes, leavesAutomatically: command.value("autoleave") == "true")
            case "leave-joint" where changes.isEmpty:
                return try table.configuration.leavingJoint()
            default:
                break
            }
        } catch {
            throw ScriptError("\(error)")
        }
        throw ScriptError(
            command.name == "leave-joint" ? "this command takes no input" : "unknown command")
    }
}
