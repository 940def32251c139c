import Base

/// A prefix on an application's cookie or header value that identifies the backend of a sticky session.
///
/// The format is `apus1.`, a 16-character base64url backend token, and `~`.
package enum StickyCookieBackendTag {
    package static let length = 23
    private static let versionPrefix = Array("apus1.".utf8)
    private static let terminator = UInt8(ascii: "~")

    /// Builds the cookie value prefix that identifies a sticky session's backend.
    ///
    /// - Parameter token: The backend's token, 16 characters of base64url.
    /// - Returns: ``length`` bytes.
    package static func makeTag(token: [UInt8]) -> [UInt8] { versionPrefix + token + [terminator] }

    /// Returns the backend token from a cookie value's sticky session tag; nil if the value is untagged.
    ///
    /// In a quoted value the tag is inside the quotes; a cookie that a browser has stored may also have it before them.
    package static func backendToken(inCookieValue value: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        let start = value.first == Octet.quote ? 1 : 0
        let tag = value.dropFirst(start).prefix(length)
        guard tag.count == length, tag.starts(with: versionPrefix), tag.last == terminator else { return nil }
        let token = UnsafeRawBufferPointer(rebasing: tag.dropFirst(versionPrefix.count).dropLast())
        return token.allSatisfy { Base64.isInURLAlphabet($0) } ? token : nil
    }

    /// Calls `body` with the cookie value without its sticky session tag.
    package static func withUntaggedCookieValue<Result>(
        _ value: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        guard backendToken(inCookieValue: value) != nil else { return body(value) }
        guard value.first == Octet.quote else { return body(UnsafeRawBufferPointer(rebasing: value[length...])) }
        return ([Octet.quote] + value[(length + 1)...]).withUnsafeBytes(body)
    }

    /// Tags each Set-Cookie value of the named cookie.
    ///
    /// Empty values, which delete the cookie, are left alone.
    ///
    /// - Parameters:
    ///   - tag: ``length`` bytes.
    ///   - cookieName: The cookie's name.
    ///   - head: A complete serialized response head.
    /// - Returns: The tagged head, or nil if it does not set the cookie.
    package static func taggingSetCookieHeaders(
        with tag: [UInt8],
        cookieName: [UInt8],
        in head: UnsafeRawBufferPointer
    ) -> [UInt8]? {
        var tagged: [UInt8] = []
        var copied = 0
        var lineStart = 0
        while let lineFeed = head[lineStart...].firstIndex(of: Octet.lineFeed) {
            let line = UnsafeRawBufferPointer(rebasing: head[lineStart..<lineFeed])
            if let offset = valueOffset(ofCookie: cookieName, inSetCookieLine: line) {
                tagged += head[copied..<(lineStart + offset)]
                tagged += tag
                copied = lineStart + offset
            }
            lineStart = lineFeed + 1
        }
        return copied == 0 ? nil : tagged + head[copied...]
    }

    /// Returns the head with each nonempty value of a header tagged; nil if there is none.
    package static func taggingHeaders(named name: [UInt8], with tag: [UInt8], in head: UnsafeRawBufferPointer)
        -> [UInt8]?
    {
        replacingValues(of: name, in: head) { tag + $0 }
    }

    /// Returns the head with the tags removed from the values of a header; nil if it has no such value.
    package static func untaggingHeaders(named name: [UInt8], in head: UnsafeRawBufferPointer) -> [UInt8]? {
        replacingValues(of: name, in: head) { value in
            // A client may join repeated response headers with commas, each with its own tag.
            let items: [[UInt8]] = value.split(separator: Octet.comma, omittingEmptySubsequences: false).map { item in
                let space: [UInt8] = Array(item.prefix { ByteClass.isSpaceOrTab($0) })
                return withUntaggedCookieValue(UnsafeRawBufferPointer(rebasing: item.dropFirst(space.count))) {
                    space + $0
                }
            }
            return Array(items.joined(separator: [Octet.comma]))
        }
    }

    private static func replacingValues(
        of name: [UInt8],
        in head: UnsafeRawBufferPointer,
        with replacement: (UnsafeRawBufferPointer) -> [UInt8]
    ) -> [UInt8]? {
        var (output, copied): ([UInt8], Int) = ([], 0)
        for line in HeaderLines(head) where !line.value.isEmpty {
            guard name.withUnsafeBytes({ ASCII.equals(line.name, lowercase: $0) }) else { continue }
            output += head[copied..<(line.range.lowerBound + line.name.count)]
            output += ": ".utf8
            output += replacement(line.value)
            output += "\r\n".utf8
            copied = line.range.upperBound
        }
        return copied == 0 ? nil : output + head[copied...]
    }

    /// The offset of the value in a Set-Cookie line; nil for a different cookie or an empty value.
    private static func valueOffset(ofCookie name: [UInt8], inSetCookieLine line: UnsafeRawBufferPointer) -> Int? {
        let header: StaticString = "set-cookie:"
        let headerLength = header.utf8CodeUnitCount
        guard line.count > headerLength,
            ASCII.equals(UnsafeRawBufferPointer(rebasing: line[..<headerLength]), header)
        else { return nil }
        // Like browsers, allow whitespace around the name and value (RFC 6265, section 5.2).
        let pair = UnsafeRawBufferPointer(rebasing: line[headerLength...].prefix { $0 != Octet.semicolon })
        guard let equals = pair.firstIndex(of: Octet.equals),
            LenientlyParsedHeader.trimmed(UnsafeRawBufferPointer(rebasing: pair[..<equals])).elementsEqual(name)
        else { return nil }
        var offset = equals + 1
        while offset < pair.count, ByteClass.isSpaceOrTab(pair[offset]) { offset += 1 }
        // In a quoted cookie value, the sticky session prefix goes inside the quotes.
        if offset < pair.count, pair[offset] == Octet.quote { offset += 1 }
        guard offset < pair.count, pair[offset] != Octet.carriageReturn, pair[offset] != Octet.quote else { return nil }
        return headerLength + offset
    }
}
