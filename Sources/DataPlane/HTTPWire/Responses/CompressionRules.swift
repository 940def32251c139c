/// Decides which responses to compress and adjusts their headers.
package struct CompressionRules: Sendable {
    /// What compression does with a response's head and body.
    package enum Action {
        case passThrough
        /// Send this response head instead of the original, without compressing the body.
        case replaceHead([UInt8])
        /// Send this response head instead of the original, followed by the compressed body with chunked encoding.
        case encode([UInt8])
    }

    /// The enabled codings, in order of preference.
    package let codings: [ContentCoding]
    /// Lowercase media type patterns, split at the `*`.
    ///
    /// `end` is nil if there is no wildcard.
    private let mediaTypePatterns: [(start: [UInt8], end: [UInt8]?)]
    private let minSize: UInt64

    /// Creates compression rules.
    ///
    /// - Parameters:
    ///   - codings: The enabled codings, in order of preference.
    ///   - mediaTypePatterns: Media types, each with at most one `*` wildcard.
    ///   - minSize: The minimum body size to compress, in bytes.
    package init(codings: [ContentCoding], mediaTypePatterns: [String], minSize: Int) {
        self.codings = codings
        self.mediaTypePatterns = mediaTypePatterns.map { type in
            let parts = type.lowercased().split(separator: "*", maxSplits: 1, omittingEmptySubsequences: false)
            return (Array(parts[0].utf8), parts.count > 1 ? Array(parts[1].utf8) : nil)
        }
        self.minSize = UInt64(max(0, minSize))
    }

    /// Decides whether to compress a response.
    ///
    /// - Parameters:
    ///   - head: The response head as it would be sent uncompressed.
    ///   - coding: The negotiated coding; nil disables compression.
    ///   - hasBody: False for a response to HEAD, which gets the same headers.
    ///   - ignoresLength: Whether to decide as for a body of unknown length.
    ///   - cachedETags: The request's If-None-Match value.
    /// - Returns: The action to take, with the new head.
    package func action(
        forResponseHead head: UnsafeRawBufferPointer,
        coding: ContentCoding?,
        hasBody: Bool,
        ignoresLength: Bool = false,
        cachedETags: @autoclosure () -> [UInt8]
    ) -> Action {
        // The three-digit status code follows the nine bytes of `HTTP/1.1 `.
        let status = head.dropFirst(9).prefix(3)
        if status.elementsEqual("304".utf8) { return self.notModifiedAction(head, cachedETags: cachedETags()) }
        // Never compress a 206, whose byte ranges refer to the uncompressed representation, or a 204, which has no
        // body.
        guard !status.elementsEqual("206".utf8), !status.elementsEqual("204".utf8) else { return .passThrough }
        let headers = CompressionHeaders(head)
        guard !headers.forbidsTransform, ignoresLength || headers.contentLength.map({ $0 >= self.minSize }) ?? true,
            let type = headers.contentType, self.isCompressible(contentType: type)
        else { return .passThrough }
        if let coding {
            return .encode(headers.compressedResponseHead(coding: coding, originalHead: head, hasBody: hasBody))
        }
        // This response stays uncompressed, but other clients may get it compressed, so caches need a Vary header.
        return headers.variesByAcceptEncoding ? .passThrough : .replaceHead(headers.addingVary(head))
    }

    /// Whether a body of this media type and size is compressed for clients that accept it.
    package func applies(to mediaType: [UInt8], size: Int) -> Bool {
        size >= self.minSize && mediaType.withUnsafeBytes { self.isCompressible(contentType: $0) }
    }

    /// Whether a media type is configured for compression, ignoring its parameters.
    func isCompressible(contentType value: UnsafeRawBufferPointer) -> Bool {
        let type = LenientlyParsedHeader.trimmed(
            UnsafeRawBufferPointer(rebasing: value.prefix { $0 != Octet.semicolon })
        )
        func has(_ text: [UInt8], at offset: Int) -> Bool {
            let part = UnsafeRawBufferPointer(rebasing: type[offset..<(offset + text.count)])
            return text.withUnsafeBytes { ASCII.equals(part, lowercase: $0) }
        }
        // Never compress gRPC responses: gRPC compresses individual messages, and its clients do not decode a
        // Content-Encoding.
        let withoutSuffix = UnsafeRawBufferPointer(rebasing: type.prefix { $0 != UInt8(ascii: "+") })
        guard !ASCII.equals(withoutSuffix, "application/grpc") else { return false }
        return self.mediaTypePatterns.contains { start, end in
            guard let end else { return type.count == start.count && has(start, at: 0) }
            return type.count >= start.count + end.count && has(start, at: 0) && has(end, at: type.count - end.count)
        }
    }

    /// Whether a trailer line holds a digest of the body, which compression invalidates.
    package static func isBodyDigestTrailer(_ line: UnsafeRawBufferPointer) -> Bool {
        let name = UnsafeRawBufferPointer(rebasing: line.prefix { $0 != UInt8(ascii: ":") })
        let digests: [StaticString] = ["content-digest", "content-md5", "digest", "repr-digest"]
        return digests.contains { ASCII.equals(name, $0) }
    }

    /// Handles a 304 response.
    ///
    /// Its ETag must match the client's cached copy, which has a different ETag if it was compressed.
    private func notModifiedAction(_ head: UnsafeRawBufferPointer, cachedETags: [UInt8]) -> Action {
        guard let line = HeaderLines(head).first(where: { $0.isNamed("etag") }), line.value.first == Octet.quote,
            let tag = CompressedETag.compressedVariant(of: line.value, inIfNoneMatch: cachedETags)
        else { return .passThrough }
        return .replaceHead(
            head[..<line.range.lowerBound] + Array("ETag: ".utf8) + tag + head[(line.range.upperBound - 2)...]
        )
    }
}

