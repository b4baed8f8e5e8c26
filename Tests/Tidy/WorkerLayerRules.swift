/// Rules that keep the layers of `Worker` apart. ARCHITECTURE.md draws them.
enum WorkerLayerRules {
    private struct Layer {
        let type: String
        /// The name by which higher layers refer to it.
        let instance: String
        let folder: String

        init(_ type: String, _ instance: String, _ folder: String) {
            self.type = type
            self.instance = instance
            self.folder = "Sources/Broker/Core/\(folder)/"
        }
    }

    /// Lowest first.
    private static let layers = [
        Layer("WorkerServices", "services", "Services"),
        Layer("AccessChecker", "accessChecker", "Access"),
        Layer("Deliverer", "deliverer", "Delivery"),
        Layer("PublishRouter", "router", "Publishing"),
        Layer("GroupHandler", "groupHandler", "Groups"),
        Layer("RetainedReplayer", "replayer", "Retained"),
        Layer("SubscriptionHandler", "subscriptionHandler", "Subscriptions"),
        Layer("ConnectionHandler", "connectionHandler", "Connections"),
        Layer("Worker", "worker", "Worker"),
    ]

    static let all: [Rule] = [direction, folders, privateFields, flagOwners]

    private static func isInBroker(_ file: SourceFile) -> Bool {
        file.isSwift && file.isInSources && file.module == "Broker"
    }

    static let direction = Rule.perFile(
        "a layer of the worker names no layer above it", where: isInBroker
    ) { file in
        guard let own = layers.firstIndex(where: { file.path.hasPrefix($0.folder) }) else {
            return [file.violation(1, "is in no layer", "move it to the folder of its layer")]
        }
        return layers[(own + 1)...].flatMap { higher in
            file.linesWithToken(higher.type).map {
                file.violation($0, "names \(higher.type)", "pass the value, or use UpperLayers")
            }
        }
    }

    static let folders = Rule.perFile(
        "a layer of the worker is extended only in its folder", where: isInBroker
    ) { file in
        layers.filter { !file.path.hasPrefix($0.folder) }.flatMap { layer in
            file.linesWithToken("extension \(layer.type)").map {
                file.violation($0, "extends \(layer.type)", "move it to \(layer.folder)")
            }
        }
    }

    // MARK: Fields

    /// Swift cannot make a field private to a type that has several files. The components of
    /// `WorkerServices` are shared.
    static let privateFields = Rule(name: "only its own layer uses a field") { repository in
        let files = repository.files.filter(isInBroker)
        return layers.dropFirst().dropLast().flatMap { layer in
            let declaration = repository.file(layer.folder + layer.type + ".swift")
            return (declaration?.code ?? []).compactMap(storedVariable).flatMap { field in
                files.flatMap { file in
                    file.linesWithToken("\(layer.instance).\(field)").map {
                        file.violation($0, "uses \(field)", "add a method to \(layer.type)")
                    }
                }
            }
        }
    }

    private static func storedVariable(_ line: String) -> String? {
        line.hasPrefix("    var ") && !line.contains("{") ? Tokens.words(line)[1] : nil
    }

    // MARK: Flags

    private static let flagsPath = "Sources/Broker/Core/Services/Session/Session+Flags.swift"
    private static let ownerMark = "// MARK: Owned by "
    private static let flagWrites = ["insert", "remove", "set", "subtract", "formUnion"]

    static let flagOwners = Rule(name: "only its owner changes a flag of a session") { repository in
        let owners = flagOwners(in: repository.file(flagsPath)?.lines ?? [])
        return repository.files.filter(isInBroker).flatMap { file in
            let type = file.components.last?.prefix { $0 != "+" && $0 != "." } ?? ""
            let lines = flagWrites.flatMap { file.linesWithToken("pointee.flags.\($0)") }
            return lines.flatMap { line in
                writtenFlags(file.code[line - 1]).filter { owners[$0] != String(type) }.map {
                    let owner = owners[$0] ?? "an owner in Session+Flags"
                    return file.violation(line, "changes the flag \($0)", "leave that to \(owner)")
                }
            }
        }
    }

    private static func flagOwners(in lines: [String]) -> [String: String] {
        var owners: [String: String] = [:]
        var owner: String?
        for line in lines {
            let words = Tokens.words(line)
            if line.contains(ownerMark) { owner = words.last }
            if words.starts(with: ["static", "let"]) { owners[words[2]] = owner }
        }
        return owners
    }

    /// The words of the call's first argument.
    private static func writtenFlags(_ line: String) -> [String] {
        guard let call = line.matches(of: /pointee\.flags\.(\w+)\((\[[^\]]*|[^,)]*)/).last else {
            return []
        }
        return Tokens.words(String(call.2))
    }
}
