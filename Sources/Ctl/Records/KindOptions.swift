import CommandLines

/// The kinds of records that an export or an import covers.
struct KindOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Only this kind. May be repeated.", valueName: "kind"))
    var only: [RecordKind] = []
    @Option(help: ArgumentHelp("Leave this kind out. May be repeated.", valueName: "kind"))
    var except: [RecordKind] = []

    func validate() throws {
        guard only.isEmpty || except.isEmpty else {
            throw ValidationError("--only cannot be combined with --except")
        }
    }

    var kinds: Set<RecordKind> {
        Set(only.isEmpty ? RecordKind.allCases : only).subtracting(except)
    }
}
