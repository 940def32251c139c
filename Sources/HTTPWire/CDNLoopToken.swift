/// The CDN-Loop (RFC 8586) entry added to every forwarded request.
///
/// A request that already carries the token for the same node, listener and pool is in a forwarding loop.
package struct CDNLoopToken {
    /// The start of the token, which names the node and listener: `apus-0123456789abcdef;listener=web;pool=`.
    private let prefix: UnsafeRawBufferPointer
    private let pool: UnsafeRawBufferPointer

    /// Creates a token.
    ///
    /// Both parts must outlive it and contain no whitespace or commas.
    package init(prefix: UnsafeRawBufferPointer, pool: UnsafeRawBufferPointer) {
        self.prefix = prefix
        self.pool = pool
    }

    /// Builds the `prefix` for a node's listener.
    package static func prefix(node: String, listener: String) -> String { "\(node);listener=\(listener);pool=" }

    var length: Int { prefix.count + pool.count }

    @inline(__always)
    func write(to writer: inout ByteWriter) {
        writer.write("CDN-Loop: ")
        writer.write(prefix)
        writer.write(pool)
        writer.write("\r\n")
    }

    /// Whether a list member equals this token, ignoring whitespace that other proxies may have added.
    fileprivate func matches(_ member: Slice<UnsafeRawBufferPointer>) -> Bool {
        var position = 0
        for byte in member where !ByteClass.isSpaceOrTab(byte) {
            guard position < length else { return false }
            guard byte == (position < prefix.count ? prefix[position] : pool[position - prefix.count]) else {
                return false
            }
            position += 1
        }
        return position == length
    }
}

extension HeadParser {
    /// Whether the last parsed request has a CDN-Loop header.
    package var hasCDNLoop: Bool { results.pointee.summary.hasCDNLoop }

    /// Whether the last parsed request already carries the token, which indicates a loop.
    package func containsLoopToken(_ token: CDNLoopToken, in bytes: UnsafeRawBufferPointer) -> Bool {
        (0..<headerCount).contains { index in
            header(index).knownHeader == .cdnLoop
                && header(index).value.slice(of: bytes).split(separator: Octet.comma).contains(where: token.matches)
        }
    }
}
