import ApusConfiguration
import Base
import Cryptography
import Glibc
import TestTraits
import Testing

@testable import Certificates
@testable import Harness
@testable import SharedTables

/// A node's stored on-demand certificates, and an application that denies all names but `new.example`.
private final class OnDemandSite: Sendable {
    let ca: OpenSSLTestCA
    let application: Backend
    /// The application responds only while this is true.
    let isResponding: Monitor<Bool>
    let table = DomainTable(shared: .durable(seed: 1))
    let now = Int(WallClock.unixMilliseconds / 1_000)
    private let unreachableCA: Backend
    private let own: OpenSSLTestCA.Issued

    init() throws {
        let isResponding = Monitor(true)
        (self.ca, self.unreachableCA, self.isResponding) = (try OpenSSLTestCA(), try .refusing(), isResponding)
        self.own = try self.ca.issue("own", "DNS:own.example,DNS:*.own.example,IP:127.0.0.1")
        self.application = try Backend { connection in
            while let target = try connection.request()?.target {
                try isResponding.wait { $0 }
                let status = target == "/ask?domain=new.example" ? 200 : 404
                try connection.send("HTTP/1.1 \(status) Result\r\nContent-Length: 0\r\n\r\n")
            }
        }
    }

    deinit {
        self.isResponding.update { $0 = true }
        for backend in [self.application, self.unreachableCA] { backend.stop() }
        self.ca.remove()
    }

    var questions: [String] { self.application.record.now.targets }

    /// Stores a certificate whose common name is the first label; the table considers it to expire after `days`.
    func store(_ name: String, days: Int = 60) throws {
        let issued = try self.ca.issue(String(name.prefix { $0 != "." }), "DNS:\(name)")
        let key = try #require(P256SigningKey(pem: Array(PrivateDirectory.text(at: issued.key).utf8)))
        let chain = Array(try PrivateDirectory.text(at: issued.certificate).utf8)
        var certificate = try #require(IssuedCertificate(name: name, chain: chain, key: key, account: "x"))
        (certificate.notBefore, certificate.notAfter) = (self.now + (days - 70) * 86_400, self.now + days * 86_400)
        self.table.write(certificate, at: certificate.notBefore)
    }

    /// Returns a configuration whose listener `ca` serves an ACME directory and nothing else.
    func yaml(tls: String = "", listener: String = "", caPort: Int? = nil) -> String {
        let url = "https://127.0.0.1:\(caPort ?? self.unreachableCA.port)/dir"
        let directory = #"{"newNonce": "\#(url)", "newAccount": "\#(url)", "newOrder": "\#(url)"}"#
        return """
            certificates:
              acme_server: {url: "\(url)", ca: \(self.ca.certificate)}
              on_demand: {ask: "http://\(self.application.address)/ask"}
            node: {name: one, threads: 1, state_directory: \(self.ca.directory.path)}
            admin: {address: ["127.0.0.1:0", "unix:\(self.ca.directory.path)/admin"]}
            listeners:
              web:
                address: 127.0.0.1:0
                tls: {on_demand: true, certificates: [\(self.own.yaml)], \(tls)}
                \(listener.isEmpty ? "routes: [{respond: {body: ok}}]" : listener)
              ca: {address: "127.0.0.1:0", tls: {certificates: [\(self.own.yaml)]}, routes: [{respond: {body: '\(directory)'}}]}
            pools: {main: {backends: ["\(self.application.address)"]}}
            """
    }

    func renew(_ name: String) throws -> Message { try self.post("/v1/certificates/\(name)/renew", "{}") }

    func get(_ path: String) throws -> Message {
        try Client(.unix("\(self.ca.directory.path)/admin")).exchange("GET \(path) HTTP/1.1\r\nHost: admin\r\n\r\n")
    }

    func post(_ path: String, _ body: String) throws -> Message {
        let head = "POST \(path) HTTP/1.1\r\nHost: admin\r\nContent-Type: application/json\r\n"
        return try Client(.unix("\(self.ca.directory.path)/admin")).exchange(
            "\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
        )
    }

