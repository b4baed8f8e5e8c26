import APIModel
import AdminEndpoints
import Foundation
import JSONCoding
import Testing

@Suite("The files that are generated from the routes and their bodies")
struct GeneratedFilesTests {
    private static let resources = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("../../../Sources/Admin/Resources").standardizedFileURL

    private let notes: JSONValue

    init() throws { notes = try APINotes.read(Self.resources.appendingPathComponent("OpenAPI")) }

    @Test("the OpenAPI document, the console's types and the names for ctl are current")
    func files() throws {
        let document = OpenAPIDocument(RouteTable.routes, notes: notes)
        #expect(document.mismatches == [], "add or remove these in Resources/OpenAPI/*.yaml")
        let files = [
            "OpenAPI/openapi.json": document.text,
            "Console/api-types.d.ts": ConsoleTypes(document.json).text,
            "../../Ctl/MemberNames.swift": MemberNameTable(document.catalog.objects).text,
        ]
        for (name, expected) in files {
            let url = Self.resources.appendingPathComponent(name)
            let isCurrent = (try? String(contentsOf: url, encoding: .utf8)) == expected
            if !isCurrent, ProcessInfo.processInfo.environment["APUS_WRITE_DOCS"] == "1" {
                try Data(expected.utf8).write(to: url)
            } else {
                #expect(isCurrent, "\(name) is out of date; run: make docs")
            }
        }
    }

    @Test("a route without a note, and a note without its route, are reported")
    func routesAndNotes() {
        let operations = notes["operations"]?.without("GET /api/v1/bans").setting("GET /gone", [:])
        let document = OpenAPIDocument(
            RouteTable.routes, notes: notes.setting("operations", operations))
        #expect(document.mismatches.contains("GET /api/v1/bans"))
        #expect(document.mismatches.contains("GET /gone"))
    }

    @Test("a note about a type or a field that does not exist is reported")
    func strayNotes() {
        var catalog = SchemaCatalog(notes: ["Reload": ["properties": ["gone": [:]]], "Gone": [:]])
        _ = catalog.schema(of: ReloadBody.self)
        #expect(catalog.strayNotes == ["Gone", "ReloadBody.gone"])
    }

    @Test("a body and its schema have the same members, with inline fields and without nil")
    func members() {
        let gaps = NodeGaps(unreachable: [3, 2], outdated: [])
        let page = ClusterPage(
            [ReloadBody(reloaded: ["a"], warnings: nil)], cursor: nil, gaps: gaps)
        let expected =
            #"{"items":[{"reloaded":["a"]}],"outdatedNodes":[],"unreachableNodes":[2,3]}"#
        #expect(page.jsonValue.encoded == Array(expected.utf8))
        var catalog = SchemaCatalog(notes: [:])
        #expect(catalog.schema(of: type(of: page)).referencedName == "ReloadPage")
        let schema = catalog.components["ReloadPage"]
        let names = schema?["properties"]?.members?.map(\.name)
        #expect(names == ["items", "cursor", "unreachableNodes", "outdatedNodes"])
        #expect(schema?["required"] == .list(["items"]))
    }
}
