import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct ClientAddressHashTests {
    @Test func networksAreParsedWithPrefixLengths() throws {
        let yaml = Sample.listener(
            #"accept_proxy: [10.0.0.0/8, 192.0.2.1, "2001:db8::/32", "::1", unix, 0.0.0.0/0]"#,
            "trusted_proxies: 10.1.0.0/16"
        )
        let listener = try load(yaml).listeners[0]
        let zeros = [UInt8](repeating: 0, count: 16)
        let documentation: [UInt8] = [0x20, 0x01, 0x0D, 0xB8]
        let expected: [AddressRange] = [
            .network(bytes: [10, 0, 0, 0], prefix: 8), .network(bytes: [192, 0, 2, 1], prefix: 32),
            .network(bytes: documentation + zeros[4...], prefix: 32), .network(bytes: zeros[1...] + [1], prefix: 128),
            .unix, .network(bytes: [0, 0, 0, 0], prefix: 0),
        ]
        #expect(listener.proxyProtocolSenders == expected)
        #expect(listener.trustedProxies == [.network(bytes: [10, 1, 0, 0], prefix: 16)])
    }

    @Test(arguments: ["apus", "lb-1.example", "edge.example:80", "\"[::1]:80\""])
    func viaNameIsOptional(name: String) throws {
        #expect(try load(Sample.listener("via: \(name)")).listeners[0].viaPseudonym == name.filter { $0 != "\"" })
        #expect(try load(Sample.minimal).listeners[0].viaPseudonym == nil)
    }

    @Test func noProxyIsTrustedByDefault() throws {
        let configuration = try load(Sample.minimal)
        #expect(
            configuration.listeners[0].proxyProtocolSenders.isEmpty && configuration.listeners[0].trustedProxies.isEmpty
        )
        #expect(configuration.pools[0].proxyProtocolVersion == nil && configuration.pools[0].stickySessions == nil)
    }

    @Test func stickyCookieHasDefaults() throws {
        let sticky = try load(Sample.pool("sticky: {cookie: {}}")).pools[0].stickySessions
        let cookie = StickySettings.Cookie(
            name: "apus-api",
            ttl: nil,
            secure: .auto,
            sameSite: .lax,
            path: "/",
            domain: nil
        )
        #expect(sticky == StickySettings(kind: .cookie(cookie), keyFile: nil, drainDeadline: .seconds(300)))
    }

    @Test func everyKeyOfACookieIsRead() throws {
        let yaml = Sample.pool(
            "sticky:",
            "  cookie: {name: apus, ttl: 1h, secure: true, same_site: none, path: /shop, domain: Example.com}",
            "  key_file: /etc/apus/sticky.key",
            "  drain_deadline: 0s",
            "send_proxy: v2"
        )
        let pool = try load(yaml).pools[0]
        let cookie = StickySettings.Cookie(
            name: "apus",
            ttl: .seconds(3_600),
            secure: .always,
            sameSite: .none,
            path: "/shop",
            domain: "example.com"
        )
        #expect(
            pool.stickySessions
                == StickySettings(kind: .cookie(cookie), keyFile: "/etc/apus/sticky.key", drainDeadline: .zero)
        )
        #expect(pool.proxyProtocolVersion == .v2)
    }

    @Test func anApplicationsCookieIsNamed() throws {
        let sticky = try load(Sample.pool("sticky: {app_cookie: {name: SESSIONID}}")).pools[0].stickySessions
        #expect(sticky?.kind == .appCookie("SESSIONID"))
    }

    @Test func aClusterWithoutAKeyNeedsAKeyFileForCookies() throws {
        let cluster = "cluster: {insecure: true}"
        let yaml = Sample.root(cluster).replacing(
            "[10.0.0.1:8000]",
            with: "[10.0.0.1:8000]\n    sticky: {cookie: {}, key_file: /etc/apus/sticky.key}"
        )
        #expect(try load(yaml).pools[0].stickySessions?.keyFile == "/etc/apus/sticky.key")
    }
}
