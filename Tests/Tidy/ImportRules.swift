/// Rules for imports and module layering.
enum ImportRules {
    static let all: [Rule] = [imports, core, folders, manifest, testable]

    /// The module that an import line names, or nil for any other line.
    static func importedModule(_ line: String) -> String? {
        let words = Tokens.words(line)
        guard let position = words.firstIndex(of: "import"),
            words[..<position].allSatisfy({ attributes.contains($0) })
        else { return nil }
        let kinds: Set<String> = [
            "struct", "class", "enum", "protocol", "func", "var", "typealias",
        ]
        let rest = words[(position + 1)...].drop { kinds.contains($0) }
        return rest.first
    }

    private static let attributes: Set<String> = [
        "testable", "preconcurrency", "_exported", "_implementationOnly", "_spi", "public",
        "package", "internal", "fileprivate", "private",
    ]

    static func imports(of file: SourceFile) -> [(line: Int, module: String)] {
        file.code.enumerated().compactMap { index, line in
            importedModule(line).map { (index + 1, $0) }
        }
    }

    static let imports = Rule.perFile("imports follow the module layers", where: \.isSwift) {
        file in
        imports(of: file).compactMap { line, module in
            fault(of: file, importing: module).map { file.violation(line, $0.0, $0.1) }
        }
    }

    private static func fault(
        of file: SourceFile, importing module: String
    ) -> (String, String)? {
        if file.isInSources { return faultInSources(file, module) }
        let isOwnModule = Layers.row(module) != nil || Layers.shims.contains(module)
        if isOwnModule || Layers.librariesOfTests.contains(module) { return nil }
        if file.path == "Package.swift" && module == "PackageDescription" { return nil }
        return (
            "imports \(module), which is not an allowed library for tests and tools",
            "use an allowed library, or add this one to Layers.librariesOfTests with a reason"
        )
    }

    private static func faultInSources(
        _ file: SourceFile, _ module: String
    ) -> (String, String)? {
        guard let name = file.module, let row = Layers.row(name) else {
            return (
                "belongs to no module in Layers.rows", "add a row, or move the file"
            )
        }
        if row.imports.contains(module) { return nil }
        if row.layer >= Layers.firstControlPlaneLayer
            && Layers.librariesOfControlPlane.contains(module)
        {
            return nil
        }
        if row.layer >= Layers.firstControlPlaneLayer && Layers.librariesWithICU.contains(module) {
            if Layers.modulesWithICU.contains(name) { return nil }
            return (
                "\(name) imports \(module), which links ICU into apus",
                "import FoundationEssentials, and Glibc for the C library"
            )
        }
        if let other = Layers.row(module) {
            let position = other.layer == row.layer ? "the same layer" : "layer \(other.layer)"
            return (
                "\(name) (layer \(row.layer)) imports \(module) (\(position))",
                "move the shared part to a lower layer, or pass a value in from a higher one"
            )
        }
        if module == "Glibc" {
            return ("\(name) imports Glibc", "import CLinux, which wraps the C library")
        }
        return (
            "\(name) imports \(module), which its row in Layers.rows does not allow",
            "remove the import, or change both Layers.rows and Docs/Internals/ARCHITECTURE.md"
        )
    }

    static let core = Rule.perFile(
        "Core imports no event loops, I/O or clocks",
        where: { $0.isSwift && $0.isInSources && $0.components.dropFirst(2).first == "Core" },
        { file in
            imports(of: file).filter { Layers.forbiddenInCore.contains($0.module) }.map {
                file.violation(
                    $0.line, "Core imports \($0.module)",
                    "return an action from Core and perform it in Shell")
            }
        })

    static let folders = Rule.perFile(
        "modules in layers 4 to 8 have Core and Shell", where: { $0.isSwift && $0.isInSources }
    ) { file in
        guard let name = file.module, let row = Layers.row(name),
            (Layers.firstLayerWithCore...Layers.lastLayerWithCore).contains(row.layer),
            file.components.last != "Placeholder.swift",
            !["Core", "Shell"].contains(file.components[2])
        else { return [] }
        return [
            file.violation(
                1, "is neither in \(name)/Core nor in \(name)/Shell",
                "move it to Core if the simulator runs it, or to Shell if the simulator replaces it"
            )
        ]
    }

    static let testable = Rule.perFile("tests use package access", where: \.isSwift) { file in
        file.linesWithToken("@testable").map {
            file.violation(
                $0, "@testable needs a debug build", "give the declaration `package` access")
        }
    }

    /// Checks the `module("Name", ["Import", …])` rows of the manifest.
    static let manifest = Rule(name: "Package.swift matches the module layers") { repository in
        guard let file = repository.file("Package.swift") else { return [] }
        return moduleRows(of: file).flatMap { entry -> [Violation] in
            guard let row = Layers.row(entry.module) else {
                return [
                    file.violation(
                        entry.line, "\(entry.module) has no layer",
                        "add it to Layers.rows")
                ]
            }
            return entry.imports.filter { !row.imports.contains($0) }.map {
                file.violation(
                    entry.line,
                    "\(entry.module) depends on \($0), which Layers.rows does not allow",
                    "remove the dependency from Package.swift")
            }
        }
    }

    static func moduleRows(
        of file: SourceFile
    ) -> [(line: Int, module: String, imports: [String])] {
        file.lines.indices.compactMap { index in
            guard file.lines[index].contains(" module(\"") || file.lines[index].hasSuffix("module(")
            else { return nil }
            let rest = file.lines[index...].prefix(6).joined(separator: " ")
            guard let close = rest.firstIndex(of: "]") else { return nil }
            let quoted = rest[..<close].split(separator: "\"", omittingEmptySubsequences: false)
            let names = quoted.indices.filter { $0 % 2 == 1 }.map { String(quoted[$0]) }
            guard let module = names.first else { return nil }
            return (index + 1, module, Array(names.dropFirst()))
        }
    }
}
