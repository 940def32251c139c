/// The mark that a request gets each time it is forwarded by a node: a member of CDN-Loop (RFC 8586).
///
/// A request that already has the mark of a node, listener and pool is in a forwarding loop.
package struct LoopMark {
    /// Node and listener: `apus-0123456789abcdef;listener=web;pool=`.
    private let place: UnsafeRawBufferPointer
    private let pool: UnsafeRawBufferPointer

    /// The mark of a node, listener and pool; neither part has white space or a comma, and both must outlive its use.
    package init(place: UnsafeRawBufferPointer, pool: UnsafeRawBufferPointer) {
        self.place = place
        self.pool = pool
    }

    /// The text of `place` for a listener of a node.
    package static func place(node: String, listener: String) -> String { "\(node);listener=\(listener);pool=" }

    var length: Int { place.count + pool.count }

    @inline(__always)
    func write(to writer: inout ByteWriter) {
        writer.write("CDN-Loop: ")
        writer.write(place)
        writer.write(pool)
        writer.write("\r\n")
    }

    /// Whether a member of a list is this mark, with whatever white space others have put in.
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
    /// Whether the last request has a CDN-Loop field.
    package var hasLoopField: Bool { results.pointee.facts.hasLoopField }

    /// Whether the last request has a mark already, so that it was forwarded in the same way before.
    package func hasTaken(_ mark: LoopMark, in bytes: UnsafeRawBufferPointer) -> Bool {
        (0..<fieldCount).contains { index in
            field(index).known == .cdnLoop
                && field(index).value.slice(of: bytes).split(separator: Octet.comma).contains(where: mark.matches)
        }
    }
}
