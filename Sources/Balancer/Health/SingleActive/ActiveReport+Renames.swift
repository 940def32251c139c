/// Recognizes a pool under another name.
///
/// Two pools that either member has side by side are never taken for each other.
extension ActiveReport {
    /// Returns this report's entry for a pool of another member, whose pools have the given names.
    func entry(for pool: Entry, among names: some Collection<String>) -> Entry? {
        if let same = entries.first(where: { $0.pool == pool.pool }) { return same }
        let unknown: [Entry] = entries.filter { !names.contains($0.pool) }
        return unknown.first { $0.formerNames.contains(pool.pool) || pool.formerNames.contains($0.pool) }
            ?? unknown.first { pool.signature != 0 && $0.signature == pool.signature }
    }

    /// Returns the old names of the pools that a reload has renamed since this report, by new name.
    ///
    /// A pool that appears succeeds the most similar one that disappears, if they have a server in common.
    func renames(in inputs: [ActiveStateMachine.Input]) -> [String: String] {
        let (old, new): (Set<String>, Set<String>) = (Set(entries.map(\.pool)), Set(inputs.map(\.pool)))
        var pairs: [(old: String, new: String, similarity: Int)] = []
        for entry in entries where !new.contains(entry.pool) {
            let servers: Set<String?> = Set(entry.votes.map(\.target.server))
            for input in inputs where !old.contains(input.pool) {
                let shared: Int = input.votes.count { servers.contains($0.target.server) }
                let isSame: Bool = input.signature != 0 && input.signature == entry.signature
                if isSame || shared > 0 { pairs.append((entry.pool, input.pool, isSame ? .max : shared)) }
            }
        }
        var renames: [String: String] = [:]
        for pair in pairs.sorted(by: { $0.similarity > $1.similarity })
        where renames[pair.new] == nil && !renames.values.contains(pair.old) {
            renames[pair.new] = pair.old
        }
        return renames
    }
}
