/// The CDN-Loop (RFC 8586) entry added to every forwarded request.
///
/// A request that already carries the token for the same node, listener and pool is in a forwarding loop.
package struct CDNLoopToken {
    /// Node and listener: `apus-0123456789abcdef;listener=web;pool=`.
    private let place: UnsafeRawBufferPointer
    private let pool: UnsafeRawBufferPointer

    /// Creates a token.
    ///
    /// Both parts must outlive it and contain no whitespace or commas.
    package init(place: UnsafeRawBufferPointer, pool: UnsafeRawBufferPointer) {
        self.place = place
        self.pool = pool
    }

    /// Builds the `prefix` for a node's listener.
    package static func place(node: String, listener: String) -> String { "\(node);listener=\(listener);pool=" }

    var length: Int { place.count + pool.count }

    @inline(__always)
    func write(to writer: inout ByteWriter) {
        writer.write("CDN-Loop: ")
        writer.write(place)
        writer.write(pool)
        writer.write("\r\n")
    }

    /// Whether a list member equals this token, ignoring whitespace that other proxies may have added.
    fileprivate func matches(_ member: Slice<UnsafeRawBufferPointer>) -> Bool {
        var position = 0
        for byte in member where !ByteClass.isBlank(byte) {
            guard position < length else { return false }
            guard byte == (position < place.count ? place[position] : pool[position - place.count]) else {
                return false
            }
            position += 1
        }
        return position == length
    }
}

extension HeadParser {
    /// Whether the last parsed request has a CDN-Loop header.
    package var hasLoopField: Bool { results.pointee.facts.hasLoopField }

    /// Whether the last parsed request already carries the token, which indicates a loop.
    package func hasTaken(_ mark: CDNLoopToken, in bytes: UnsafeRawBufferPointer) -> Bool {
        (0..<fieldCount).contains { index in
            field(index).known == .cdnLoop
                && field(index).value.slice(of: bytes).split(separator: Octet.comma).contains(where: mark.matches)
        }
    }
}
