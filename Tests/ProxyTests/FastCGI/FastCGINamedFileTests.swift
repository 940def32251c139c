import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

@Suite("FastCGI responses that name a file on a route without protected_files") struct FastCGINamedFileTests {
    @Test(arguments: ["X-Accel-Redirect", "X-Sendfile"], [false, true])
    func onlyATrustedProxyGetsTheHeader(name: String, isTrusted: Bool) throws {
        let proxies = isTrusted ? ", trusted_proxies: [192.0.2.1]" : ""
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main\(proxies)}}
            pools: {main: {backends: ["192.0.2.9:1"], fastcgi: {root: /srv}}}
            """
        let node = try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        defer { node.end() }
        let client = try node.client()
        client.send("GET /a HTTP/1.1\r\nHost: a\r\n\r\n")
        node.settle()
        let head = Array("\(name): /private/a.pdf\r\n\r\n".utf8)
        let end: [UInt8] = [1, 3, 0, 1, 0, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]
        try #require(try node.accept()).send([1, 6, 0, 1, 0, UInt8(head.count), 0, 0] + head + end)
        node.settle()
        #expect(client.text.hasPrefix(isTrusted ? "HTTP/1.1 200 " : "HTTP/1.1 502 "))
        #expect(client.text.contains("/private/a.pdf") == isTrusted)
        #expect(node.inFlight.reduce(0, +) == 0)
    }
}
