import PerfReport
import Testing

@Suite("Passwords in run records")
struct RedactionTests {
    @Test(
        "the password is redacted in every spelling of the option",
        arguments: [
            ("pair -P secret -p 1883", "pair -P REDACTED -p 1883"),
            ("--password secret", "--password REDACTED"), ("-SP secret -q 1", "-SP REDACTED -q 1"),
            ("--password=se=cret x", "--password=REDACTED x"), ("-P=secret", "-P=REDACTED"),
            ("--name=P -u Paul", "--name=P -u Paul"),
        ])
    func spellings(line: String, expected: String) {
        let words = line.split(separator: " ").map(String.init)
        #expect(Redaction.arguments(words).joined(separator: " ") == expected)
    }
}
