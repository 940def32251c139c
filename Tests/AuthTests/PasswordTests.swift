import Base
import Testing

@testable import Auth

@Suite("Passwords")
struct PasswordTests {
    /// Hashes of `correct horse`, by `openssl passwd`, by crypt(3) of Debian and by SHA-1.
    static let hashes = [
        "$apr1$kYb8aUuh$gFDYHvUaiRQiGKKkWOmns.",
        "$2y$04$fn5RII1vIB1I5ntGR46mWuYJz0jAynhEapDkjZeis2YtvJO4.55wW",
        "$2b$04$fn5RII1vIB1I5ntGR46mWuYJz0jAynhEapDkjZeis2YtvJO4.55wW",
        "$6$saltsalt$hRM5XZ86KXEw9UOmjigeVqFgULtFB2sgpC9lXQDfMib3Zgw7mEiUvBJI2EplzfAqxL5Vvwp2scFtv/uamSo5z0",
        "$5$saltsalt$myjXcpMpE2Ofk7fj9hqyNYSn6lmWG4Mqnjx.KIRRr4/",
        "$1$saltsalt$NuzA7WTAelpl95xgBGWN60",
        "$y$j9T$saltsalt$IFUVMd9IZg.1qt0VDKUmwCd8zfLLrtDA9mffjiD5skD",
        "$7$CU..../....saltsalt$4rn3uYfhV6KXd7ZnBH7frr3TnK3NA0.7qzYU/winIq2",
        "abhfCpXqd4GrI",
        "{SHA}L55TUjtiq8FBorTWAZ0jy6g129A=",
        "{SSHA}LhKrkM9Fy+zlstjdD7Kv2s6QvhBzYWx0",
    ]

    @Test("hashes from other tools are supported", arguments: hashes)
    func known(text: String) throws {
        let hash = try #require(PasswordHash(text))
        #expect(hash.matches(Array("correct horse".utf8)))
        #expect(!hash.matches(Array("Correct horse".utf8)))
        #expect(!hash.matches([]))
        #expect(!hash.matches(Array("correct horse\0".utf8)))
    }

    @Test("truncated or invalid hashes are rejected", arguments: hashes + ["correct horse", "secret", "", "$9$x$y"])
    func partial(text: String) {
        #expect(PasswordHash(String(text.dropLast())) == nil)
        #expect(PasswordHash("$apr1$toolongsalt$gFDYHvUaiRQiGKKkWOmns.") == nil)
    }

    @Test("a plaintext password needs the {PLAIN} prefix")
    func plain() throws {
        let hash = try #require(PasswordHash("{PLAIN}secret"))
        #expect(hash.matches(Array("secret".utf8)))
        #expect(!hash.matches(Array("secre".utf8)))
    }

    @Test("new hashes are valid bcrypt")
    func new() throws {
        let random = Array(UInt8(0)..<16)
        let hash = try #require(PasswordHash.makeBcrypt(Array("geheim".utf8), cost: 4, salt: random))
        #expect(hash.encodedHash.hasPrefix("$2y$04$"))
        #expect(hash.matches(Array("geheim".utf8)))
        #expect(PasswordHash.makeBcrypt([], cost: 3, salt: random) == nil)
    }

    @Test("generated and hand-edited htpasswd files are parsed")
    func file() throws {
        let text = """
            \u{FEFF}# the team\r
            alice:\(Self.hashes[0]):Alice Smith\r

            bob:\(Self.hashes[1])
            alice:{PLAIN}other
            """
        let table = try PasswordTable(file: #require(TextFile(Array(text.utf8))))
        #expect(table.userCount == 2)
        let password = Array("correct horse".utf8)
        #expect(table.check(BasicCredentials(user: "alice", password: password)) == .valid)
        #expect(table.check(BasicCredentials(user: "bob", password: password)) == .valid)
        #expect(table.check(BasicCredentials(user: "bob", password: [])) == .wrongPassword)
        #expect(table.check(BasicCredentials(user: "Bob", password: password)) == .unknownUser)
        #expect(PasswordTable().check(BasicCredentials(user: "", password: [])) == .unknownUser)
    }

    @Test("an error gives the line number but not the secret", arguments: ["carol", ":x", "carol:hunter2"])
    func badLine(line: String) throws {
        let file = try #require(TextFile(Array("# x\n\(line)\n".utf8)))
        let error = #expect(throws: PasswordTable.ParseError.self) { try PasswordTable(file: file) }
        #expect(error?.line == 2)
        #expect(error?.message.contains("hunter2") == false)
    }

    @Test("credentials are parsed from Authorization")
    func credentials() {
        let alice = BasicCredentials(user: "alice", password: Array("a:b".utf8))
        #expect(Array("Basic YWxpY2U6YTpi".utf8).withUnsafeBytes { BasicCredentials(authorization: $0) } == alice)
        #expect(Array("bAsIc  YWxpY2U6YTpi".utf8).withUnsafeBytes { BasicCredentials(authorization: $0) } == alice)
        for other in ["Basic", "Basic ", "Basic YWxpY2U", "Basic YW=xpY2U6YTpi", "BasicYWxpY2U6YTpi", "Bearer x", ""] {
            #expect(Array(other.utf8).withUnsafeBytes { BasicCredentials(authorization: $0) } == nil, "\(other)")
        }
    }
}
