import ApusConfiguration
import Backends
import Caching
import HTTPWire
import Routing

/// The URL that a client asked for, by which its response is keyed and purged.
struct RequestURL {
    private static let maxForwardedHosts: Int = 8

    /// The host by which the request was routed.
    private var authority: [UInt8] = []
    /// The hosts that trusted proxies have reported, separated by commas.
    private var forwardedHosts: [UInt8] = []
    /// The path and the query.
    private var target: [UInt8] = []

    /// Copies the URL into the buffers of the previous one.
    mutating func read(_ request: RequestView) {
        let (head, bytes): (RequestHead, UnsafeRawBufferPointer) = (request.parser.request, request.headBytes)
        self.authority.removeAll(keepingCapacity: true)
        self.authority += head.authority.slice(of: bytes)
        self.target.removeAll(keepingCapacity: true)
        self.target += request.path
        if head.hasQuery { self.target += UnsafeRawBufferPointer(rebasing: bytes[head.path.end..<head.target.end]) }
        self.forwardedHosts = []
        guard request.trustedProxies != nil else { return }
        self.forwardedHosts =
            Array(request.requestedHost) + ",".utf8 + request.parser.joinedValues(of: "x-forwarded-host", in: bytes)
    }

    /// Appends the URL to a key, without the query, which counts only as the backend receives it.
    func append(to key: inout [UInt8], _ request: RequestView) {
        key += UnsafeRawBufferPointer(request.client.isSecure ? "url: https://" : "url: http://")
        key += self.authority
        key += request.path
        key += UnsafeRawBufferPointer("\r\n")
        if !self.forwardedHosts.isEmpty { self.forwardedHosts.withUnsafeBytes { key.appendLine("public hosts", $0) } }
    }

    /// Returns all keys that purge the response.
    func purgeKeys(tags: [String], pool: PerLoopPoolState?) -> [PurgeKey] {
        let target: String = String(decoding: self.target, as: UTF8.self)
        var keys: [PurgeKey] = [self.exactKey(pool: pool)] + self.groupKeys(tags, pool: pool) + tags.map { .tag($0) }
        let forwarded: [ArraySlice<UInt8>] = self.forwardedHosts.split { ", \t".utf8.contains($0) }
        for host in Set([self.authority[...]] + forwarded.prefix(Self.maxForwardedHosts)) {
            keys += PurgeKey.matching(host: String(decoding: host, as: UTF8.self), target: target)
        }
        return keys
    }

    /// The keys by which an application purges its tags, within its host and its tenant.
    func groupKeys(_ tags: [String], pool: PerLoopPoolState?) -> [PurgeKey] {
        guard !tags.isEmpty else { return [] }
        let (host, tenant): (String, Substring) = (
            String(decoding: self.authority, as: UTF8.self), Self.tenant(of: pool)
        )
        return tags.map { PurgeKey.tag("\(tenant)\n\($0)", host: host) }
    }

    /// The key by which an unsafe request deletes its exact URL, which never leaves this process.
    func exactKey(pool: PerLoopPoolState?) -> PurgeKey {
        var hasher: Hasher = Hasher()
        hasher.combine(Self.tenant(of: pool))
        self.authority.map(ASCII.lowercased).withUnsafeBytes { hasher.combine(bytes: $0) }
        self.target.withUnsafeBytes { hasher.combine(bytes: $0) }
        return PurgeKey(localHash: hasher.finalize())
    }

    private static func tenant(of pool: PerLoopPoolState?) -> Substring { pool?.shared.configuration.namespace ?? "" }
}
