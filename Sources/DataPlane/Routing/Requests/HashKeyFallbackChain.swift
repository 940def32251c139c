package import ApusConfiguration
import Balancing

/// The sources of a pool's hash key, of which the first one present in a request wins.
package struct HashKeyFallbackChain: Sendable {
    /// The hash key sources in the request head, each with the number of JSON body sources that take precedence over it.
    private var requestHeadSources: [(source: HashKeySource, precedingBodyKeys: Int)] = []
    private var bodyKeys: [Pool.JSONHashKey] = []

    /// The hash of an empty value, which counts as a missing key.
    static let emptyValueHash = XXH64.hash("")

    package init(_ candidates: [Pool.HashKeyCandidate]) {
        for candidate in candidates {
            switch candidate {
            case .head(let key): self.requestHeadSources.append((HashKeySource(key), self.bodyKeys.count))
            case .body(let key): self.bodyKeys.append(key)
            }
        }
    }

    /// Returns the first configured hash key found in the request head, or `BackendSelectionTable.noHashKey`.
    ///
    /// Also returns the JSON body keys that are listed before it and so take precedence.
    package func firstAvailableHashKey(in request: RequestView) -> (key: UInt64, bodyKeys: ArraySlice<Pool.JSONHashKey>)
    {
        for (source, precedingBodyKeys) in self.requestHeadSources {
            guard let key = source.hashKeyIfPresent(request), key != Self.emptyValueHash else { continue }
            return (key, self.bodyKeys[..<precedingBodyKeys])
        }
        return (BackendSelectionTable.noHashKey, self.bodyKeys[...])
    }
}
