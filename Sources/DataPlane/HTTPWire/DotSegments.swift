/// Resolves `.` and `..` segments in a request path (RFC 3986 section 5.2.4).
///
/// Only unambiguous segments are resolved: those between two slashes, literal or encoded as `%2e`. ``RequestPath``
/// rejects other spellings.
package enum DotSegments {
    /// Whether the path contains `.` or `..` segments that can be resolved.
    package static func arePresent(in path: UnsafeRawBufferPointer) -> Bool {
        var start = 0
        while start < path.count {
            guard path[start] == Octet.slash else {
                start += 1
                continue
            }
            let end = self.segmentEnd(path, from: start + 1)
            if self.dotCount(in: path, from: start + 1, to: end) > 0 { return true }
            start = end
        }
        return false
    }

    /// Writes the path with its dot segments removed.
    ///
    /// Removal never produces two leading slashes, literal or encoded, because many parsers read that as a host.
    ///
    /// - Parameters:
    ///   - path: A path that begins with a slash.
    ///   - target: A buffer at least as long as `path`.
    /// - Returns: The number of bytes written, or nil if the result would begin with an encoded second slash.
    package static func writeResolvedPath(
        _ path: UnsafeRawBufferPointer,
        into target: UnsafeMutableRawBufferPointer
    ) -> Int? {
        var count = 0
        var hasResolved = false
        var start = 1
        while start <= path.count {
            let end = self.segmentEnd(path, from: start)
            let isLast = end == path.count
            let dots = self.dotCount(in: path, from: start, to: end)
            if dots == 0 {
                let isFirstLeft = hasResolved && count == 0
                if isFirstLeft, self.beginsWithSlashEquivalent(path, segmentStart: start, segmentEnd: end) {
                    return nil
                }
                if !isFirstLeft || end > start || isLast {
                    target[count] = Octet.slash
                    UnsafeMutableRawBufferPointer(rebasing: target[(count + 1)...])
                        .copyMemory(from: UnsafeRawBufferPointer(rebasing: path[start..<end]))
                    count += 1 + end - start
                }
            } else {
                hasResolved = true
                if dots == 2 { count = target[..<count].lastIndex(of: Octet.slash) ?? 0 }
                if isLast {
                    target[count] = Octet.slash
                    count += 1
                }
            }
            start = end + 1
        }
        return count
    }

    private static func segmentEnd(_ path: UnsafeRawBufferPointer, from start: Int) -> Int {
        var end = start
        while end < path.count, path[end] != Octet.slash { end += 1 }
        return end
    }

    /// 1 for the segment `.`, 2 for `..`, 0 for any other.
    private static func dotCount(in path: UnsafeRawBufferPointer, from start: Int, to end: Int) -> Int {
        var dots = 0
        var position = start
        while position < end, dots < 3 {
            if path[position] == Octet.dot {
                position += 1
            } else if end - position >= 3, path[position] == Octet.percent, path[position + 1] == UInt8(ascii: "2"),
                path[position + 2] | 0x20 == UInt8(ascii: "e")
            {
                position += 3
            } else {
                return 0
            }
            dots += 1
        }
        return dots < 3 ? dots : 0
    }

    /// Whether a segment begins with a backslash or an encoded slash or backslash.
    private static func beginsWithSlashEquivalent(
        _ path: UnsafeRawBufferPointer,
        segmentStart: Int,
        segmentEnd end: Int
    ) -> Bool {
        guard segmentStart < end else { return false }
        if path[segmentStart] == Octet.backslash { return true }
        guard end - segmentStart >= 3, path[segmentStart] == Octet.percent else { return false }
        let digits = (path[segmentStart + 1], path[segmentStart + 2] | 0x20)
        return digits == (UInt8(ascii: "2"), UInt8(ascii: "f")) || digits == (UInt8(ascii: "5"), UInt8(ascii: "c"))
    }
}
