import Base
import Synchronization

/// Combines the answers for IPv4 and IPv6 addresses of a name.
///
/// A name server may fail for only one of the two families. The addresses of that family then stay as they were; otherwise a pool
/// would switch to the other family and back.
final class DualStackAddressCache: Sendable {
    /// How long addresses are kept without a new answer.
    private static let retention = Duration.seconds(600)
    /// The maximum number of names with addresses of both families that are remembered.
    private static let maxEntries = 4_096

    private struct Entry {
        var addresses: [ScopedAddress]
        var time: ContinuousClock.Instant
    }

    private let entries = Mutex<[String: Entry]>([:])

    /// Combines the answers for IPv4 and IPv6, in either order.
    func mergeReplies(_ one: DNSReply, _ other: DNSReply, for name: String) -> DNSReply {
        // If one family is empty and the other failed, report the failure: that family may have addresses.
        guard let first = Self.recordsWithAddresses(one) ?? Self.recordsWithAddresses(other) else {
            return one.isUsableResponse ? other : one
        }
        guard one.isUsableResponse, other.isUsableResponse else {
            var joined = first
            joined.addresses += cachedAddresses(for: name).filter { $0.isIPv6 != first.addresses[0].isIPv6 }
            return .records(joined)
        }
        guard Self.recordsWithAddresses(one) != nil, let second = Self.recordsWithAddresses(other) else {
            entries.withLock { $0[name] = nil }
            return .records(first)
        }
        var joined = first
        joined.addresses += second.addresses
        joined.ttl = min(first.ttl, second.ttl)
        store(joined.addresses, for: name)
        return .records(joined)
    }

    private static func recordsWithAddresses(_ reply: DNSReply) -> DNSRecords? {
        reply.records.flatMap { $0.addresses.isEmpty ? nil : $0 }
    }

    private func cachedAddresses(for name: String) -> [ScopedAddress] {
        let entry = entries.withLock { $0[name] }
        return entry.flatMap { $0.time.duration(to: .now) < Self.retention ? $0.addresses : nil } ?? []
    }

    private func store(_ addresses: [ScopedAddress], for name: String) {
        entries.withLock { entries in
            if entries.count >= Self.maxEntries {
                entries = entries.filter { $0.value.time.duration(to: .now) < Self.retention }
            }
            if entries.count < Self.maxEntries || entries[name] != nil {
                entries[name] = Entry(addresses: addresses, time: .now)
            }
        }
    }
}
