import Base
import Synchronization

/// Merges truncated UDP responses, each of which may contain different records.
///
/// Otherwise, if DNS over TCP is blocked, a pool's backends would change with every lookup.
final class TruncatedDNSResponseCache: Sendable {
    /// How long a DNS record stays cached after it last appeared in a response.
    private static let recordRetention = Duration.seconds(60)
    /// The maximum number of DNS names whose records from truncated responses are cached.
    private static let maxEntries = 1_024

    private struct Question: Hashable {
        var name: String
        var type: DNSRecordType
    }

    private struct MergedRecords {
        var addresses: [ScopedIPAddress: ContinuousClock.Instant] = [:]
        var services: [SRVRecordKey: (record: SRVRecord, time: ContinuousClock.Instant)] = [:]
    }

    private struct SRVRecordKey: Hashable {
        var target: String
        var port: Int
    }

    private let recordsByQuestion = Mutex<[Question: MergedRecords]>([:])

    /// Adds cached records from earlier responses to a truncated DNS reply.
    ///
    /// The result is a failure if there are no records at all.
    func addingCachedRecords(to reply: DNSReply, name: String, type: DNSRecordType, now: ContinuousClock.Instant = .now)
        -> DNSReply
    {
        let question = Question(name: name, type: type)
        guard reply == .truncated || reply.records?.isTruncated == true else {
            // A complete DNS response supersedes the records merged from truncated ones. A failed query leaves them
            // cached.
            if reply.isUsableResponse { recordsByQuestion.withLock { $0[question] = nil } }
            return reply
        }
        var records = reply.records ?? DNSRecords()
        let since = now - Self.recordRetention
        recordsByQuestion.withLock { entries in
            var merged = entries[question] ?? MergedRecords()
            for address in records.addresses { merged.addresses[address] = now }
            for record in records.srvRecords {
                merged.services[SRVRecordKey(target: record.target, port: record.port)] = (record, now)
            }
            merged.addresses = merged.addresses.filter { $0.value > since }
            merged.services = merged.services.filter { $0.value.time > since }
            records.addresses = Array(merged.addresses.keys)
            records.srvRecords = merged.services.values.map(\.record).sorted {
                ($0.target, $0.port) < ($1.target, $1.port)
            }
            if entries.count < Self.maxEntries || entries[question] != nil { entries[question] = merged }
        }
        return records.addresses.isEmpty && records.srvRecords.isEmpty && records.cnameTarget == nil
            ? .failure : .records(records)
    }
}
