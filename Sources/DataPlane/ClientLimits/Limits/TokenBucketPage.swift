package import Base

/// A batch of a node's rate limit buckets; without buckets, a request for the next batch.
package struct TokenBucketPage: BinaryPackable, Sendable {
    struct Bucket: BinaryPackable, Sendable {
        var key: UInt64 = 0
        /// The time until the bucket is full.
        var refillNanoseconds: UInt64 = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packInteger(&self.key)
            packer.packInteger(&self.refillNanoseconds)
        }
    }

    static let maxBucketCount: Int = 8_192

    var buckets: [Bucket] = []
    /// The table index at which the next page begins, or nil after the last page.
    var nextIndex: Int?

    package init() {}

    /// The request for the following page, or nil if this is the last.
    package var nextRequest: TokenBucketPage? {
        var request: TokenBucketPage = TokenBucketPage()
        request.nextIndex = self.nextIndex
        return self.nextIndex == nil ? nil : request
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packList(&self.buckets)
        packer.packInteger(&self.nextIndex)
    }
}