    func save() throws {
        let file = StateFile(path: "\(self.ca.directory.path)/domains-one.bin", maxSize: .max, ifUnreadable: .protect)
        try #require(file.replace(with: Array(self.table.shared.fileContents.joined())) == nil)
    }

    func run(tls: String = "", listener: String = "", _ body: (RunningNode) async throws -> Void) async throws {
        try self.save()
        try await serve(yaml: self.yaml(tls: tls, listener: listener)) { node in
            try await node.untilReady()
            try await body(node)
        }
    }
}

@Suite("On-demand certificates", .sockets)
struct OnDemandTests {
    private static let http3 = "http3: true\n    routes: [{respond: {body: ok}}]"

    private func count(_ state: String) -> String { "apus_on_demand_names{state=\"\(state)\"}" }

    private func problem(_ kind: String) -> String { #"apus_problems{kind="\#(kind)",level="warning",pool=""}"# }

    @Test(
        "only a hostname without a certificate is asked for, on HTTP and TCP listeners",
        arguments: ["", "protocol: tcp\n    pool: main"]
    )
    func lookup(listener: String) async throws {
        let site = try OnDemandSite()
        for name in ["shop.example", "moved.example", "hidden.own.example"] { try site.store(name) }
        try await site.run(tls: "auto: [moved.example, listed.example]", listener: listener) { node in
            for (name, expected) in [
                ("Shop.example.", "shop"), ("moved.example", "moved"), ("hidden.own.example", "own"), ("single", "own"),
                ("192.0.2.1", "own"),
            ] {
                #expect(try OpenSSLClient.certificate(node.port, name: name) == expected)
            }
            _ = try OpenSSLClient.report(node.port, name: "listed.example")
            _ = try OpenSSLClient.report(node.port, name: "probe.example", "-alpn", "acme-tls/1")
            #expect(try OpenSSLClient.certificate(node.port, name: "stranger.example") == "own")
            #expect(site.questions == ["/ask?domain=stranger.example"])
        }
    }

    @Test("the stored names are counted as soon as the node is ready")
    func countsAtStart() async throws {
        let site = try OnDemandSite()
        try site.store("shop.example")
        try await site.run { node async throws in #expect(try await node.admin("/readyz").text.contains("1 valid")) }
    }

    @Test("reports show what visitors get and why a name has no certificate, and ask for none")
    func reports() async throws {
        let site = try OnDemandSite()
        for name in ["shop.example", "hidden.own.example"] { try site.store(name) }
        try await site.run(tls: "auto: [listed.example]") { node async throws in
            func report(_ name: String) async throws -> String { try await node.admin("/v1/certificates/\(name)").text }
            for (name, hasFile) in [("hidden.own", true), ("own", true), ("shop", false), ("listed", false)] {
                let text = try await report("\(name).example")
                #expect(text.contains("expires_seconds") && text.contains(#""file""#) == hasFile, "\(text)")
            }
            #expect(try await report("stranger.example").contains("no ACME certificate"))
            _ = try OpenSSLClient.report(node.port, name: "stranger.example")
            #expect(try await report("stranger.example").contains("the permission URL denies"))
            let page = try site.get("/v1/domains?state=valid&after=hidden.own.example").text
            #expect(page.contains("shop.example") && !page.contains("hidden"))
            #expect(try !site.get("/v1/domains?state=failed").text.contains("example"))
            #expect(site.questions == ["/ask?domain=stranger.example"])
        }
    }

    @Test("explain notes which names would be ordered, and asks for none")
    func explain() async throws {
        let site = try OnDemandSite()
        try site.store("shop.example")
        try await site.run(tls: "strict_sni: true") { _ throws in
            for name in ["new.example", "shop.example", "own.example", "single"] {
                let report = try site.post("/v1/explain", #"{"url": "https://\#(name)/", "listener": "web"}"#).text
                #expect(report.contains("ordered on demand") == (name == "new.example"), "\(report)")
                #expect(report.contains("no certificate matches") == (name == "single"), "\(report)")
            }
            #expect(site.questions.isEmpty)
        }
    }

    @Test("HTTP/3 serves stored certificates, and asks for no others")
    func quic() async throws {
        let site = try OnDemandSite()
        try site.store("shop.example")
        try await site.run(tls: "strict_sni: true", listener: Self.http3) { node throws in
            #expect(try HTTP3Request.status(port: node.port, name: "shop.example", host: "shop.example") == "200")
            #expect(try HTTP3Request.status(port: node.port, name: "new.example", host: "new.example") == nil)
            #expect(
                try OpenSSLClient.report(node.port, name: "stranger.example").contains("no peer certificate available")
            )
            #expect(site.questions == ["/ask?domain=stranger.example"])
        }
    }

    @Test("a request for a host with another certificate gets 421 over HTTP/2 and HTTP/3")
    func misdirected() async throws {
        let site = try OnDemandSite()
        for name in ["shop.example", "other.example"] { try site.store(name) }
        try await site.run(listener: Self.http3) { node in
            for (name, host, status) in [
                ("shop", "shop", "200"), ("shop", "own", "421"), ("shop", "other", "421"), ("own", "shop", "421"),
                ("shop", "unknown", "200"),
            ] {
                let target = "\(name).example:\(node.port)"
                let response = try curl(
                    site.ca,
                    "--http2",
                    "--output",
                    "/dev/null",
                    "--write-out",
                    "%{http_code}",
                    "--resolve",
                    "\(target):127.0.0.1",
                    "--header",
                    "Host: \(host).example",
                    "https://\(target)/"
                )
                #expect(response.text == status, "\(name) \(host)")
                #expect(
                    try HTTP3Request.status(port: node.port, name: "\(name).example", host: "\(host).example")
                        == status,
                    "\(name) \(host)"
                )
            }
        }
    }

    @Test(
        "a client certificate is required whether the listener or a wildcard host asks for it",
        arguments: [true, false]
    )
    func clientCertificates(isPerHost: Bool) async throws {
        let site = try OnDemandSite()
        for name in ["shop.tenants.example", "open.example"] { try site.store(name) }
        try site.save()
        var settings = try configuration(
            site.yaml(tls: isPerHost ? "" : "client_certificates: {ca: \(site.ca.certificate)}")
        )
        var trust = InMemoryBackendTLSMaterial(name: "tenants")
        trust.caCertificates = Array(try PrivateDirectory.text(at: site.ca.certificate).utf8)
        if isPerHost {
            settings.listeners[0].tls?.clientCertificatePoliciesBySNI = [
                "*.tenants.example": .init(trust: trust, crl: nil)
            ]
        }
        let node = try await RunningNode.start(settings)
        try await withTaskExecutorPreference(ThreadExecutor.shared) {
            try await node.untilReady()
            let session = "\(site.ca.directory.path)/session"
            _ = try OpenSSLClient.report(node.port, name: "open.example", "-tls1_2", "-sess_out", session)
            let report = try OpenSSLClient.report(
                node.port,
                name: "shop.tenants.example",
                "-tls1_2",
                isPerHost ? "-sess_in" : "-sess_out",
                session
            )
            #expect(report.contains("subject=CN = shop") && report.contains("Acceptable client certificate CA names"))
            #expect(!report.contains("Reused"))
            await node.beginShutdown()
            try node.untilEnded()
        }
    }

    @Test("a held handshake takes no slot of tls.handshakes, and ends at a shutdown")
    func held() async throws {
        let site = try OnDemandSite()
        try await site.run(tls: "handshakes: {limit: 1}") { node in
            for name in ["first.example", "second.example"] {
                site.isResponding.update { $0 = false }
                let client = try OpenSSLClient(node.port, name: name)
                try site.application.record.wait { $0.targets.contains("/ask?domain=\(name)") }
                #expect(try OpenSSLClient.certificate(node.port, name: "own.example") == "own")
                #expect(
                    try await node.metric(#"apus_tls_handshake_failures_total{listener="web",reason="limit"}"#) == 0
                )
                guard name == "first.example" else {
                    await node.beginShutdown()
                    return try node.untilEnded()
                }
                site.isResponding.update { $0 = true }
                #expect(try client.get().text == "ok")
            }
        }
    }

    @Test("released handshakes evict no others", arguments: ["", "protocol: tcp\n    pool: main"])
    func released(listener: String) async throws {
        let site = try OnDemandSite()
        site.isResponding.update { $0 = false }
        try await site.run(tls: "handshakes: {limit: 1}", listener: listener) { node in
            let clients = try ["first.example", "second.example"].map { name in
                let client = try OpenSSLClient(node.port, name: name)
                try site.application.record.wait { $0.targets.contains("/ask?domain=\(name)") }
                return client
            }
            let silent = try node.client()
            let evictions = #"apus_tls_handshake_failures_total{listener="web",reason="limit"}"#
            #expect(try await node.metric(evictions) == 0)
            site.isResponding.update { $0 = true }
            for client in clients { #expect(try client.get().status == (listener.isEmpty ? 200 : 404)) }
            #expect(try await node.metric(evictions) == 0)
            silent.close()
            for client in clients { client.stop() }
        }
    }

    @Test("an expired certificate is withheld and later forgotten only once the CA has confirmed the time")
    func forgetting() async throws {
        let site = try OnDemandSite()
        for (name, days) in [
            ("shop.example", 60), ("late.example", 2), ("expired.example", -29), ("gone.example", -31),
        ] {
            try site.store(name, days: days)
        }
        try await site.run { node in
            try await node.until(self.count("expired"), is: 2)
            #expect(try OpenSSLClient.certificate(node.port, name: "gone.example") == "gone")
            guard case .ip(_, let port) = node.endpoint("ca") else { throw WireError.malformed("no port") }
            try await node.reload(site.yaml(caPort: port))
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try await node.admin("/v1/certificates/gone.example").status != 404 {
                try #require(.now < deadline)
                try await Task.sleep(for: .milliseconds(100))
            }
            #expect(try await node.admin("/v1/certificates/expired.example").text.contains(#""expired""#))
            #expect(try OpenSSLClient.certificate(node.port, name: "expired.example") == "own")
            #expect(try OpenSSLClient.certificate(node.port, name: "shop.example") == "shop")
            try await node.until(self.problem("renewal_overdue"), is: 1)
            for path in ["/v1/certificates", "/v1/cluster", "/readyz", "/metrics"] {
                #expect(try await !node.admin(path).text.contains("late.example"), "\(path)")
            }
        }
    }

    @Test("5,000 names without a certificate keep out new ones")
    func limit() async throws {
        let site = try OnDemandSite()
        for number in 0..<5_000 { site.table.writeState(of: DomainRecord(name: "n\(number).example"), at: site.now) }
        try await site.run { node in
            try await node.until(self.count("pending"), is: 5_000)
            let response = try site.renew("new.example")
            #expect(response.status == 503 && response.text.contains("limit of 5000 names without a certificate"))
            #expect(try site.renew("stranger.example").status == 404)
            #expect(try await node.admin("/v1/certificates/new.example").status == 404)
        }
    }

    @Test("a node without other members that cannot write its file warns that it would lose changes")
    func unwritableFile() async throws {
        let site = try OnDemandSite()
        try site.store("shop.example")
        let path = "\(site.ca.directory.path)/domains-one.bin"
        // The node rewrites a damaged file at its start, which a directory at the temporary path prevents.
        let file = StateFile(path: path, maxSize: .max, ifUnreadable: .protect)
        try #require(
            file.replace(with: Array(site.table.shared.fileContents.joined()) + Array(repeating: 1, count: 64)) == nil
        )
        try #require(mkdir(path + ".new", 0o700) == 0)
        try await serve(yaml: site.yaml()) { node in
            try node.warnings.wait { $0.contains { $0.contains("recent changes will be lost on restart") } }
        }
    }

    @Test("a file of a later release is kept, and is a problem")
    func newerFile() async throws {
        let site = try OnDemandSite()
        _ = try site.ca.directory.write("domains-one.bin", "apus entries 2\n")
        try await serve(yaml: site.yaml()) { try await $0.until(self.problem("state_file"), is: 1) }
        #expect(try site.ca.directory.text(of: "domains-one.bin") == "apus entries 2\n")
    }
}
