extension Pool {
    /// One of the request attributes in a `hash_key` list; the first that a request has is hashed.
    package enum HashKeyCandidate: Sendable, Equatable {
        /// A hash key taken from the request head or the connection, rather than from the body.
        case head(HashKey)
        case body(JSONHashKey)
    }

    /// A hash key from a JSON request body.
    package struct JSONHashKey: Sendable, Equatable {
        /// The unescaped tokens of a JSON pointer (RFC 6901).
        package var pointerTokens: [String]
        /// The field names and values (`where`) that select which element of a JSON array to hash; empty hashes the whole value.
        package var elementFilter: [String: String]
        /// The maximum number of bytes at the start of the request body to search for the hash key.
        package var maxScannedBodyBytes: Int

        package init(pointerTokens: [String], elementFilter: [String: String], maxScannedBodyBytes: Int) {
            self.pointerTokens = pointerTokens
            self.elementFilter = elementFilter
            self.maxScannedBodyBytes = maxScannedBodyBytes
        }
    }
}
