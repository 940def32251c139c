import Base
import HTTPWire
import Testing

@testable import Auth

@Suite("JWT verification")
struct JWTTests {
    private static let now = 1_800_000_000
    private let keys: JWKSet

    init() throws {
        self.keys = try JWKSet(document: Array(JWTSamples.keys.utf8))
    }

    private func verificationError(_ text: String, _ rules: JWTValidationRules = JWTValidationRules(), now: Int = now)
        -> JWTError?
    {
        do throws(JWTError) {
            _ = try VerifiedJWT(Array(text.utf8), keys: self.keys, rules: rules, now: now)
            return nil
        } catch {
            return error
        }
    }

    @Test("every algorithm verifies and detects tampering", arguments: JWTSamples.tokens.map(\.algorithm))
    func algorithms(name: String) throws {
        let text = try #require(JWTSamples.tokens.first { $0.algorithm == name }?.text)
        #expect(self.verificationError(text) == nil)
        var bytes = Array(text.utf8)
        // Avoid the last character, which has unused bits.
        let offset = bytes.count - 10
        bytes[offset] = bytes[offset] == UInt8(ascii: "A") ? UInt8(ascii: "B") : UInt8(ascii: "A")
        #expect(self.verificationError(String(decoding: bytes, as: UTF8.self)) == .invalidSignature)
        // The claims of a token with the signature of another.
        let parts = text.split(separator: ".")
        let claims = Base64URLText.encode(#"{"sub":"root"}"#)
        #expect(self.verificationError("\(parts[0]).\(claims).\(parts[2])") == .invalidSignature)
    }

    @Test("claims must satisfy the rules")
    func rules() {
        let text = JWTSamples.tokens[0].text
        #expect(
            self.verificationError(
                text,
                JWTValidationRules(issuers: ["https://login.example.com"], audiences: ["x", "web"])
            ) == nil
        )
        #expect(
            self.verificationError(text, JWTValidationRules(issuers: ["https://login.example.org"])) == .wrongIssuer
        )
        #expect(self.verificationError(text, JWTValidationRules(audiences: ["x"])) == .wrongAudience)
        #expect(self.verificationError(text, now: 4_102_444_800) == .expired)
        #expect(self.verificationError(text, JWTValidationRules(leewaySeconds: 30), now: 4_102_444_829) == nil)
        #expect(self.verificationError(text, now: 999) == .notYetValid)
        #expect(self.verificationError(text, JWTValidationRules(leewaySeconds: 1), now: 999) == nil)
    }

    @Test("unsigned and HMAC-signed tokens are rejected")
    func unsigned() {
        let claims = Base64URLText.encode(#"{"sub":"root"}"#)
        func token(_ head: String) -> String { "\(Base64URLText.encode(head)).\(claims)." }
        #expect(self.verificationError(token(#"{"alg":"none"}"#)) == .unsupportedAlgorithm)
        #expect(self.verificationError(token(#"{"alg":"HS256","kid":"secret"}"#) + "AAAA") == .unsupportedAlgorithm)
        #expect(self.verificationError(token(#"{"alg":"RS256","kid":"other"}"#) + "AAAA") == .unknownKey)
        #expect(self.verificationError(token(#"{"alg":"RS256"}"#) + "AAAA") == .invalidSignature)
        #expect(self.verificationError(token(#"{"alg":"RS256","crit":["exp"]}"#) + "AAAA") == .malformed)
        for text in ["", "..", "a.b", "a.b.c.d", "\(claims)"] {
            #expect(self.verificationError(text) == .malformed, "\(text)")
        }
    }

    @Test("claims become headers")
    func claims() throws {
        let text = Array(JWTSamples.tokens[0].text.utf8)
        let token = try VerifiedJWT(text, keys: self.keys, rules: JWTValidationRules(), now: Self.now)
        #expect(token.claim(atPath: "sub")?.headerValue == "alice")
        #expect(token.claim(atPath: "realm_access.roles")?.headerValue == "admin,staff")
        #expect(token.claim(atPath: "realm_access")?.headerValue == nil)
        #expect(token.claim(atPath: "exp")?.headerValue == "4102444800")
        #expect(token.claim(atPath: "email") == nil)
        #expect(JSONValue.string("a\r\nb: c").headerValue == "a  b: c")
    }

    @Test("a key set without a usable key is rejected")
    func badSets() {
        for document in ["", "[]", "{}", #"{"keys": []}"#, #"{"keys": [{"kty": "oct", "k": "c2VjcmV0"}]}"#] {
            #expect(throws: JWKSet.ParseError.self, "\(document)") { try JWKSet(document: Array(document.utf8)) }
        }
    }

    @Test("only a small header is decoded before the signature is verified")
    func limits() {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        func error(header value: String, payload: String = "{}") -> JWTError? {
            self.verificationError(
                [#"{"alg":"ES256","x":\#(value)}"#, payload, "sig"].map { Base64URLText.encode($0) }.joined(
                    separator: "."
                )
            )
        }
        #expect(error(header: nested(31)) == .invalidSignature)
        #expect(error(header: nested(32)) == .malformed)
        #expect(error(header: #""\"\#(nested(500))""#) == .invalidSignature)
        #expect(error(header: #"["\\",\#(nested(32))]"#) == .malformed)
        #expect(error(header: "\(Array(0..<200))") == .malformed)
        #expect(error(header: "1", payload: nested(500)) == .invalidSignature)
    }
}

/// The base64url encoding used in JWTs.
private enum Base64URLText {
    static func encode(_ text: String) -> String {
        Base64.encodedString(of: Array(text.utf8), as: .url)
    }
}
