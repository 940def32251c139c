import Base
import Rollouts

/// Copies the committed revisions that this node missed or lost, so that a rollback does not depend on other hosts.
struct MissingConfigRevisionFetcher {
    /// The delay between bundle downloads, which limits how many bundles the serving member holds in memory.
    static let downloadInterval = Duration.seconds(5)
    private static let retryDelay = Duration.seconds(60)

    private let store: RolloutStore
    private let bundleCache: ConfigurationBundleCache
    /// The hashes of the configuration bundles that are known to be intact on disk.
    private var storedHashes: Set<String> = []
    /// When recent attempts to fetch or store a configuration bundle failed, by bundle hash.
    private var failureTimesByHash: [String: ContinuousClock.Instant] = [:]

    init(store: RolloutStore, bundleCache: ConfigurationBundleCache) {
        (self.store, self.bundleCache) = (store, bundleCache)
    }

    /// Verifies or fetches the bundle of one earlier revision, starting with the revision that a rollback would
    /// restore.
    ///
    /// The node must have saved `history` and must serve its stable revision.
    mutating func storeNextBundle(of history: RolloutHistory) async {
        let hashes = ([history.previousRevision].compactMap(\.self) + history.committedRevisions).map(\.bundleHash)
        self.storedHashes.formIntersection(hashes)
        if let served = history.stableRevision { self.storedHashes.insert(served.bundleHash) }
        self.failureTimesByHash = self.failureTimesByHash.filter { .now - $0.value < Self.retryDelay }
        guard let hash = hashes.first(where: { !self.storedHashes.contains($0) && self.failureTimesByHash[$0] == nil })
        else {
            return
        }
        guard let packed = await self.bundleCache.fetchBundle(hash: hash, preferredMembers: [], timeout: .seconds(3)),
            (try? await BlockingQueue.stateDirectory.run({ [store] in try store.unpackBundle(packed, hash: hash) }))
                != nil
        else {
            self.failureTimesByHash[hash] = .now
            return
        }
        self.bundleCache.markSavedToDisk(bundleHash: hash)
        self.storedHashes.insert(hash)
    }
}
