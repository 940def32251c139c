import ApusConfiguration
import Node
import TestTraits
import Testing

@testable import Harness

@Suite("Credential files that load but cannot work", .sockets)
struct CredentialFileTests {
    private func warnings(for text: String, as file: (String) -> ReferencedFile) throws -> [String] {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let problems = Node.validateFile(file(try directory.write("file", text)), isStrict: true)
        return problems.filter(\.isWarning).map(\.message)
    }

    @Test(arguments: [("EAB_HMAC_KEY=MDEy", 1), ("HMAC MDEy", 1), (" MDEy\r\n MA==\r\n", 0)])
    func nameBeforeAnACMEKeyIsReported(text: String, count: Int) throws {
        let messages = try warnings(for: text, as: ReferencedFile.accountKey)
        #expect(messages.count == count)
    }

    @Test func indentedUserIsReported() throws {
        let hash = "$6$salt$BXyrstkgSyErowvJGOokNhh9f/aSAl7AWKdxdHfngLkMMVQ2ynbYGLpvtENMNa4bjrDa4JmRjGRd/0nlL9Tj31"
        let messages = try warnings(for: "\n ann:\(hash)\n", as: ReferencedFile.users)
        #expect(messages.first?.hasSuffix(":2: the indentation is part of the user name; remove it") == true)
    }
}
