/// ETags of compressed responses: the backend's ETag plus a coding suffix, as in `"v1~gzip"`.
///
/// A compressed response is a different representation and needs its own ETag (RFC 9110 section 8.8.3.3). The suffix is
/// stripped from requests: many backends compare ETags as strings, and a weak ETag would never satisfy If-Match.
package enum CompressedETag {
    /// The suffix for each coding, including the closing quote.
    private static let suffixes = ContentCoding.allCases.map { Array("~\($0.name)\"".utf8) }

    /// Builds the compressed response's ETag from the backend's quoted `tag`.
    static func make(of tag: some Collection<UInt8>, in coding: ContentCoding) -> [UInt8] {
        tag.dropLast() + Array("~\(coding.name)\"".utf8)
    }

    /// Returns the request head with the backend's original ETags, or nil if none has a coding suffix.
    package static func restoringOriginals(_ head: UnsafeRawBufferPointer) -> [UInt8]? {
        var output: [UInt8] = []
        var copied = 0
        // In a Range request, matching the original ETag would make the client append uncompressed bytes to compressed
        // ones.
        let hasRange = HeaderLines(head).contains { $0.isNamed("range") }
        for line in HeaderLines(head) {
            guard line.isNamed("if-none-match") || (line.isNamed("if-match") && !hasRange),
                let tags = self.strippingSuffixes(of: line.value)
            else { continue }
            output += head[copied..<line.range.lowerBound]
            output += line.name
            output += [Octet.colon, Octet.space] + tags + [Octet.carriageReturn, Octet.lineFeed]
            copied = line.range.upperBound
        }
        return copied == 0 ? nil : output + head[copied...]
    }

    /// Strips the coding suffixes from a list of ETags; nil if there are none.
    package static func strippingSuffixes(of list: UnsafeRawBufferPointer) -> [UInt8]? {
        var output: [UInt8] = []
        var copied = 0
        for index in list.indices {
            guard let ending = self.suffixes.first(where: { list[index...].starts(with: $0) }) else { continue }
            output += list[copied..<index]
            copied = index + ending.count - 1
            // A downstream proxy that also compresses may have weakened the ETag.
            if let quote = output.lastIndex(of: Octet.quote), output[..<quote].suffix(2).elementsEqual("W/".utf8) {
                output.removeSubrange((quote - 2)..<quote)
            }
        }
        return copied == 0 ? nil : output + list[copied...]
    }

    /// Finds the compressed variant of the backend's `tag` in the If-None-Match `list`.
    ///
    /// Returns nil if the list contains `tag` itself.
    static func cachedVariant(_ tag: UnsafeRawBufferPointer, among list: [UInt8]) -> [UInt8]? {
        let members = list.split(separator: Octet.comma).map { member in
            member.withUnsafeBytes { Array(LenientHeader.trimmed($0)) }
        }
        guard !members.contains(Array(tag)) else { return nil }
        let names = ContentCoding.allCases.map { self.make(of: tag, in: $0) }
        // Earlier releases weakened the ETags of compressed responses, as other proxies do.
        let all = names + (names + [Array(tag)]).map { Array("W/".utf8) + $0 }
        return all.first { members.contains($0) }
    }
}
