import Foundation
import Scene
import Testing

extension Scenarios {
    /// Enabling `tls: auto` under load orders one certificate, which survives a power cut while the ACME server is
    /// down.
    ///
    /// Validation requests pass through the layer 4 load balancer and may reach any host.
    @Test(.scenario(.https), .enabled(if: ScenarioName.https.isChosen), .timeLimit(.minutes(4)))
    func https() async throws {
        let scenario = Scenario.current
        try await Self.forgetCertificates()
        let begin = Date()
        let authority = try await Authority.certificates()
        try await Docker.shell(in: "client", "echo '\(authority.root)' >/srv/root.pem")

        let result = try await scenario.under(rate: 100, title: "HTTPS comes by a reload") { load in
            scenario.record.mark("reload")
            try await Self.orderCertificates(trusting: authority.own)
            let took = try await eventually("all nodes have a certificate", within: .seconds(60)) {
                try await Self.expiries().allSatisfy { $0 > 0 }
            }
            scenario.record.mark("certified")
            scenario.figure("all nodes had a certificate \(Scenario.text(took)) after the reload")
            try await load.wait(forMore: 100)
        }
        scenario.expect(result.failures.isEmpty, result.failureText)
        let serial = try await Self.expectOneCertificate(scenario)

        let counts = try await Authority.counts(since: begin)
        scenario.figure("\(counts.orders) order, \(counts.questions) questions, \(counts.certificates) certificate")
        scenario.expect(counts.orders == 1, "\(counts.orders) orders were placed")
        scenario.expect(counts.certificates == 1, "\(counts.certificates) certificates were issued")

        try await Docker.stop([Authority.container])
        try await together(ApusHost.all) { try await Docker.kill($0.container) }
        try await eventually("HAProxy has noticed", within: .seconds(20)) { try await Front.up().isEmpty }
        try await Docker.start(ApusHost.all.map(\.container))
        try await eventually("a host is back", within: .seconds(60)) { try await !Front.up().isEmpty }
        // The very first connection must get the stored certificate.
        let first = try await Self.serials(connections: 1)
        scenario.expect(first == [serial], "after a power cut the first connection was shown \(first)")
        try await Scene.awaitWhole()
        let later = try await Self.expectOneCertificate(scenario)
        scenario.expect(later == serial, "after a power cut nodes show \(later) in place of \(serial)")
    }

    /// The configuration changes: the ACME server, `tls: auto`, and a route with a host name.
    private static let additions = [
        #"s|^listeners:|certificates:\n  authority: {url: "\#(Authority.directory)", ca: /etc/apus/ca.pem}\n\n&|"#,
        "s|^    tls: .*|    tls: auto|",
        #"/^  secure:/,/^pools:/s|^      - pool: web|      - {match: {host: new.example}, pool: web}\n&|"#,
    ].joined(separator: "; ")

    /// Removes certificates of an earlier run in the same scene.
    ///
    /// No node may run meanwhile, since nodes pass certificates on to one another.
    private static func forgetCertificates() async throws {
        let files = "/var/lib/apus/certificates-*"
        let kept = try await together(ApusHost.all) { try await $0.shell("ls \(files) 2>/dev/null || true") }
        if kept.allSatisfy(\.isEmpty) { return }
        try await together(ApusHost.all) { host in
            try await host.shell("systemctl stop apus.target 'apus@*.service' 'apus-*.socket' && rm -f \(files)")
        }
        try await together(ApusHost.all) { try await $0.shell("systemctl start apus.target") }
        try await Scene.awaitWhole()
    }

    private static func orderCertificates(trusting certificate: String) async throws {
        try await together(ApusHost.all) { host in
            try await host.shell(
                """
                set -e; echo '\(certificate)' >/etc/apus/ca.pem
                sed '\(Self.additions)' /opt/scene/apus.yaml >/etc/apus/apus.yaml
                systemctl reload apus@1 apus@2
                """
            )
        }
    }

    /// The expiry of each node's certificate by its metrics; 0 without a certificate.
    private static func expiries() async throws -> [Double] {
        try await together(Instance.all) { node in
            try await node.counter("apus_certificate_expiry_timestamp_seconds", with: #"name="new.example""#)
        }
    }

    /// Checks that clients which only trust the CA are served, and that all nodes present the same certificate.
    ///
    /// - Returns: Its serial number.
    private static func expectOneCertificate(_ scenario: Scenario) async throws -> String {
        let answers = try await Docker.shell(
            in: "client",
            """
            for round in 1 2 3 4 5 6 7 8 9 10 11 12; do
                curl --silent --show-error --max-time 5 --cacert /srv/root.pem --output /dev/null \
                    --write-out '%{http_code} by HTTP/%{http_version}\\n' https://new.example/ 2>&1 | head -n 1
            done
            """
        ).split(separator: "\n")
        let serials = try await Self.serials(connections: 24)
        let expiries = Set(try await Self.expiries())
        scenario.figure("\(answers.count) requests: \(Set(answers).sorted()); on 24 connections: \(serials)")
        let isServed = answers.count == 12 && Set(answers) == ["200 by HTTP/2"]
        scenario.expect(isServed, "clients received \(Set(answers).sorted())")
        scenario.expect(serials.count == 1, "clients were shown \(serials)")
        scenario.expect(expiries.count == 1, "nodes have certificates until \(expiries)")
        return serials.first ?? "none"
    }

    /// The serial numbers of the certificates that the L4 load balancer's hosts present, one after another.
    private static func serials(connections: Int) async throws -> Set<String> {
        let said = try await Docker.shell(
            in: "client",
            """
            for round in $(seq \(connections)); do
                openssl s_client -connect new.example:443 -servername new.example </dev/null 2>/dev/null |
                    openssl x509 -noout -serial 2>&1 || true
            done
            """
        )
        return Set(said.split(separator: "\n").map(String.init))
    }
}
