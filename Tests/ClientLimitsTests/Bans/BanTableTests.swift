import Base
import HTTPWire
import SharedTables
import Testing

@testable import ApusConfiguration
@testable import ClientLimits
@testable import Routing

@Suite struct BanTableTests {
    /// A node with a rule that bans for a minute after three rejections within ten seconds.
    private struct Member {
        let banTable = BanTable(nodeName: "a")
        let rule: CompiledBanRule

        init() {
            var rule = BanRule()
            (rule.offenses, rule.offenseThreshold, rule.window) = ([.refusals], 3, .seconds(10))
            (rule.initialBanDuration, rule.maxBanDuration) = (.seconds(60), .seconds(200))
            self.rule = CompiledBanRule(
                rule,
                owner: "web 0",
                exemptions: BanExemptions(addresses: AddressSet([IPNetwork(IPAddress(v4: 9), prefixLength: 32)])),
                banTable: banTable
            )
        }

        func reject(_ client: String, status: Int = 429, isLocal: Bool = true, at seconds: UInt64...) {
            for second in seconds {
                let outcome = BanRuleOffenseTracker.Outcome(status: status, isLocalResponse: isLocal)
                rule.makeOffenseTracker(for: EffectiveClientInfo(address: IPAddress(client)))?.record(
                    outcome,
                    now: second * 1_000
                )
            }
        }

        /// The end time, in seconds, of the ban that is active at `second`.
        func end(of client: String, at second: UInt64) -> UInt64? {
            IPAddress(client).flatMap { banTable.activeRecord(for: $0, now: second * 1_000) }.map {
                $0.entry.validUntil / 1_000
            }
        }
    }

    @Test("only matching offenses within the window count, and exempt clients never do")
    func window() {
        let node = Member()
        node.reject("192.0.2.1", at: 100, 106, 111)
        node.reject("192.0.2.2", at: 100, 106, 109)
        node.reject("192.0.2.3", isLocal: false, at: 100, 101, 102)
        node.reject("192.0.2.4", status: 404, at: 100, 101, 102)
        node.reject("0.0.0.9", at: 100, 101, 102)
        let ends = ["192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4", "0.0.0.9"].map { node.end(of: $0, at: 112) }
        #expect(ends == [nil, 169, nil, nil, nil])
    }

    @Test("ban duration doubles up to the maximum and resets after a day or an unban")
    func longerEachTime() throws {
        let node = Member()
        var lengths: [UInt64] = []
        for start: UInt64 in [1_000, 2_000, 3_000, 4_000, 100_000, 101_000, 102_000] {
            if start == 102_000 {
                _ = node.banTable.setBan(
                    try #require(BanSubject("192.0.2.1")),
                    until: 101_010_000,
                    reason: "",
                    now: 101_010_000
                )
            }
            node.reject("192.0.2.1", at: start, start, start)
            lengths.append((node.end(of: "192.0.2.1", at: start) ?? start) - start)
        }
        #expect(lengths == [60, 120, 200, 200, 60, 120, 60])
    }

    @Test("offenses add up across nodes, even if the last one is reported by a member")
    func overAllNodes() {
        let nodes = (0..<4).map { _ in Member() }
        for node in nodes.prefix(3) { node.reject("2001:db8::\(Int.random(in: 1...999))", at: 100) }
        let reports = nodes.map { $0.banTable.takeUnreportedOffenses() }
        for (index, node) in nodes.enumerated() {
            for other in reports.indices where other != index { node.banTable.receive(reports[other], now: 100_100) }
        }
        #expect(nodes.map { $0.end(of: "2001:db8::ffff", at: 101) } == [160, 160, 160, nil])
        #expect(nodes[0].end(of: "2001:db8:0:1::1", at: 101) == nil)
    }

