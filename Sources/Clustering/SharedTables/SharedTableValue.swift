/// The state of one key in a replicated table: the entries that remain after conflicting writes are resolved.
///
/// Most keys have one entry. Merging is commutative, associative and idempotent. Merged entries all take the latest
/// deletion time, so that none is deleted while another member may still hold an entry that it superseded.
package struct SharedTableValue: Sendable, Equatable {
    package private(set) var latest: SharedTableEntry
    /// All of the key's entries except the latest, oldest first.
    package private(set) var earlierEntries: [SharedTableEntry] = []

    package init(_ entry: SharedTableEntry) { latest = entry }

    /// All entries, oldest first.
    package var entries: [SharedTableEntry] { earlierEntries + [latest] }

    /// Whether the key has an entry made by a person, such as an operator's ban.
    ///
    /// Only the oldest entry needs checking, since a manual entry replaces all earlier ones.
    var hasManualEntry: Bool { (earlierEntries.first ?? latest).isManual }

    var validUntil: UInt64 { earlierEntries.reduce(latest.validUntil) { max($0, $1.validUntil) } }

    var contentSize: Int { earlierEntries.reduce(latest.content.count) { $0 + $1.content.count } }

    package func merging(_ entry: SharedTableEntry) -> Self {
        guard entry != latest else { return self }
        var all = entries
        if !all.contains(where: { $0.supersedes(entry) }) {
            all.removeAll(where: entry.supersedes)
            all.insert(entry, at: all.firstIndex(where: entry.isOlder) ?? all.count)
        }
        for index in all.indices { all[index].retainedUntil = max(latest.retainedUntil, entry.retainedUntil) }
        var merged = Self(all.removeLast())
        if !all.isEmpty { merged.earlierEntries = all }
        return merged
    }

    package func merging(_ other: Self) -> Self { other.entries.reduce(self) { $0.merging($1) } }

    func appendRecords(for key: SharedTableKey, to records: inout [SharedTableRecord]) {
        for entry in earlierEntries { records.append(SharedTableRecord(key, entry)) }
        records.append(SharedTableRecord(key, latest))
    }
}

extension SharedTableEntry {
    /// Orders entries by write time, and breaks ties identically on all members.
    fileprivate func isOlder(than other: Self) -> Bool {
        let left = (writtenAt, isManual ? 1 : 0, validUntil, inlineValue)
        let right = (other.writtenAt, other.isManual ? 1 : 0, other.validUntil, other.inlineValue)
        return left == right ? content.lexicographicallyPrecedes(other.content) : left < right
    }

    /// Whether this entry makes `other` redundant.
    ///
    /// An entry made by a person, such as an operator's ban, replaces all earlier entries. An automatic entry replaces
    /// only the earlier automatic entries that expire no later than it does.
    fileprivate func supersedes(_ other: Self) -> Bool {
        !isOlder(than: other) && (isManual || !other.isManual && validUntil >= other.validUntil)
    }
}
