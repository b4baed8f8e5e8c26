import Glibc

do {
    exit(try SimulateCommand(Array(CommandLine.arguments.dropFirst())).run() ? 0 : 1)
} catch {
    line("\(error)\n\n\(SimulateCommand.usage)")
    exit(2)
}