/// The response headers that compression reads or changes.
private struct CompressionHeaders {
    var contentType: UnsafeRawBufferPointer?
    /// The Content-Length, if present.
    var contentLength: UInt64?
    /// Whether the body must not change: it is already encoded, marked no-transform, or a header depends on its bytes.
    var forbidsTransform = false
    /// Whether Vary already covers Accept-Encoding.
    var variesByAcceptEncoding = false
    private var isChunked = false
    /// Header lines that compression removes or rewrites.
    private var droppedLineRanges: [Range<Int>] = []
    private var etag: UnsafeRawBufferPointer?

    init(_ head: UnsafeRawBufferPointer) {
        for line in HeaderLines(head) {
            // Dispatch on the first letter to skip most headers quickly.
            switch line.name.first.map(ASCII.lowercased) {
            case UInt8(ascii: "c"): self.recordContentHeader(line)
            case UInt8(ascii: "a") where line.isNamed("accept-ranges"): self.droppedLineRanges.append(line.range)
            case UInt8(ascii: "e") where line.isNamed("etag"):
                self.etag = line.value
                self.droppedLineRanges.append(line.range)
            case UInt8(ascii: "v") where line.isNamed("vary"):
                self.variesByAcceptEncoding =
                    self.variesByAcceptEncoding
                    || Self.commaSeparatedList(line.value, containsAnyOf: ["accept-encoding", "*"])
            case UInt8(ascii: "t") where line.isNamed("transfer-encoding"): self.isChunked = true
            // Do not compress a response with a digest header, which would no longer match the body, or with a Trailer
            // header, which may announce such a digest.
            case UInt8(ascii: "t") where line.isNamed("trailer"), UInt8(ascii: "d") where line.isNamed("digest"),
                UInt8(ascii: "r") where line.isNamed("repr-digest"):
                self.forbidsTransform = true
            default: break
            }
        }
    }

    private mutating func recordContentHeader(_ line: HeaderLines.Line) {
        if line.isNamed("content-type") {
            self.contentType = line.value
        } else if line.isNamed("content-length") {
            self.contentLength = line.value.reduce(0) { $0 &* 10 &+ UInt64($1 &- Octet.zero) }
            self.droppedLineRanges.append(line.range)
        } else if line.isNamed("content-encoding") {
            if !ASCII.equals(line.value, "identity") {
                self.forbidsTransform = true
            } else {
                self.droppedLineRanges.append(line.range)
            }
        } else if line.isNamed("cache-control") {
            if Self.commaSeparatedList(line.value, containsAnyOf: ["no-transform"]) { self.forbidsTransform = true }
        } else if line.isNamed("content-md5") || line.isNamed("content-digest") || line.isNamed("content-range") {
            self.forbidsTransform = true
        }
    }

    private static func commaSeparatedList(_ value: UnsafeRawBufferPointer, containsAnyOf names: [StaticString]) -> Bool
    {
        QualityValueList(value).contains { member in names.contains { ASCII.equals(member.name, $0) } }
    }

    /// Returns the head of the compressed response.
    func compressedResponseHead(coding: ContentCoding, originalHead head: UnsafeRawBufferPointer, hasBody: Bool)
        -> [UInt8]
    {
        var output: [UInt8] = []
        output.reserveCapacity(head.count + Self.maxAddedHeadBytes)
        var copied = 0
        for range in self.droppedLineRanges {
            output += UnsafeRawBufferPointer(rebasing: head[copied..<range.lowerBound])
            copied = range.upperBound
        }
        if let tag = self.etag {
            // A weak ETag needs no suffix: it is valid for both the compressed and the uncompressed response.
            output += UnsafeRawBufferPointer("ETag: ")
            if tag.first == Octet.quote {
                output += CompressedETag.make(from: tag, coding: coding)
            } else {
                output += tag
            }
            output += UnsafeRawBufferPointer("\r\n")
        }
        output += UnsafeRawBufferPointer(rebasing: head[copied..<(head.count - 2)])
        output += UnsafeRawBufferPointer("Content-Encoding: ")
        output += UnsafeRawBufferPointer(coding.name)
        output += UnsafeRawBufferPointer("\r\n")
        if hasBody, !self.isChunked { output += UnsafeRawBufferPointer("Transfer-Encoding: chunked\r\n") }
        self.appendVaryAndEmptyLine(to: &output)
        return output
    }

    /// Returns the head with `Vary: Accept-Encoding` added.
    func addingVary(_ head: UnsafeRawBufferPointer) -> [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(head.count + Self.maxAddedHeadBytes)
        output += UnsafeRawBufferPointer(rebasing: head[..<(head.count - 2)])
        self.appendVaryAndEmptyLine(to: &output)
        return output
    }

    /// Appends Vary if needed, then the final empty line.
    private func appendVaryAndEmptyLine(to output: inout [UInt8]) {
        if !self.variesByAcceptEncoding { output += UnsafeRawBufferPointer("Vary: Accept-Encoding\r\n") }
        output += UnsafeRawBufferPointer("\r\n")
    }

    /// The maximum number of bytes that compression headers add to a response head.
    private static let maxAddedHeadBytes = 100
}
