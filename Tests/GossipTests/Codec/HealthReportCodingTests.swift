import Testing

@testable import Gossip

@Suite("Backend uptime encoding")
struct HealthReportCodingTests {
    private func healthReport(_ key: UInt64, upFor: UInt32?) -> HealthReport {
        HealthReport(
            key: .init(rawValue: key),
            isUp: true,
            consecutiveResults: 2,
            ageMilliseconds: 40,
            upForMilliseconds: upFor
        )
    }

    private func body(_ healthReports: [HealthReport], round: UInt8? = nil) throws -> [UInt8] {
        var writer = PayloadWriter(maxBytes: 1_200)
        writer.writeLoadReport(LoadReportMessage(sequence: 3, healthReports: healthReports, round: round))
        var reader = try #require(PayloadReader(writer.bytes))
        _ = reader.nextMessageKind()
        return reader.currentMessageBody
    }

    private func read(_ body: [UInt8]) throws -> LoadReportMessage? {
        var writer = PayloadWriter(maxBytes: 1_200)
        let mark = writer.beginMessage(.load)
        writer.writeBytes(body[...])
        writer.endMessage(startingAt: mark)
        var reader = try #require(PayloadReader(writer.bytes))
        _ = reader.nextMessageKind()
        return reader.readLoadReport()
    }

    @Test(
        "uptimes round-trip",
        arguments: [[nil], [0], [nil, 5, nil], [UInt32.max, 1, 127, 128], []] as [[UInt32?]]
    )
    func roundTrip(times: [UInt32?]) throws {
        let healthReports = times.enumerated().map { self.healthReport(UInt64($0.offset), upFor: $0.element) }
        let part = try self.read(self.body(healthReports))
        #expect(part?.healthReports == healthReports)
        // In a transfer as well.
        let owner = MemberIdentity(name: "one", epoch: 7)
        var writer = PayloadWriter(maxBytes: 1_200)
        _ = writer.writeHealthReports(healthReports, of: owner)
        var reader = try #require(PayloadReader(writer.bytes))
        _ = reader.nextMessageKind()
        let (identity, read) = (reader.readIdentity(), reader.readHealthReports())
        #expect(identity == owner && read == healthReports)
    }

    @Test("drain ages follow all older fields, and round-trip", arguments: [0, 300, UInt32.max])
    func drainAges(age: UInt32) throws {
        var reports = [self.healthReport(1, upFor: nil), self.healthReport(2, upFor: nil)]
        let older = try self.body(reports, round: 1)
        reports[1].drainingForMilliseconds = age
        let newer = try self.body(reports, round: 1)
        #expect(newer.starts(with: older))
        #expect(try self.read(newer)?.healthReports == reports)
        #expect(try self.read(older + [1, 2, 0]) == nil, "the index is out of range")
        var writer = PayloadWriter(maxBytes: 1_200)
        _ = writer.writeHealthReports(reports, of: MemberIdentity(name: "one", epoch: 7))
        var reader = try #require(PayloadReader(writer.bytes))
        _ = (reader.nextMessageKind(), reader.readIdentity())
        #expect(reader.readHealthReports() == reports)
    }

    @Test("a truncated or out-of-range uptime invalidates the message without trapping")
    func malformed() throws {
        let withUptime = try self.body([self.healthReport(1, upFor: 500), self.healthReport(2, upFor: 700)])
        #expect(try self.read(Array(withUptime.dropLast())) == nil)
        let withoutUptime = try self.body([self.healthReport(1, upFor: nil)])
        #expect(
            try self.read(withoutUptime + [0x80, 0x80, 0x80, 0x80, 0x10])?.healthReports[0].upForMilliseconds
                == UInt32.max
        )
        #expect(try self.read(withoutUptime + [0x81, 0x80, 0x80, 0x80, 0x10]) == nil)
    }

    @Test("uptimes advance in repeated and forwarded reports")
    func ages() {
        var own = LoadReportMessageBuilder()
        own.update(
            [self.healthReport(1, upFor: 500), self.healthReport(2, upFor: .max)],
            now: .seconds(10),
            maxCount: 10
        )
        #expect(own.healthReports(now: .seconds(12)).map(\.upForMilliseconds) == [2_500, UInt32.max])
        var table = HealthReportTable()
        let withUptime = [self.healthReport(1, upFor: 500), self.healthReport(2, upFor: nil)]
        _ = table.merge(withUptime, now: .seconds(1), maxCount: 10, preferringDirectFor: nil)
        let fresh = table.recentReports(now: .seconds(4), within: .seconds(5))
        #expect(fresh.map(\.upForMilliseconds) == [3_500, nil])
    }

    @Test("packets stay within the size limit for any uptime")
    func limit() throws {
        var own = LoadReportMessageBuilder()
        own.update((0..<500 as Range<UInt64>).map { self.healthReport($0, upFor: .max) }, now: .zero, maxCount: 1_000)
        for part in own.nextMessages(
            now: .seconds(1),
            refreshPeriod: .zero,
            maxMessageBytes: 1_100,
            wantsRelay: false,
            bytesPerSecond: 600_000
        ) {
            var writer = PayloadWriter(maxBytes: 1_100)
            let isIn = writer.writeLoadReport(part)
            #expect(isIn && !part.healthReports.isEmpty)
        }
    }
}
