import ApusConfiguration
import TestTraits
import Testing

@testable import Proxy

/// The harness's clients connect from 192.0.2.1.
@Suite(.sockets) struct TrustedHeaderTests {
    private static let forged = [
        "X-Forwarded-Host: forged:81", "X-Forwarded-User: forged", "X-Forwarded-Client-Cert: forged",
        "Forwarded: for=10.6.6.6;host=forged",
    ]
    private static let written = ["X-Forwarded-For: 203.0.113.9", "X-Forwarded-Proto: https"]

    /// Returns the header lines that the backend receives.
    private func received(
        _ headers: [String],
        listing names: String? = nil,
        proxy: String = "192.0.2.1",
        edit: (inout Listener) -> Void = { _ in }
    ) throws -> [String] {
        let keys = ", trusted_proxies: \(proxy)" + (names.map { ", trusted_headers: [\($0)]" } ?? "")
        var configuration = try ProxyHarness.configuration("", listener: keys)
        edit(&configuration.listeners[0])
        let harness = try ProxyHarness(configuration)
        defer { harness.end() }
        return try #require(try harness.roundTrip("/", headers).requests.values.first).split(separator: "\r\n")
            .map(String.init)
    }

    @Test func onlyTheAddressAndSchemeAreTrustedByDefault() throws {
        let lines = try received(Self.forged + Self.written)
        #expect(!lines.contains { $0.contains("forged") || $0.hasPrefix("Forwarded") }, "\(lines)")
        #expect(Set(lines).isSuperset(of: ["X-Real-IP: 203.0.113.9", Self.written[1], "X-Forwarded-Port: 443"]))
    }

    @Test(arguments: forged)
    func listingAHeaderAdmitsNoOther(line: String) throws {
        let name = String(line.prefix { $0 != ":" })
        let lines = try received(Self.forged + Self.written + ["X-Forwarded-Email: forged"], listing: name)
        #expect(lines.filter { $0.contains("forged") }.map { $0.hasPrefix(line) } == [true])
        #expect(lines.contains("X-Real-IP: 203.0.113.9"))
    }

    @Test(arguments: [("192.0.2.1", ["REMOTE-USER: ann"]), ("192.0.2.2", [])])
    func aCustomHeaderNeedsATrustedPeerAndItsOwnSpelling(proxy: String, expected: [String]) throws {
        let headers = ["Remote_User: root", "REMOTE-USER: ann", "remote.user: root"]
        #expect(try received(headers, listing: "remote-user", proxy: proxy).filter(headers.contains) == expected)
    }

    @Test(
        arguments: [
            (nil, ""), ("x-forwarded-port", ""), ("x-forwarded-host", #";host="shop.example""#),
        ] as [(String?, String)]
    )
    func forwardedAloneSuppliesTheAddressAndScheme(names: String?, host: String) throws {
        let header = #"Forwarded: for=10.6.6.6;host=forged, for="[2001:db8::9]";proto=https;host=shop.example"#
        let lines = try received([header], listing: names)
        #expect(Set(lines).isSuperset(of: ["X-Real-IP: 2001:db8::9", "X-Forwarded-Proto: https"]))
        #expect(lines.contains(#"Forwarded: for="[2001:db8::9]";proto=https\#(host), for=192.0.2.1"#), "\(lines)")
        #expect(lines.contains("X-Forwarded-Host: shop.example") == !host.isEmpty)
    }

    @Test func aVisitorsHostHeaderDoesNotHideItsAddress() throws {
        let lines = try received(["X-Forwarded-Host: forged", "Forwarded: for=203.0.113.9"])
        #expect(lines.contains("X-Real-IP: 203.0.113.9"))
    }

    @Test func listingXForwardedForRulesOutForwarded() throws {
        let lines = try received(["Forwarded: for=10.6.6.6;proto=https"], listing: "x-forwarded-for")
        #expect(!lines.contains { $0.contains("10.6.6.6") || $0.contains("https") }, "\(lines)")
    }

    @Test func anUnnamedProxyOfAnIngressSuppliesNoAddress() throws {
        let headers = Self.written + ["X-Forwarded-Host: shop.example", "X-Forwarded-User: forged"]
        let lines = try received(headers, listing: "x-forwarded-user", proxy: "10.0.0.0/8") {
            $0.anyPeerHeaders = [.scheme, .host]
        }
        #expect(lines.filter(headers.contains) == [Self.written[1], "X-Forwarded-Host: shop.example"])
        #expect(Set(lines).isSuperset(of: ["X-Real-IP: 192.0.2.1", "X-Forwarded-For: 192.0.2.1"]))
    }
}