    @Test("a network ban takes precedence over a limit on an address in it")
    func networks() throws {
        let banTable = BanTable(nodeName: "a")
        for (text, limit) in [
            ("192.0.2.0/24", 0), ("192.0.2.7", 5), ("198.51.100.0/25", 9), ("2001:db8::/32", 0), ("2001:db9::1/128", 0),
        ] {
            let subject = try #require(BanSubject(text))
            #expect(BanSubject(subject.key).text == text)
            _ = banTable.setBan(subject, until: 9, rateLimit: limit, reason: "", now: 1)
        }
        let addresses = ["192.0.2.7", "198.51.100.1", "198.51.100.200", "2001:db8:1::1", "2001:db9::1", "2001:db9::2"]
        #expect(
            addresses.map { IPAddress($0).flatMap { banTable.activeRecord(for: $0, now: 2) }?.entry.inlineValue } == [
                0, 9, nil, 0, 0, nil,
            ]
        )
    }

    @Test("an operator's rate limit resumes after an automatic ban")
    func limitResumes() throws {
        let node = Member()
        _ = node.banTable.setBan(
            try #require(BanSubject("192.0.2.1")),
            until: 900_000,
            rateLimit: 5,
            reason: "",
            now: 1
        )
        node.reject("192.0.2.1", at: 100, 100, 100)
        #expect([101, 161].map { node.end(of: "192.0.2.1", at: $0) } == [160, 900])
        var listed: [UInt64] = []
        node.banTable.forEachBatchOfActiveBans(now: 101_000) { listed += $0.map(\.entry.validUntil) }
        #expect(listed == [160_000])
    }

    @Test("an unban stored as a ban without a duration from a fast clock lifts the ban, and offenses count from zero")
    func unbanFromFastClock() throws {
        let node = Member()
        node.reject("192.0.2.1", at: 100, 100)
        var unban = SharedTableEntry(writtenAt: 220_000, validUntil: 220_000, retainedUntil: 900_000)
        unban.isManual = true
        node.banTable.clientBans.merge([SharedTableRecord(try #require(BanSubject("192.0.2.1")).key, unban)], now: 0)
        node.reject("192.0.2.1", at: 101, 101)
        #expect(node.end(of: "192.0.2.1", at: 101) == nil)
        node.reject("192.0.2.1", at: 102)
        #expect(node.end(of: "192.0.2.1", at: 102) == 162)
    }

    @Test("provisional bans and offenses stay local, and only a commit keeps them", arguments: [true, false])
    func provisional(isCommitted: Bool) {
        let node = Member()
        node.banTable.beginProvisionalBans()
        node.reject("192.0.2.1", at: 100, 100, 100)
        node.reject("192.0.2.2", at: 100, 100)
        let inFlight = node.rule.makeOffenseTracker(for: EffectiveClientInfo(address: IPAddress("192.0.2.3")))
        #expect(node.banTable.hasRecordedBans && node.end(of: "192.0.2.1", at: 101) == 160)
        #expect(node.banTable.clientBans.writeCount == 0 && node.banTable.takeUnreportedOffenses().isEmpty)
        if isCommitted {
            node.banTable.commitProvisionalBans(now: 100_000)
        } else {
            node.banTable.discardProvisionalBans()
        }
        node.reject("192.0.2.2", at: 100)
        for _ in 0..<3 {
            inFlight?.record(.init(status: 429, isLocalResponse: true), now: 100_000)
        }
        #expect((1...3).allSatisfy { node.end(of: "192.0.2.\($0)", at: 101) == (isCommitted ? 160 : nil) })
        #expect(node.banTable.clientBans.takeUnsentRecords().count == (isCommitted ? 3 : 0))
    }

    @Test("at its memory limit, the table lifts no ban, and ended bans make room for new ones")
    func memoryLimit() {
        let (node, clients) = (Member(), (0..<2_000).map { "10.0.\($0 / 256).\($0 % 256)" })
        node.banTable.setMemoryLimits(bans: 300_000, offenses: 1 << 30)
        for client in clients { node.reject(client, at: 100, 100, 100) }
        node.banTable.removeExpired(keepingBlocklists: [], now: 101_000)
        let banned = clients.prefix { node.end(of: $0, at: 101) != nil }.count
        #expect((800...1_200).contains(banned) && node.banTable.takeSkippedBanCount() == clients.count - banned)
        let manual = BanSubject(client: IPAddress(v4: 0xC000_0201))
        _ = node.banTable.setBan(manual, until: 900_000, reason: "", now: 101_000)
        node.banTable.removeExpired(keepingBlocklists: [], now: 200_000)
        node.reject("192.0.2.2", at: 200, 200, 200)
        #expect(node.end(of: "192.0.2.1", at: 201) == 900 && node.end(of: "192.0.2.2", at: 201) == 260)
    }

    @Test("a small node tracks fewer clients, and keeps the frequent offenders", arguments: [true, false])
    func offenseLimit(isSmall: Bool) {
        let node = Member()
        node.banTable.setMemoryLimits(bans: .max, offenses: isSmall ? 50_000 : 32 << 20)
        let clients = (0..<1_000).map { "10.0.\($0 / 256).\($0 % 256)" }
        node.reject("192.0.2.1", at: 100, 100)
        for client in clients { node.reject(client, at: 100) }
        node.reject("192.0.2.1", at: 101)
        for client in clients { node.reject(client, at: 101, 101) }
        #expect(node.end(of: "192.0.2.1", at: 102) != nil)
        #expect(isSmall ? node.banTable.createdBanCount <= 100 : node.banTable.createdBanCount == 1_001)
    }

    @Test("a flood of clients uses bounded memory and does not evict a frequent offender")
    func flood() throws {
        var (counts, one) = (BanRuleOffenseCounts(), BanRuleOffenseReport())
        let candidate = try #require(
            Member().rule.makeOffenseTracker(for: EffectiveClientInfo(address: IPAddress("192.0.2.1")))
        )
        (one.count, one.windowMilliseconds) = (2, 10_000)
        _ = counts.add(one, by: candidate, lastBanChangeAt: 0, now: 1)
        one.count = 1
        for client in 1...UInt64(70_000) {
            var other = one
            other.subject.low = client
            _ = counts.add(other, by: candidate, lastBanChangeAt: 0, now: 2)
        }
        #expect(counts.recordCount <= BanRuleOffenseCounts.maxClients)
        #expect(counts.add(one, by: candidate, lastBanChangeAt: 0, now: 3) != nil)
    }
}
