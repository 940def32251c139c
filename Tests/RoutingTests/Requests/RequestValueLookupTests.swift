import ApusConfiguration
import Base
import HTTPWire
import TestSupport
import Testing

@testable import Routing

@Suite struct RequestValueLookupTests {
    private func cookie(_ name: String, _ lines: String...) -> String? {
        let headers = lines.map { "Cookie: \($0)" }
        return Sample.withRequest(headers: headers) { parser, bytes in
            withBytes(name) { text(RequestValueLookup.cookie($0, parser: parser, bytes: bytes)) }
        } ?? nil
    }

    @Test func the_first_header_with_a_name_is_used() {
        let value = Sample.withRequest(headers: ["X-User: anna", "x-user: bert"]) { parser, bytes in
            withBytes("x-user") { text(RequestValueLookup.header($0, parser: parser, bytes: bytes)) }
        }
        #expect(value == "anna")
    }

    @Test func cookies_are_found_by_their_whole_name() {
        #expect(self.cookie("a", "a=1; b=2") == "1")
        #expect(self.cookie("b", "a=1; b=2") == "2")
        #expect(self.cookie("b", "a=1;b=2") == "2")
        #expect(self.cookie("b", "a=1;  \tb=2 ;c=3") == "2")
        #expect(self.cookie("b", "ab=1; ba=2; a=b=3") == nil)
        #expect(self.cookie("b", "b=") == "")
        #expect(self.cookie("b", "b") == "")
        #expect(self.cookie("b", ";;b=1") == "1")
        #expect(self.cookie("b", "b=x=y") == "x=y")
        #expect(self.cookie("B", "b=1") == nil)
    }

    @Test func whitespace_around_the_equals_sign_is_ignored() {
        #expect(self.cookie("b", "a=1; b =2") == "2")
        #expect(self.cookie("b", "b \t= \t\"2\" ;c=3") == "2")
        #expect(self.cookie("b", "b c=1; b =") == "")
    }

    @Test func multiple_cookie_headers_form_one_list() {
        #expect(self.cookie("b", "a=1", "b=2") == "2")
        #expect(self.cookie("a", "a=1", "a=2") == "1")
        #expect(self.cookie("a") == nil)
    }

    @Test func quotes_around_a_cookie_are_stripped() {
        #expect(self.cookie("a", "a=\"1\"") == "1")
        #expect(self.cookie("a", "a=\"\"") == "")
        #expect(self.cookie("a", "a=\"") == "\"")
        #expect(self.cookie("a", "a=\"1") == "\"1")
    }

    @Test func a_hash_key_may_be_a_template() throws {
        let source = HashKeySource(.template("${host}${cookie:id}"))
        func key(_ host: String, _ headers: String...) throws -> UInt64 {
            try #require(Sample.withRequest(host: host, headers: headers) { source.hashKey(for: RequestView($0, $1)) })
        }
        let keys = [
            try key("a.example", "Cookie: id=1"), try key("b.example", "Cookie: id=1"),
            try key("a.example", "Cookie: id=2"), try key("a.example", "X: y", "Cookie: x=y; id=1"),
        ]
        #expect(Set(keys).count == 3 && keys[0] == keys[3])
        // If all variables are empty, the client address is used.
        let client = EffectiveClientInfo(address: IPAddress("192.0.2.1"), port: 1)
        let other = HashKeySource(.template("${header:x-user}"))
        let found = Sample.withRequest { other.hashKey(for: RequestView($0, $1, client: client)) }
        #expect(found == HashKeySource.clientAddressHashKey(client.address))
    }
}
