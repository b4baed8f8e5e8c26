import Testing

@Suite("Tidy: package dependencies")
struct PackageDependencyTests {
    private static let rule = Rule.perFile(
        "Package.swift depends on no package", where: { $0.path == "Package.swift" },
        { file in
            // A binary target is downloaded like a package.
            [".package", ".product", ".binaryTarget"].flatMap(file.linesWithToken).sorted().map {
                file.violation(
                    $0, "depends on a Swift package, which a build would have to download",
                    "use a library of Debian, or write the code; see Docs/Internals/DECISIONS.md")
            }
        })

    private func refusedLines(in manifest: String) -> [Int] {
        Self.rule.check(Repository(samples: [("Package.swift", manifest)])).map(\.line)
    }

    @Test("the manifest depends on no package")
    func manifest() {
        for violation in Self.rule.check(RepositoryReader.current) { Issue.record("\(violation)") }
    }

    @Test(
        "each form of a dependency is reported",
        arguments: [
            #".package(url: "https://example.com/a", from: "1.0.0")"#,
            #"Package.Dependency.package(path: "../a")"#,
            ".package(\n    id: \"example.a\", from: \"1.0.0\")",
            #".product(name: "A", package: "a")"#,
            #".binaryTarget(name: "A", url: "https://example.com/a.zip", checksum: "0")"#,
        ])
    func dependency(text: String) {
        #expect(refusedLines(in: "import PackageDescription\n" + text) == [2])
    }

    @Test("the package's own declarations and comments are accepted")
    func ownDeclarations() {
        let manifest = """
            // No .package(url:) here.
            let root = Context.packageDirectory
            let package = Package(name: "apus", products: products, targets: targets)
            """
        #expect(refusedLines(in: manifest) == [])
    }
}
