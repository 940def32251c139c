import HTTPWire

extension FilterContext {
    /// Keeps the response out of shared caches and CDNs, whatever the backend or the route allows.
    ///
    /// Call this whenever Apus adds a cookie, which a cache would give to other clients (RFC 9111 section 7.3).
    func forbidSharedCaching() { _ = self.state(PrivateResponse.self) }
}

private final class PrivateResponse: FilterState {
    override func onResponse(_ head: UnsafeRawBufferPointer, body: ResponseBodyStream?, _ context: FilterContext)
        -> [UInt8]?
    {
        CachingHeaderRewriter.forbiddingSharedCaches(head)
    }
}
