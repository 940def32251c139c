import Base
import Synchronization
import TestTraits
import Testing

@testable import Discovery

/// Tests A and AAAA lookups.
@Suite(.sockets) struct AddressTests {
    @Test func bothFamiliesAreFoundWithTheShortestLifetime() async throws {
        let server = try TestNameServer { question, _ in
            switch question.type {
            case 1: .records([.a("app", [10, 0, 0, 7], 30), .a("app", [10, 0, 0, 6], 40)])
            default: .records([.a("app", [UInt8](repeating: 0, count: 15) + [9], 20)])
            }
        }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .found(addresses("::9", "10.0.0.6", "10.0.0.7"), lifetime: .seconds(20)))
    }

    @Test func anAliasIsFollowedAndItsLifetimeCounts() async throws {
        let server = try TestNameServer { question, _ in
            guard question.type == 1 else { return .records([.alias("app", "web.test", 5)]) }
            return .records([.alias("app", "web.test", 5), .a("web.test", [10, 0, 0, 7], 300)])
        }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .found(addresses("10.0.0.7"), lifetime: .seconds(5)))
    }

    @Test(
        arguments: [(0, 0), (2_147_483_647, 2_147_483_647), (2_147_483_648, 0), (4_294_967_295, 0)] as [(UInt32, Int)]
    )
    func ttlWithHighBitIsZero(lifetime: UInt32, seconds: Int) async throws {
        let server = try TestNameServer { question, _ in
            question.type == 1 ? .records([.a("app", [10, 0, 0, 7], lifetime)]) : .nothing()
        }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        #expect(answer == .found(addresses("10.0.0.7"), lifetime: .seconds(seconds)))
    }

    @Test func thousandsOfAddressesComeOverTCP() async throws {
        let records = (0..<3_000).map { TestRecord.a("app", [10, 0, UInt8($0 / 256), UInt8($0 % 256)]) }
        let server = try TestNameServer { question, _ in
            guard question.type == 1 else { return .nothing() }
            return question.isOverTCP ? .records(records) : .truncated()
        }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        let expected = records.compactMap { ScopedIPAddress(bytes: $0.data) }
        #expect(answer == .found(expected, lifetime: .seconds(60)))
    }

    @Test("retries large responses over TCP, because Consul truncates silently")
    func retriesLargeResponsesOverTCP() async throws {
        let records = (1...5).map { TestRecord.a("app", [10, 0, 0, $0]) }
        let server = try TestNameServer { question, _ in
            guard question.type == 1 else { return .nothing() }
            return .records(question.isOverTCP ? records : Array(records.prefix(3)))
        }
        let answer = try await ResolverFixture([server]).addresses(of: "app")
        let all = addresses("10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5")
        #expect(answer == .found(all, lifetime: .seconds(60)))
    }

    @Test("uses only TCP while a name's responses are large")
    func longAnswersAreExpected() async throws {
        let records = (1...5).map { TestRecord.a("app", [10, 0, 0, $0]) }
        let isLong = Mutex(true)
        let server = try TestNameServer { question, _ in
            guard question.type == 1 else { return .nothing() }
            return .records(isLong.withLock { $0 } ? records : [records[0]])
        }
        let site = try ResolverFixture([server])
        func ways() async -> [Bool] {
            let before = server.receivedQueries.count
            _ = await site.addresses(of: "app")
            return server.receivedQueries[before...].filter { $0.type == 1 }.map(\.isOverTCP)
        }
        #expect(await ways() == [false, true])
        #expect(await ways() == [true])
        isLong.withLock { $0 = false }
        #expect(await ways() == [true])
        #expect(await ways() == [false])
    }

    @Test func fallsBackToUDPIfTCPIsBlocked() async throws {
        let records = (1...3).map { TestRecord.a("app", [10, 0, 0, $0]) }
        let server = try TestNameServer { question, _ in
            guard question.type == 1 else { return .nothing() }
            return question.isOverTCP ? .silence : .records(records)
        }
        let answer = try await ResolverFixture([server], timeout: .milliseconds(200)).addresses(of: "app")
        #expect(answer == .found(addresses("10.0.0.1", "10.0.0.2", "10.0.0.3"), lifetime: .seconds(60)))
    }

    @Test("merges truncated responses while TCP is blocked")
    func mergesTruncatedResponses() async throws {
        let records = (1...40).map { TestRecord.a("app", [10, 0, 0, $0]) }
        let isTCPOpen = Mutex(false)
        let server = try TestNameServer { question, before in
            guard question.type == 1 else { return .nothing() }
            if question.isOverTCP { return isTCPOpen.withLock { $0 } ? .records([records[39]]) : .silence }
            return .truncated(Array(records[(before * 10)..<(before * 10 + 10)]))
        }
        let site = try ResolverFixture([server], timeout: .milliseconds(200))
        func count() async -> Int {
            if case .found(let found, _) = await site.addresses(of: "app") { found.count } else { 0 }
        }
        #expect(await count() == 10)
        #expect(await count() == 20)
        isTCPOpen.withLock { $0 = true }
        #expect(await count() == 1)
    }

    @Test("a truncated response without records is a failure")
    func emptyTruncatedResponseFails() async throws {
        let server = try TestNameServer { question, _ in
            question.isOverTCP ? .silence : question.type == 1 ? .truncated() : .nothing()
        }
        let answer = try await ResolverFixture([server], timeout: .milliseconds(200)).addresses(of: "app")
        guard case .failed = answer else {
            Issue.record("it is \(answer)")
            return
        }
    }

    @Test("answers over UDP may be longer than 512 bytes")
    func usesEDNS() async throws {
        let server = try TestNameServer { _, _ in .nothing(code: 3) }
        _ = try await ResolverFixture([server]).addresses(of: "app")
        #expect(server.receivedQueries.allSatisfy { $0.maxLength == 1_232 })
    }

    @Test func resolvesConcurrently() async throws {
        let server = try TestNameServer { question, _ in
            let number = UInt16(question.name.dropFirst(3)) ?? 0
            return question.type == 1 ? .records([.a(question.name, [10, 0] + DNSMessage.bytes(number))]) : .nothing()
        }
        let site = try ResolverFixture([server])
        let wrong = await withTaskGroup(of: Int?.self) { group in
            for number in 0..<1_000 {
                group.addTask {
                    let answer = await site.addresses(of: "app\(number)")
                    let address = addresses("10.0.\(number / 256).\(number % 256)")
                    return answer == .found(address, lifetime: .seconds(60)) ? nil : number
                }
            }
            return await group.reduce(into: [Int]()) { if let number = $1 { $0.append(number) } }
        }
        #expect(wrong == [])
    }

    @Test func ipLiteralNeedsNoQuery() async throws {
        let server = try TestNameServer { _, _ in .silence }
        let answer = try await ResolverFixture([server]).addresses(of: "10.0.0.7")
        #expect(answer == .found(addresses("10.0.0.7"), lifetime: .seconds(5)))
        #expect(server.receivedQueries == [])
    }
}
