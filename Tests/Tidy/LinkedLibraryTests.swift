import Foundation
import Testing

@Suite("Tidy: linked libraries")
struct LinkedLibraryTests {
    @Test("apus-perf does not depend on RocksDB")
    func loadGeneratorHasNoStorage() throws {
        let needed = try dependencies(of: "apus-perf")
        #expect(needed.contains("CYAML"))
        #expect(!needed.contains("CRocksDB"))
        #expect(try dependencies(of: "apus").contains("CRocksDB"))
    }

    @Test("the package links RocksDB only into apus")
    func packageLinksStorageOnce() throws {
        let script = try #require(RepositoryReader.current.file("Packaging/link.sh"))
        let commands = script.lines.joined(separator: "\n")
            .replacingOccurrences(of: "\\\n", with: "").components(separatedBy: "\n")
        let linking = commands.filter { $0.contains("-lrocksdb") }
        #expect(linking.count == 1)
        #expect(linking.first?.hasPrefix("link apus ") == true)
    }

    /// The direct and indirect dependencies of a target in `Package.swift`.
    private func dependencies(of target: String) throws -> Set<String> {
        let file = try #require(RepositoryReader.current.file("Package.swift"))
        let manifest: String = file.lines.joined().filter { !$0.isWhitespace }
        var found: Set<String> = []
        var pending = [target]
        while let name = pending.popLast() {
            let opening =
                manifest.range(of: "module(\"\(name)\",[")
                ?? manifest.range(of: "name:\"\(name)\",dependencies:[")
            guard let opening else {
                #expect(Layers.shims.contains(name), "cannot read the dependencies of \(name)")
                continue
            }
            let list = manifest[opening.upperBound...].prefix { $0 != "]" }
            for item in list.split(separator: ",") where item.hasPrefix("\"") {
                let dependency = String(item.dropFirst().dropLast())
                if found.insert(dependency).inserted { pending.append(dependency) }
            }
        }
        return found
    }
}
