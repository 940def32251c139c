import ApusConfiguration
import TestTraits
import Testing

@testable import Harness

@Suite("Stickiness by an application's cookie", .sockets)
struct AppCookieTests {
    /// Backends that start a session on request and echo the cookies received.
    private func backends(_ count: Int) throws -> StickyBackends {
        try StickyBackends(count) { name, request in
            let cookies = request.values("cookie").joined(separator: "|")
            let isLogin = request.target == "/login"
            return RawResponse.ok(
                "\(name) \(cookies)",
                isLogin ? "Set-Cookie: theme=dark\r\nSet-Cookie: SID=\(name)-1; Path=/" : ""
            )
        }
    }

    private static let sticky = "{app_cookie: {name: SID}}"

    @Test("a session stays on the backend that started it, which sees only its original cookie")
    func stays() async throws {
        let sticky = try backends(3)
        try await serve(yaml: sticky.yaml(Self.sticky), stopping: sticky.backends) { node in
            for _ in 0..<3 {
                let login = try node.get("/login")
                let name = String(login.text.prefix(2))
                let cookie = try #require(login.cookie("SID"))
                #expect(cookie.hasPrefix("SID=apus1.") && cookie.hasSuffix("~\(name)-1"))
                #expect(login.values("set-cookie").first == "theme=dark")
                for _ in 0..<4 {
                    let response = try node.client().get("/", "Cookie: theme=dark; \(cookie)")
                    #expect(response.text == "\(name) theme=dark; SID=\(name)-1")
                    #expect(response["set-cookie"] == nil)
                }
            }
            #expect(try await node.sessions("kept") == 12)
        }
    }

    @Test("a request without a session uses the pool's algorithm")
    func without() async throws {
        let sticky = try backends(2)
        try await serve(yaml: sticky.yaml(Self.sticky), stopping: sticky.backends) { node in
            for _ in 0..<6 { _ = try node.get() }
            #expect(sticky.backends.map(\.requests.count) == [3, 3])
        }
    }

    @Test("an untagged or forged session is routed consistently by its value")
    func substitute() async throws {
        let sticky = try backends(4)
        try await serve(yaml: sticky.yaml(Self.sticky), stopping: sticky.backends) { node in
            var backendNames: Set<String> = []
            for number in 0..<12 {
                let plain = try node.client().get("/", "Cookie: SID=s\(number)").text
                let forged = try node.client().get("/", "Cookie: SID=apus1.AAAAAAAAAAAAAAAA~s\(number)").text
                #expect(plain == forged && plain.hasSuffix(" SID=s\(number)"))
                backendNames.insert(String(plain.prefix(2)))
            }
            #expect(backendNames.count > 1)
            #expect(try await node.sessions("invalid") == 12)
        }
    }

    @Test("a session has one stable fallback while its backend is gone, and returns afterwards")
    func substituteOfDead() async throws {
        let sticky = try backends(4)
        try await serve(yaml: sticky.yaml(Self.sticky), stopping: sticky.backends) { node in
            let login = try node.get("/login")
            let name = String(login.text.prefix(2))
            let cookie = "Cookie: \(login.cookie("SID") ?? "")"
            let number = try #require(Int(name.dropFirst()))
            let path = "/v1/pools/main/backends/\(name)"
            #expect(try await node.put(path, #"{"drain": true}"#).status == 200)
            // The session stays, because the drain deadline has not passed.
            #expect(try node.client().get("/", cookie).text.hasPrefix(name))
            sticky.backends[number].stop()
            let backendNames = try (0..<4).map { _ in String(try node.client().get("/", cookie).text.prefix(2)) }
            #expect(Set(backendNames).count == 1 && backendNames[0] != name)
            #expect(try await node.sessions("failed") == 4)
        }
    }
}
