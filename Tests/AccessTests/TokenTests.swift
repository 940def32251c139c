import Base
import HTTPWire
import Testing

@testable import Access

@Suite("JWT verification")
struct TokenTests {
    private static let now = 1_800_000_000
    private let keys: KeySet

    init() throws {
        self.keys = try KeySet(document: Array(TokenSamples.keys.utf8))
    }

    private func fault(_ text: String, _ rules: TokenRules = TokenRules(), now: Int = now) -> TokenFault? {
        do throws(TokenFault) {
            _ = try SignedToken(Array(text.utf8), keys: self.keys, rules: rules, now: now)
            return nil
        } catch {
            return error
        }
    }

    @Test("every algorithm verifies and detects tampering", arguments: TokenSamples.tokens.map(\.algorithm))
    func algorithms(name: String) throws {
        let text = try #require(TokenSamples.tokens.first { $0.algorithm == name }?.text)
        #expect(self.fault(text) == nil)
        var bytes = Array(text.utf8)
        // Avoid the last character, which has unused bits.
        let place = bytes.count - 10
        bytes[place] = bytes[place] == UInt8(ascii: "A") ? UInt8(ascii: "B") : UInt8(ascii: "A")
        #expect(self.fault(String(decoding: bytes, as: UTF8.self)) == .signature)
        // The claims of a token with the signature of another.
        let parts = text.split(separator: ".")
        let claims = Base64Text.encode(#"{"sub":"root"}"#)
        #expect(self.fault("\(parts[0]).\(claims).\(parts[2])") == .signature)
    }

    @Test("claims must satisfy the rules")
    func rules() {
        let text = TokenSamples.tokens[0].text
        #expect(self.fault(text, TokenRules(issuers: ["https://login.example.com"], audiences: ["x", "web"])) == nil)
        #expect(self.fault(text, TokenRules(issuers: ["https://login.example.org"])) == .issuer)
        #expect(self.fault(text, TokenRules(audiences: ["x"])) == .audience)
        #expect(self.fault(text, now: 4_102_444_800) == .expired)
        #expect(self.fault(text, TokenRules(leeway: 30), now: 4_102_444_829) == nil)
        #expect(self.fault(text, now: 999) == .notYetValid)
        #expect(self.fault(text, TokenRules(leeway: 1), now: 999) == nil)
    }

    @Test("unsigned and HMAC-signed tokens are rejected")
    func unsigned() {
        let claims = Base64Text.encode(#"{"sub":"root"}"#)
        func token(_ head: String) -> String { "\(Base64Text.encode(head)).\(claims)." }
        #expect(self.fault(token(#"{"alg":"none"}"#)) == .algorithm)
        #expect(self.fault(token(#"{"alg":"HS256","kid":"secret"}"#) + "AAAA") == .algorithm)
        #expect(self.fault(token(#"{"alg":"RS256","kid":"other"}"#) + "AAAA") == .unknownKey)
        #expect(self.fault(token(#"{"alg":"RS256"}"#) + "AAAA") == .signature)
        #expect(self.fault(token(#"{"alg":"RS256","crit":["exp"]}"#) + "AAAA") == .malformed)
        for text in ["", "..", "a.b", "a.b.c.d", "\(claims)"] { #expect(self.fault(text) == .malformed, "\(text)") }
    }

    @Test("claims become headers")
    func claims() throws {
        let text = Array(TokenSamples.tokens[0].text.utf8)
        let token = try SignedToken(text, keys: self.keys, rules: TokenRules(), now: Self.now)
        #expect(token.claim("sub")?.fieldText == "alice")
        #expect(token.claim("realm_access.roles")?.fieldText == "admin,staff")
        #expect(token.claim("realm_access")?.fieldText == nil)
        #expect(token.claim("exp")?.fieldText == "4102444800")
        #expect(token.claim("email") == nil)
        #expect(TokenValue.text("a\r\nb: c").fieldText == "a  b: c")
    }

    @Test("a key set without a usable key is rejected")
    func badSets() {
        for document in ["", "[]", "{}", #"{"keys": []}"#, #"{"keys": [{"kty": "oct", "k": "c2VjcmV0"}]}"#] {
            #expect(throws: KeySet.Fault.self, "\(document)") { try KeySet(document: Array(document.utf8)) }
        }
    }

    @Test("only a small header is decoded before the signature is verified")
    func limits() {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        func error(header value: String, payload: String = "{}") -> TokenFault? {
            self.fault(
                [#"{"alg":"ES256","x":\#(value)}"#, payload, "sig"].map { Base64Text.encode($0) }.joined(separator: ".")
            )
        }
        #expect(error(header: nested(31)) == .signature)
        #expect(error(header: nested(32)) == .malformed)
        #expect(error(header: #""\"\#(nested(500))""#) == .signature)
        #expect(error(header: #"["\\",\#(nested(32))]"#) == .malformed)
        #expect(error(header: "\(Array(0..<200))") == .malformed)
        #expect(error(header: "1", payload: nested(500)) == .signature)
    }
}

/// The base64url encoding used in JWTs.
private enum Base64Text {
    static func encode(_ text: String) -> String {
        Base64.text(of: Array(text.utf8), as: .url)
    }
}
