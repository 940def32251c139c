import ApusConfiguration
import ArgumentParser
import Base
import Control
import Glibc
import TestTraits
import Testing

@testable import apus

@Suite("The token that commands send", .sockets)
struct TokenFileOptionTests {
    private func withFile(_ text: String, _ body: (String) throws -> Void) throws {
        var template = Array("/tmp/apus-token-XXXXXX".utf8CString)
        let descriptor = mkstemp(&template)
        try #require(descriptor >= 0)
        defer { close(descriptor) }
        let path = String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
        defer { unlink(path) }
        try #require(write(descriptor, text, text.utf8.count) == text.utf8.count)
        try body(path)
    }

    @Test("an explicit file's first token is sent to any node")
    func named() throws {
        try withFile("one\ntwo\n") { path in
            let option = try TokenFileOption.parse(["--token-file", path])
            #expect(try option.token(for: .ip("127.0.0.1", port: 9901)) == "one")
            #expect(try option.token(for: .host("lb.example.com", port: 9901)) == "one")
        }
    }

    @Test("an unreadable explicit file is an error")
    func missing() throws {
        let option = try TokenFileOption.parse(["--token-file", "/nonexistent"])
        #expect(throws: TokenFile.LoadError.self) { try option.token(for: .ip("127.0.0.1", port: 9901)) }
    }

    @Test("the default token is not sent to a remote node")
    func elsewhere() throws {
        #expect(try TokenFileOption.parse([]).token(for: .ip("10.0.0.5", port: 9901)) == nil)
    }
}
