import ApusConfiguration
import Base
import Synchronization
import TestTraits
import Testing

@testable import Control

@Suite("Certificates over the admin endpoint", .sockets)
struct CertificateCommandTests {
    private static let certificates = [
        CertificateReport(
            domainName: "*.a.example",
            issuer: "CN=E7",
            secondsUntilExpiry: 86_400,
            secondsUntilRenewal: 0,
            orderingMember: "lb-2",
            failedAttemptCount: 0,
            lastError: nil,
            challengeType: "dns-01"
        ),
        CertificateReport(
            domainName: "b.example",
            issuer: nil,
            secondsUntilExpiry: nil,
            secondsUntilRenewal: 60,
            orderingMember: nil,
            failedAttemptCount: 1,
            lastError: "no address"
        ),
    ]

    @Test("one name is looked up, and the list only counts on-demand names")
    func oneName() async throws {
        var sources = Fixtures.sources()
        sources.certificates = { Self.certificates }
        sources.onDemandCounts = { ["valid": 12, "failed": 1, "denied": 0] }
        sources.certificate = { name in
            if name == Self.certificates[0].domainName { return Self.certificates[0] }
            var report = CertificateReport()
            (report.domainName, report.onDemandState) = (name, "denied")
            return name == "shop.example" ? report : nil
        }
        let (reports, lines) = try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(ServerHarness.admin(.unix(path), sources)) { endpoint in
                try await ServerHarness.blocking { () -> ([CertificateReport?], [String]) in
                    let client = AdminClient(of: endpoint)
                    let reports = ["*.A.example", "Shop.example", "c.example"].map {
                        try? client.read(CertificateReport.self, at: CertificatePath.encodedPath(forDomain: $0))
                    }
                    return (
                        reports,
                        ReportFormatter.certificateList(
                            try client.read(CertificatesDocument.self, at: "/v1/certificates")
                        )
                    )
                }
            }
        }
        #expect(reports[0] == Self.certificates[0] && reports[1]?.onDemandState == "denied" && reports[2] == nil)
        #expect(lines.count == 5 && lines.last == "On demand: 12 valid, 1 failed")
    }

    @Test("the names in a state are fetched page by page", arguments: [0, 500, 1_001])
    func paging(count: Int) async throws {
        let names = (0..<count).map { "n\($0).example" }.sorted()
        var sources = Fixtures.sources()
        sources.onDemandCounts = { ["valid": 0, "failed": count] }
        sources.onDemandNames = { state, after, limit in
            names.filter { state == "failed" && $0 > after }.prefix(limit).map { name in
                var report = CertificateReport()
                report.domainName = name
                return report
            }
        }
        let lists = try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(ServerHarness.admin(.unix(path), sources)) { endpoint in
                try await ServerHarness.blocking { () -> [[String]?] in
                    ["failed", "valid", "other"].map {
                        try? AdminClient(of: endpoint).domains(in: $0).map(\.domainName)
                    }
                }
            }
        }
        #expect(lists == [names, [], nil])
    }

    @Test("the table says whether a file is in use", arguments: [(60, "in use: /a.pem"), (-1, "expired: /a.pem")])
    func file(seconds: Int, label: String) {
        var report = CertificateReport()
        (report.file, report.secondsUntilExpiry) = ("/a.pem", seconds)
        #expect(ReportFormatter.certificates([report])[1].hasSuffix(label))
    }

    @Test("certificates are listed, and a renewal reaches the handler with its name")
    func renewal() async throws {
        let requested = Mutex<[String]>([])
        var sources = Fixtures.sources()
        sources.certificates = { Self.certificates }
        sources.renewCertificate = { name in
            requested.withLock { $0.append(name) }
            return name == "b.example" ? .notFound("no such name") : .done
        }
        let (listed, status) = try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(ServerHarness.admin(.unix(path), sources)) { endpoint in
                try await ServerHarness.blocking { () -> ([CertificateReport], Int?) in
                    let client = AdminClient(of: endpoint)
                    let listed = try client.read(CertificatesDocument.self, at: "/v1/certificates").certificates
                    try client.renewCertificate("*.A.example")
                    do {
                        try client.renewCertificate("b.example")
                        return (listed, nil)
                    } catch AdminClientError.rejected(let status, _) {
                        return (listed, status)
                    }
                }
            }
        }
        #expect(listed == Self.certificates)
        #expect(requested.withLock { $0 } == ["*.a.example", "b.example"])
        #expect(status == 404)
    }

    @Test("the table shows which member is ordering and why an order failed")
    func text() {
        #expect(
            ReportFormatter.certificates(Self.certificates) == [
                "NAME         EXPIRES IN  NEXT ORDER IN  ISSUER  CHALLENGE  STATE",
                "*.a.example  1d 0h       now            CN=E7   dns-01     lb-2 is ordering it",
                "b.example    -           1m 0s          -       -          failed once: no address",
            ]
        )
    }
}
