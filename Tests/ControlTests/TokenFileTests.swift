import TestSupport
import TestTraits
import Testing

@testable import Control

@Suite("Token files", .sockets)
struct TokenFileTests {
    @Test(
        "tokens are read one per line, with any line ending",
        arguments: [
            ("one", ["one"]), ("one\n", ["one"]), ("one\r\ntwo\r\n", ["one", "two"]), ("\n# old: x\n one \n", ["one"]),
            ("AbC-._~+/==\n", ["AbC-._~+/=="]),
        ]
    )
    func good(text: String, tokens: [String]) throws {
        #expect(try TokenFile.parseTokens(in: Array(text.utf8), fromFile: "t") == tokens)
    }

    @Test(
        "errors give the line number but never the file's content",
        arguments: [
            ("", "t: contains no token; generate one with apus keygen"),
            ("# secret\n", "t: contains no token; generate one with apus keygen"),
            ("one\nBearer secret\n", "t:2: a token must be 1 to 1024 printable ASCII characters without spaces"),
            ("s\u{E9}cret", "t:1: a token must be 1 to 1024 printable"),
            (String(repeating: "s", count: 1_025), "t:1: a token must be 1 to 1024 printable"),
            (String(repeating: "secret\n", count: 17), "t: must have at most 16 tokens, got 17"),
        ]
    )
    func bad(text: String, message: String) {
        do throws(TokenFile.LoadError) {
            _ = try TokenFile.parseTokens(in: Array(text.utf8), fromFile: "t")
            Issue.record("taken")
        } catch {
            #expect(error.description.hasPrefix(message))
            #expect(!error.description.contains("secret"))
        }
    }

    @Test("a missing file reports the system error")
    func missing() {
        let failure = TokenFile.LoadError(description: "/nonexistent/t: cannot be read: No such file or directory")
        #expect(throws: failure) { _ = try TokenFile.read(at: "/nonexistent/t") }
    }

    @Test("a directory or endless file is rejected with a remedy", arguments: ["/", "/dev/zero"])
    func endless(path: String) {
        do throws(TokenFile.LoadError) {
            _ = try TokenFile.read(at: path)
            Issue.record("taken")
        } catch {
            #expect(error.description.hasSuffix("; specify a token file"))
        }
    }

    @Test(
        "two tokens are equal when all bytes are",
        arguments: [
            ("abc", "abc", true), ("abc", "abd", false), ("abc", "ab", false), ("abc", "", false), ("", "", false),
            ("abc", "abcabc", false), ("a", "aa", false),
        ]
    )
    func equal(own: String, presented: String, isEqual: Bool) {
        #expect(AdminTokens.constantTimeEquals(Array(own.utf8), Array(presented.utf8)) == isEqual)
    }

    @Test("a mutated file yields valid tokens or an error")
    func fuzzMutations() async throws {
        let text = "# secret\nsecret-1\r\n  secret-2\t\n\n"
        try await checkProperty(1_000) { generator in
            let changed = generator.mutated(text, pieces: ["\n", "#", " ", "\0", "é", "secret\n"])
            do throws(TokenFile.LoadError) {
                let tokens = try TokenFile.parseTokens(in: Array(changed.utf8), fromFile: "t")
                let isGood = tokens.allSatisfy { !$0.isEmpty && $0.utf8.allSatisfy { (0x21...0x7E).contains($0) } }
                if tokens.isEmpty || !isGood { throw TokenFile.LoadError(description: "secret") }
            } catch {
                try #require(error.description.hasPrefix("t:") && !error.description.contains("secret"))
            }
        }
    }

    @Test func aFileFromWindowsIsRead() throws {
        let bytes = Array("\u{FEFF}one \r\ntwo\r\n".utf16).withUnsafeBytes { Array($0) }
        #expect(try TokenFile.parseTokens(in: bytes, fromFile: "tokens") == ["one", "two"])
    }
}
