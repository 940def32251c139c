import Base
import Synchronization

/// Merges the A and AAAA responses for a hostname.
///
/// If the lookup fails for only one address family, its previous addresses are kept. Otherwise a pool would flap
/// between IPv4 and IPv6.
final class DualStackAddressCache: Sendable {
    /// How long cached addresses are kept without a new DNS response.
    private static let addressRetention = Duration.seconds(600)
    /// The maximum number of dual-stack hostnames whose addresses are cached.
    private static let maxEntries = 4_096

    private struct Entry {
        var addresses: [ScopedIPAddress]
        var time: ContinuousClock.Instant
    }

    private let entriesByHostname = Mutex<[String: Entry]>([:])

    /// Merges the A and AAAA replies for a hostname, which may be passed in either order.
    func mergeAAndAAAAReplies(_ firstReply: DNSReply, _ secondReply: DNSReply, for hostname: String) -> DNSReply {
        // If one family is empty and the other failed, report the failure: that family may have addresses.
        guard let first = Self.recordsWithAddresses(firstReply) ?? Self.recordsWithAddresses(secondReply) else {
            return firstReply.isUsableResponse ? secondReply : firstReply
        }
        guard firstReply.isUsableResponse, secondReply.isUsableResponse else {
            var joined = first
            joined.addresses += cachedAddresses(for: hostname).filter { $0.isIPv6 != first.addresses[0].isIPv6 }
            return .records(joined)
        }
        guard Self.recordsWithAddresses(firstReply) != nil, let second = Self.recordsWithAddresses(secondReply) else {
            entriesByHostname.withLock { $0[hostname] = nil }
            return .records(first)
        }
        var joined = first
        joined.addresses += second.addresses
        joined.ttl = min(first.ttl, second.ttl)
        store(joined.addresses, for: hostname)
        return .records(joined)
    }

    private static func recordsWithAddresses(_ reply: DNSReply) -> DNSRecords? {
        reply.records.flatMap { $0.addresses.isEmpty ? nil : $0 }
    }

    private func cachedAddresses(for name: String) -> [ScopedIPAddress] {
        let entry = entriesByHostname.withLock { $0[name] }
        return entry.flatMap { $0.time.duration(to: .now) < Self.addressRetention ? $0.addresses : nil } ?? []
    }

    private func store(_ addresses: [ScopedIPAddress], for name: String) {
        entriesByHostname.withLock { entries in
            if entries.count >= Self.maxEntries {
                entries = entries.filter { $0.value.time.duration(to: .now) < Self.addressRetention }
            }
            if entries.count < Self.maxEntries || entries[name] != nil {
                entries[name] = Entry(addresses: addresses, time: .now)
            }
        }
    }
}
