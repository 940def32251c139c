package import Base

/// The rollout state that a node stores to survive a restart.
package struct RolloutCheckpoint: BinaryPackable, Sendable, Equatable {
    private static let magic = Array("apus rollouts 1\n".utf8)

    package var history = RolloutHistory()
    /// The last committed configuration revision that the node served.
    package var servedRevision: ConfigurationRevision?

    package init() {}

    /// Decodes a stored checkpoint file, or returns nil if it is corrupt.
    package init?(encodedFile bytes: [UInt8]) {
        guard bytes.starts(with: Self.magic) else { return nil }
        let contents: [UInt8] = Array(bytes.dropFirst(Self.magic.count))
        // Decode the body without its checksum, which would otherwise be read as the fields that older files lack.
        let body: [UInt8] = contents.dropLast(Self.checksum(of: []).count)
        if contents == body + Self.checksum(of: body) {
            guard BinaryPacker.read(body, into: &self) else { return nil }
            return
        }
        // The format without a checksum contains only the rollout history, so derive the served revision from it.
        guard BinaryPacker.read(contents, into: &history), contents == BinaryPacker.encode(history) else { return nil }
        servedRevision = history.latestAttempt?.baseRevision
    }

    /// The contents of the checkpoint file: magic bytes, the serialized checkpoint and a checksum.
    package var encodedFile: [UInt8] {
        let body = BinaryPacker.encode(self)
        return Self.magic + body + Self.checksum(of: body)
    }

    /// The configuration revisions that a starting node tries to load, in order.
    ///
    /// An uncommitted revision is never restored, because it may have crashed the node.
    package var revisionsToTryAtStartup: [ConfigurationRevision] {
        guard let stable = history.stableRevision else { return [] }
        return [stable] + [servedRevision].compactMap { $0 == stable ? nil : $0 }
    }

    /// Records the node's rollout history, and the configuration revision that it serves if that revision is committed.
    package mutating func update(_ history: RolloutHistory, serving revision: ConfigurationRevision?) {
        self.history = history
        if revision == history.stableRevision { servedRevision = revision }
    }

    private static func checksum(of bytes: [UInt8]) -> [UInt8] {
        Array(ConfigurationBundle.contentHash(of: bytes).utf8)
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        history.pack(&packer)
        packer.packOptional(&servedRevision)
        history.packLineage(&packer)
    }
}
