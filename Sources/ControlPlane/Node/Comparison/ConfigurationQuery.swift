import Base
import Gossip

/// Asks a member for its digests, and for parts of its ``ConfigurationSummary``.
struct ConfigurationQuery: BinaryPackable, Sendable {
    struct Response: BinaryPackable, Sendable {
        var summary: ConfigurationSummary = ConfigurationSummary()
        /// Nil if the member does not have the query's key, or its release does not compare secrets.
        var secrets: SecretHashes?

        mutating func pack(_ packer: inout BinaryPacker) {
            self.summary.pack(&packer)
            packer.packOptional(&self.secrets)
        }
    }

    var wantsEntries: Bool = false
    var wantsLimits: Bool = false
    /// The cluster key under which to hash secrets.
    ///
    /// The sender names the key that it encrypts with, which all members have in every step of a key rotation.
    var keyID: UInt32 = 0

    mutating func pack(_ packer: inout BinaryPacker) {
        packer.packBool(&self.wantsEntries)
        packer.packBool(&self.wantsLimits)
        packer.packInteger(&self.keyID)
    }

    func response(from summary: ConfigurationSummary, keys: KeyRing?) -> Response {
        var response: Response = Response(summary: summary)
        response.secrets = keys?[ClusterKeyID(rawValue: self.keyID)].map { SecretHashes(of: summary, key: $0) }
        if !self.wantsEntries {
            response.summary.entries = []
            response.secrets?.entries = []
        }
        if !self.wantsLimits { response.summary.limits = [] }
        return response
    }
}
