import HTTPWire
import Testing

@Suite("Connection-oriented authentication")
struct ConnectionAuthSchemeTests {
    @Test(
        "only NTLM and Negotiate authenticate a connection",
        arguments: [
            ("Authorization: NTLM TlRMTVNTUAABAAAA", true), ("authorization: negotiate YII=", true),
            ("AUTHORIZATION: Ntlm", true), ("Authorization: Basic TlRMTQ==", false),
            ("Authorization: Bearer NTLM", false), ("Authorization: NTLMv2 a", false), ("Authorization:", false),
            ("Authorisation: NTLM a", false), ("X: NTLM a", false),
        ]
    )
    func requests(_ header: String, _ expected: Bool) throws {
        let head = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\n\(header)\r\nX-Last: 1\r\n\r\n"))
        #expect(head.parser.request.usesNTLMOrNegotiateAuth == expected)
    }

    @Test(
        "any challenge in the header that matches the status can offer it",
        arguments: [
            (401, "WWW-Authenticate: NTLM", true), (401, "WWW-Authenticate: Basic realm=\"a\", Negotiate", true),
            (401, "WWW-Authenticate: Basic realm=\"a\"\r\nwww-authenticate: ntlm TlRM", true),
            (407, "Proxy-Authenticate: Negotiate", true), (407, "WWW-Authenticate: NTLM", false),
            (401, "Proxy-Authenticate: NTLM", false), (401, "WWW-Authenticate: Basic realm=\"NTLM\"", false),
            (401, "WWW-Authenticate: ,", false), (401, "X: NTLM", false),
        ]
    )
    func responses(_ status: Int, _ headers: String, _ expected: Bool) throws {
        let text = "HTTP/1.1 \(status) No\r\nContent-Length: 0\r\n\(headers)\r\n\r\n"
        let head = try #require(ParsedHead(response: text))
        #expect(head.withParser { $0.offersNTLMOrNegotiateAuth(in: $1) } == expected)
    }
}
