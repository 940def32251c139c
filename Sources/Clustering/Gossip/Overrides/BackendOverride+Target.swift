extension BackendOverride {
    /// The backend to which a drain or weight last applied, by which it finds its server after a rename.
    ///
    /// Targets take no part in the order or the digest of overrides. Each node updates them from its own configuration,
    /// and adopts a member's only while it has none.
    package struct Target: Sendable, Hashable {
        package static let maxOtherPools: Int = 32

        package var pool: String
        package var backend: String
        /// The address or hostname for which the backend's name stands.
        package var address: String
        /// The other pools that have the same server, and so are no new name of this pool.
        ///
        /// Nil keeps the override from following its server to any other pool.
        package var otherPools: [PoolKey]?

        package init(pool: String, backend: String, address: String, otherPools: [PoolKey]?) {
            self.pool = pool
            self.backend = backend
            self.address = address
            self.otherPools = otherPools
        }
    }

    /// The subjects under the names that the backend has now; several if its pool was split.
    package var currentSubjects: [Subject] {
        targets.isEmpty
            ? [subject] : targets.map { Subject(pool: $0.pool, backend: $0.backend, property: subject.property) }
    }
}
