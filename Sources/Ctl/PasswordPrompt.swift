import Base
import CommandLines
import Glibc
import Policy

/// Reads a password without echoing it.
package enum PasswordPrompt {
    package static func read() throws -> String {
        guard isatty(STDIN_FILENO) == 1 else { return try readPiped() }
        let first = ask("Password: ")
        guard first == ask("Again: ") else {
            throw ValidationError("the passwords do not match")
        }
        return first
    }

    /// Reads the first line, without waiting for the writer to close the pipe.
    private static func readPiped() throws -> String {
        // UTF-32 takes four bytes for a character.
        let bytesMax = 4 * PasswordEntry.passwordBytesMax
        guard let bytes = try Terminal.readInput(bytesMax: bytesMax, until: SecretFile.hasFirstLine)
        else { throw ValidationError("the password is too long for MQTT") }
        let password = try SecretFile.firstLine(bytes, path: "standard input")
        if SecretFile.hasHiddenCharacter(password) {
            Terminal.printError(
                "warning: the password has an outer space or an invisible character, which clients "
                    + "must send too")
        }
        return password
    }

    private static func ask(_ prompt: String) -> String {
        var before = termios()
        tcgetattr(STDIN_FILENO, &before)
        var silent = before
        silent.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent)
        // The flush above would discard a quick answer.
        StandardError.write(prompt)
        defer {
            tcsetattr(STDIN_FILENO, TCSAFLUSH, &before)
            StandardError.write("\n")
        }
        return readLine(strippingNewline: true) ?? ""
    }
}
