import Testing

@Suite("Tidy")
struct TidyTests {
    @Test("the repository follows the rule", arguments: Rule.all)
    func repositoryKeeps(rule: Rule) {
        let violations = rule.check(RepositoryReader.current)
        for violation in violations { Issue.record("\(violation)") }
    }

    @Test("the reader finds sources, tests and the manifest")
    func readerFindsFiles() {
        let repository = RepositoryReader.current
        #expect(repository.file("Package.swift") != nil)
        #expect(repository.file("Tests/Tidy/TidyTests.swift") != nil)
        #expect(repository.sources.count > 5)
        #expect(repository.topLevel.contains("Sources"))
    }

    @Test("every module imports only modules of lower layers")
    func floorPlanDescends() {
        for row in Layers.rows {
            for name in row.imports where !Layers.shims.contains(name) {
                let other = Layers.row(name)
                #expect(other != nil, "\(row.module) names \(name), which has no row")
                #expect((other?.layer ?? 99) < row.layer, "\(row.module) may not import \(name)")
            }
        }
    }

    @Test("module rows are parsed from the manifest")
    func manifestIsRead() throws {
        let manifest = try #require(RepositoryReader.current.file("Package.swift"))
        let modules = ImportRules.moduleRows(of: manifest).map(\.module)
        #expect(modules.contains("Base"))
        #expect(modules.contains("Broker"))
    }
}
