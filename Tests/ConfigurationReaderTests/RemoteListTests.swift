import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Remote backend list settings")
struct RemoteListTests {
    private func lists(_ backends: String) throws -> [Pool.RemoteList] {
        let pool = try #require(try load(Sample.backends("backends: \(backends)")).pools.first)
        return pool.backendSources.compactMap { if case .url(let list) = $0.kind { list } else { nil } }
    }

    @Test("fetch options and backend defaults are parsed")
    func complete() throws {
        let yaml = """
            [a:1, {url: "https://a.example:8443/web?dc=eu", interval: 30s, timeout: 2s, max_size: 64KiB, weight: 5, \
            headers: {authorization: Bearer x}, tls: {ca: /ca.pem, server_name: b.example, certificate: /c.pem}}]
            """
        let list = try #require(try lists(yaml).first)
        #expect(list.url == "https://a.example:8443/web?dc=eu")
        #expect(list.pollInterval == .seconds(30) && list.timeout == .seconds(2) && list.maxResponseBytes == 65_536)
        #expect(list.requestHeaders == [Route.HeaderLine(name: "authorization", value: "Bearer x")])
        #expect(list.tls.caFile == "/ca.pem" && list.tls.serverName == "b.example")
        #expect(list.tls.clientCertificate == CertificateFiles(certificatePath: "/c.pem", privateKeyPath: "/c.pem"))
        let pool = try #require(try load(Sample.backends("backends: \(yaml)")).pools.first)
        #expect(pool.backendSources[0].backendDefaults.weight == 5 && pool.backends.map(\.name) == ["a:1"])
    }

    @Test("names hide query values, and duplicates are numbered")
    func names() throws {
        let names = try lists(
            #"[{url: "http://a/x?dc=eu&token=s3cret&raw"}, {url: "http://a/x?dc=us&token=s3cret&raw"}, {url: "http://a/x"}]"#
        ).map(\.displayName)
        #expect(names == ["http://a/x?dc=...&token=...&...", "http://a/x?dc=...&token=...&... (2)", "http://a/x"])
    }

    @Test(
        "errors include a remedy and no secrets",
        arguments: [
            ("{url: \"10.0.0.1:80\"}", "write http://10.0.0.1:80"),
            ("{url: \"ftp://a/b\"}", "must be the URL of a list of backends, such as https://a.example/web, got"),
            ("{url: \"https://u:s3cret@a/b\"}", "put credentials in an 'authorization' entry of 'headers'"),
            ("{url: \"u:s3cret@a/b\"}", "put credentials in an 'authorization' entry of 'headers'"),
            ("{url: \"https://a:x/b?t=s3cret\"}", "got \"https://a:x/b?...\"; the port must be"),
            ("{url: \"https://a/b?t=s3cret#c\"}", "percent-encode spaces, # and non-ASCII characters"),
            ("{url: \"http://a/b\", tls: {verify: false}}", "use https:// or remove 'tls'"),
            ("{url: \"http://a/b\", file: /x}", "has file and url; use a separate entry for each"),
            ("{url: \"http://a/b\", interval: 10ms}", "must be 100ms to 24h"),
            ("{url: \"http://a/b\", max_size: 1GiB}", "must be 1KiB to 4MiB"),
            ("{url: \"http://a/b\", headers: {accept-encoding: gzip}}", "is set by Apus; leave it out"),
            ("{srv: x, interval: 5s}", "applies only to a list at a URL; remove it, or add 'url'"),
            ("[{url: \"http://a/b\"}, {url: \"http://a/b\"}]", "refers to the same backend list; remove one"),
        ]
    )
    func reportsErrors(backends: String, text: String) {
        let found = failures(of: Sample.backends("backends: \(backends)"))
        #expect(found.count == 1 && found.first?.contains(text) == true, "\(found)")
        #expect(!found.contains { $0.contains("s3cret") }, "\(found)")
    }

    @Test("a serialized list round-trips")
    func text() throws {
        var full = BackendListEntry(name: "one", address: .host("app", port: 80))
        (full.weight, full.maxConnections, full.zone, full.backupLevel, full.addressSelection) = (0, 7, "eu", 2, .one)
        var local = BackendListEntry(name: "unix:/a", address: .unix(#"/run/a "b"\c"#))
        local.backupLevel = 0
        let list = [full, local, BackendListEntry(name: "[::1]:1", address: .ip("::1", port: 1))]
        #expect(try BackendListEntry.parseList(bytes: BackendListEntry.serializedYAML(of: list), file: "") == list)
    }
}
