import Base
import Synchronization

/// Merges truncated UDP responses, each of which may contain different records.
///
/// Otherwise, if DNS over TCP is blocked, a pool's backends would change with every lookup.
final class TruncatedDNSResponses: Sendable {
    /// How long a record is kept after it was last seen.
    private static let memory = Duration.seconds(60)
    /// The maximum number of names whose records are remembered.
    private static let limit = 1_024

    private struct Question: Hashable {
        var name: String
        var type: DNSRecordType
    }

    private struct MergedRecords {
        var addresses: [ScopedAddress: ContinuousClock.Instant] = [:]
        var services: [Service: (record: ServiceRecord, time: ContinuousClock.Instant)] = [:]
    }

    private struct Service: Hashable {
        var target: String
        var port: Int
    }

    private let sums = Mutex<[Question: MergedRecords]>([:])

    /// Adds earlier records to a truncated reply.
    ///
    /// The result is a failure if there are no records at all.
    func sum(_ reply: DNSReply, of name: String, _ type: DNSRecordType, now: ContinuousClock.Instant = .now) -> DNSReply {
        let question = Question(name: name, type: type)
        guard reply == .cut || reply.records?.isCut == true else {
            // A failure says nothing about the records.
            if reply.isAnswer { sums.withLock { $0[question] = nil } }
            return reply
        }
        var records = reply.records ?? DNSRecords()
        let since = now - Self.memory
        sums.withLock { sums in
            var sum = sums[question] ?? MergedRecords()
            for address in records.addresses { sum.addresses[address] = now }
            for record in records.services {
                sum.services[Service(target: record.target, port: record.port)] = (record, now)
            }
            sum.addresses = sum.addresses.filter { $0.value > since }
            sum.services = sum.services.filter { $0.value.time > since }
            records.addresses = Array(sum.addresses.keys)
            records.services = sum.services.values.map(\.record).sorted { ($0.target, $0.port) < ($1.target, $1.port) }
            if sums.count < Self.limit || sums[question] != nil { sums[question] = sum }
        }
        return records.addresses.isEmpty && records.services.isEmpty && records.alias == nil
            ? .refusal : .records(records)
    }
}
