/// Rules for inlining across modules, which works only if the enclosing type allows it.
enum InliningRules {
    static let all: [Rule] = [members]

    /// `@inlinable` has no effect on a member of a package type that is not `@usableFromInline`,
    /// and the compiler does not warn about it.
    static let members = Rule(name: "@inlinable members are in @usableFromInline types") {
        repository in
        let hidden = Set(repository.sources.flatMap(hiddenTypes))
        return repository.sources.flatMap { file in
            inlinableMembers(of: file).filter {
                hidden.contains("\(file.module ?? "").\($0.type)")
            }
            .map {
                file.violation(
                    $0.line, "an @inlinable member of \($0.type), which is not @usableFromInline",
                    "add @usableFromInline to the type, or remove @inlinable")
            }
        }
    }

    /// The module-qualified names of the types that are neither public nor `@usableFromInline`.
    private static func hiddenTypes(_ file: SourceFile) -> [String] {
        file.code.indices.compactMap { index in
            guard let type = NamingRules.declaredType(file.code[index]) else { return nil }
            let above = index > 0 ? file.code[index - 1] : ""
            let isUsable =
                type.modifiers.contains("public") || type.modifiers.contains("usableFromInline")
                || above.contains("@usableFromInline")
            return isUsable ? nil : "\(file.module ?? "").\(type.name)"
        }
    }

    /// The lines with `@inlinable`, each with its innermost enclosing type or extension, found by
    /// indentation.
    private static func inlinableMembers(of file: SourceFile) -> [(line: Int, type: String)] {
        var found: [(line: Int, type: String)] = []
        var around: [(indent: Int, name: String)] = []
        for (index, line) in file.code.enumerated() {
            let indent = line.prefix { $0 == " " }.count
            if indent == line.count { continue }
            if line.contains("@inlinable"), let type = around.last(where: { $0.indent < indent }) {
                found.append((index + 1, type.name))
            }
            guard let name = NamingRules.declaredType(line)?.name ?? extendedType(line) else {
                continue
            }
            around.removeAll { $0.indent >= indent }
            around.append((indent, name))
        }
        return found
    }

    private static func extendedType(_ line: String) -> String? {
        let words = Tokens.words(line)
        guard let position = words.firstIndex(of: "extension"), position + 1 < words.count,
            position < 2
        else { return nil }
        return words[position + 1]
    }
}
