package import ApusConfiguration
package import Base
import HTTPWire
import Sharing

/// Whom one listener refuses for a ban or since a list has them.
package final class ListenerBans: Sendable {
    private let book: BanBook
    private let buckets: BucketTable
    /// The proxies and fronts before the listener, and what any rule excepts.
    private let exempt: AddressSet
    private let lists: [AddressList]

    /// `excepted`: See ``Configuration/neverBanned``.
    package init(_ listener: Listener, excepted: [AddressRange], book: BanBook, buckets: BucketTable) {
        (self.book, self.buckets) = (book, buckets)
        self.exempt = AddressSet(listener.trustedProxies + listener.acceptProxy + excepted)
        self.lists = listener.bans.flatMap(\.lists).map { book.list($0) }
    }

    /// The rules of the listener or of one of its routes, as limits that requests pass.
    func limits(_ rules: [BanRule], owner: String) -> [RequestLimit] {
        rules.enumerated().filter(\.element.countsAnything).map { place, rule in
            .ban(CountingRule(rule, owner: "\(owner) \(place)", exempt: self.exempt, book: self.book))
        }
    }

    /// Whether a peer may not even connect.
    package func turnsAway(_ address: IPAddress?) -> Bool {
        guard let address, let record = self.record(for: address) else { return false }
        return record.entry.number == 0
    }

    /// Why a client's request is refused, and the seconds after which it may come again; nil for one that may go on.
    ///
    /// `now`: Nanoseconds of the monotonic clock.
    package func refusal(of address: IPAddress?, now: UInt64) -> (reason: AnswerReason, retryAfter: Int?)? {
        guard let address, let record = self.record(for: address) else { return nil }
        guard record.entry.number > 0 else { return (.banned, nil) }
        let key = Mixing.combine(Mixing.combine(record.key.high, record.key.low), record.entry.time)
        let wait = self.buckets.take(from: TokenBucket(perMinute: UInt64(record.entry.number)), key: key, now: now)
        return wait.map { (.rateLimited, Int(clamping: $0 / 1_000_000_000 + 1)) }
    }

    /// A record without a limit stands for a list, too.
    private func record(for address: IPAddress) -> KeyedEntry? {
        guard !self.lists.isEmpty || self.book.isUsed else { return nil }
        let isListed = self.lists.contains { $0.contains(address) }
        let record = isListed ? KeyedEntry() : self.book.record(for: address, now: WallClock.milliseconds)
        return record == nil || self.exempt.contains(address) ? nil : record
    }
}
