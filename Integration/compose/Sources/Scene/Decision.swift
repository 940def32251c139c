package import Foundation

/// Measures how fast operator overrides propagate.
package enum Decision {
    /// Measures an override's propagation time from the nodes' logs, since polling would be too slow.
    ///
    /// - Parameters:
    ///   - words: The log fields to match, such as `pool=split weight=4`.
    ///   - since: A time before the override was set.
    /// - Returns: The time between the first and the last node applying it.
    /// - Throws: ``SceneError`` unless each node logged it once.
    package static func wayToAll(_ words: String, since: Date) async throws -> Duration {
        let line =
            "journalctl --since @\(Int(since.timeIntervalSince1970)) --output short-unix --no-pager "
            + "| grep 'backend override applied.*\(words)' | cut -d ' ' -f 1"
        let journals = try await together(ApusHost.all) { try await $0.shell(line) }
        let times = journals.flatMap { $0.split(separator: "\n").compactMap { Double($0) } }
        guard times.count == Instance.all.count, let first = times.min(), let last = times.max() else {
            throw SceneError("\(times.count) nodes logged \(words)")
        }
        return .seconds(last - first)
    }
}
