import Base
import Foundation
import Integrations
import Policy
import Testing

@Suite("The saved events of a webhook")
final class SavedWebhookEventsTests {
    private let directory: String
    private let saved: SavedWebhookEvents
    private let events = [
        EncodedPlatformEvent(.connected, tenant: .standard, json: Array(#"{"a":"b c"}"#.utf8)),
        EncodedPlatformEvent(.disconnected, tenant: .standard, json: Array("{}".utf8)),
    ]

    init() throws {
        directory = try Directory.createUnique(prefix: NSTemporaryDirectory() + "/apus-webhooks-")
        saved = SavedWebhookEvents(dataDirectory: directory)
    }

    deinit { try? FileManager.default.removeItem(atPath: directory) }

    @Test("events come back once, in order, and only for their URL")
    func roundTrip() throws {
        try saved.save(events, for: "http://a/")
        #expect(try saved.take(for: "http://b/").isEmpty)
        #expect(try saved.take(for: "http://a/") == events)
        #expect(try saved.take(for: "http://a/").isEmpty)
    }

    @Test("the events of a URL that was removed are deleted")
    func removedURL() throws {
        for url in ["http://a/", "http://b/"] { try saved.save(events, for: url) }
        #expect(try saved.removeAll(besides: ["http://b/"]) == 1)
        #expect(try saved.take(for: "http://a/").isEmpty)
        #expect(try saved.take(for: "http://b/") == events)
    }

    @Test("a file that is cut short or has a changed byte is refused")
    func damage() throws {
        try saved.save(events, for: "http://a/")
        let folder = directory + "/webhooks/"
        let path = try folder + Directory.names(in: folder)[0]
        let whole = try FileBytes.read(path)
        for index in whole.indices {
            var changed = whole
            changed[index] ^= 1
            for bytes in [changed, Array(whole[..<index])] {
                try FileBytes.replace(path, with: bytes)
                #expect(throws: FileError.self) { try self.saved.take(for: "http://a/") }
            }
        }
    }
}
