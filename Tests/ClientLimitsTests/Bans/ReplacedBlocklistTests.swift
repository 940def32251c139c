import ApusConfiguration
import Base
import ConfigurationReader
import Testing

@testable import ClientLimits

@Suite struct ReplacedBlocklistTests {
    private func listener(token: String) throws -> Listener {
        let yaml =
            "listeners: {web: {address: '127.0.0.1:0', ban: {lists: ['http://a/\(token)']}, routes: [{respond: {body: ok}}]}}"
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }.listeners[0]
    }

    @Test("the old entries apply until the new URL is loaded", arguments: ["", "# empty", "192.0.2.2"])
    func replacedURL(download: String) throws {
        let (table, client) = (BanTable(nodeName: "a"), IPAddress(v4: 0xC000_0201))
        let listeners = try ["old", "mistyped", "new"].map(listener)
        let lists = listeners.map { table.blocklist($0.banRules[0].blocklists[0]) }
        try lists[0].replaceEntries(download: Array("192.0.2.1".utf8), now: 1)
        table.prepareBlocklists(of: listeners[1], replacing: listeners[0])
        table.prepareBlocklists(of: listeners[2], replacing: listeners[1])
        #expect(lists[2].contains(client))
        try lists[2].replaceEntries(download: Array(download.utf8), now: 2)
        #expect(!lists[2].contains(client))
    }
}
