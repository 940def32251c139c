import ApusConfiguration
import TestTraits
import Testing

@testable import Discovery

/// Tests negative responses and failing servers.
@Suite(.sockets) struct NegativeDNSResponseTests {
    private let empty = "DNS has no address for this name"

    @Test(arguments: [0, 3])
    func negativeTTLComesFromSOA(code: Int) async throws {
        let server = try TestNameServer { _, _ in .nothing(code: code, lifetime: 30) }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .none(reason: empty, lifetime: .seconds(30)))
    }

    @Test func negativeTTLDefaultsToFiveSeconds() async throws {
        let server = try TestNameServer { _, _ in .nothing(code: 3) }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .none(reason: empty, lifetime: .seconds(5)))
    }

    @Test func danglingCNAMEIsEmpty() async throws {
        let server = try TestNameServer { _, _ in .records([.alias("app", "gone.test", 7)]) }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .none(reason: empty, lifetime: .seconds(7)))
    }

    @Test func triesNextServerOnFailure() async throws {
        let failing = try TestNameServer { _, _ in .nothing(code: 2) }
        let good = try TestNameServer { question, _ in
            question.type == 1 ? .records([.a("app", [10, 0, 0, 7])]) : .nothing()
        }
        let answer = try await ResolverFixture([failing, good]).addresses(of: "app")
        #expect(answer == .found(addresses("10.0.0.7"), lifetime: .seconds(60)))
        #expect(!failing.receivedQueries.isEmpty)
    }

    @Test func triesNextServerOnTimeout() async throws {
        let silent = try TestNameServer { _, _ in .silence }
        let good = try TestNameServer { question, _ in
            question.type == 1 ? .records([.a("app", [10, 0, 0, 7])]) : .nothing()
        }
        let site = try ResolverFixture(
            [silent, good],
            file: "search .\noptions attempts:5\n",
            timeout: .milliseconds(200)
        )
        let answer = await site.addresses(of: "app")
        #expect(answer == .found(addresses("10.0.0.7"), lifetime: .seconds(60)))
        #expect(!silent.receivedQueries.isEmpty)
    }

    @Test func aFailureNamesTheServers() async throws {
        let failing = try TestNameServer { _, _ in .nothing(code: 2) }
        let answer = try await ResolverFixture([failing]).addresses(of: "app")
        #expect(answer == .failed(reason: "\(failing.endpoint.text) cannot be reached, or failed"))
        let silent = try TestNameServer { _, _ in .silence }
        let nothing = try await ResolverFixture([silent], timeout: .milliseconds(100)).addresses(of: "app")
        #expect(nothing == .failed(reason: "no answer from \(silent.endpoint.text)"))
    }

    @Test func aFamilyThatFailsKeepsItsAddresses() async throws {
        let server = try TestNameServer { question, before in
            guard question.type == 1 else { return .records([.a("app", [UInt8](repeating: 0, count: 15) + [9])]) }
            return before == 0 ? .records([.a("app", [10, 0, 0, 7])]) : .nothing(code: 2)
        }
        let site = try ResolverFixture([server])
        let both = DiscoveryResult.found(addresses("::9", "10.0.0.7"), lifetime: .seconds(60))
        #expect(await site.addresses(of: "app") == both)
        #expect(await site.addresses(of: "app") == both)
        #expect(server.receivedQueries.count { $0.type == 1 } > 1)
    }

    @Test func aFamilyThatAlwaysFailsDoesNotHideTheOther() async throws {
        let server = try TestNameServer { question, _ in
            question.type == 1 ? .records([.a("app", [10, 0, 0, 7])]) : .nothing(code: 2)
        }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .found(addresses("10.0.0.7"), lifetime: .seconds(60)))
    }

    @Test func emptyPlusFailedFamilyIsFailure() async throws {
        let server = try TestNameServer { question, _ in .nothing(code: question.type == 1 ? 2 : 0) }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .failed(reason: "\(server.endpoint.text) cannot be reached, or failed"))
    }
}
