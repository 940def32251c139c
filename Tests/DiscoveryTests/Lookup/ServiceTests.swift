import TestTraits
import Testing

@testable import Discovery

/// SRV records.
@Suite(.sockets) struct ServiceTests {
    private let name = "_http._tcp.app.test"

    @Test func recordsBringPortsWeightsPrioritiesAndAddresses() async throws {
        let server = try TestNameServer { [name] _, _ in
            let records: [TestRecord] = [
                .service(name, [0, 5, 8_000], DNSMessage.name("One.test"), 30),
                .service(name, [1, 0, 8_001], DNSMessage.name("two.test"), 30),
            ]
            return .records(
                records,
                added: [
                    .a("one.test", [10, 0, 0, 1], 10), .a("one.test", [UInt8](repeating: 0, count: 15) + [1]),
                    .a("other.test", [10, 0, 0, 9]),
                ]
            )
        }
        let one = SRVRecord(target: "one.test", port: 8_000, weight: 5, addresses: addresses("10.0.0.1", "::1"))
        let two = SRVRecord(target: "two.test", port: 8_001, priority: 1)
        let answer = try await ResolverFixture([server]).services(of: name)
        #expect(answer == .found([one, two], lifetime: .seconds(10)))
        #expect(server.receivedQueries.map(\.type) == [33])
    }

    @Test func aliasIsFirstCNAMETarget() async throws {
        let server = try TestNameServer { question, _ in
            switch question.name {
            case "_acme-challenge.a.test":
                .records([.alias(question.name, "A._acme.test"), .alias("a._acme.test", "b.test")])
            case "_acme-challenge.odd.test": .records([.alias(question.name, "a b.test")])
            default: .nothing()
            }
        }
        let site = try ResolverFixture([server], file: "search other.test\n")
        #expect(await site.alias(of: "_acme-challenge.a.test") == "a._acme.test")
        #expect(await site.alias(of: "_acme-challenge.odd.test") == nil)
        #expect(await site.alias(of: "a.test") == nil)
        #expect(server.receivedQueries.map(\.name) == ["_acme-challenge.a.test", "_acme-challenge.odd.test", "a.test"])
    }

    @Test("skips targets that are not valid hostnames")
    func targetsAreChecked() async throws {
        let bad: [[UInt8]] = [
            [4, 0x1B, 0x5B, 0x32, 0x4A, 0], [3, 0x61, 0x20, 0x62, 0], [2, 0xFF, 0xFE, 0], [3, 0x61, 0x0A, 0x62, 0], [0],
        ]
        let server = try TestNameServer { [name] _, _ in
            .records((bad + [DNSMessage.name("good.test")]).map { .service(name, [0, 0, 80], $0) })
        }
        let answer = try await ResolverFixture([server]).services(of: name)
        #expect(answer == .found([SRVRecord(target: "good.test", port: 80)], lifetime: .seconds(60)))
    }

    @Test("rejects a response with a malformed name", arguments: [[], [0xFF, 0xFF], [63, 0x61]] as [[UInt8]])
    func rejectsMalformedResponses(target: [UInt8]) async throws {
        let server = try TestNameServer { [name] _, _ in
            let good = TestRecord.service(name, [0, 0, 80], DNSMessage.name("good.test"))
            return .records([good, .service(name, [0, 0, 80], target)])
        }
        let answer = try await ResolverFixture([server], timeout: .milliseconds(200)).services(of: name)
        guard case .failed = answer else {
            Issue.record("it is \(answer)")
            return
        }
    }

    @Test("a root target means that the service does not exist")
    func rootTargetMeansNoService() async throws {
        let server = try TestNameServer { [name] _, _ in .records([.service(name, [0, 0, 0], [0])]) }
        let answer = try await ResolverFixture([server]).services(of: name)
        let reason = "DNS has no SRV record with a host and a port for this name"
        #expect(answer == .none(reason: reason, lifetime: .seconds(60)))
    }

    @Test func theSystemIsNotQueriedForServices() async throws {
        let server = try TestNameServer { _, _ in .nothing(code: 3) }
        let site = try ResolverFixture([server]) { _ in addresses("10.0.0.1") }
        _ = await site.services(of: name)
        #expect(site.systemQueries.all == [])
    }
}
