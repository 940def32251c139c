/// Decides which answers are compressed, and adapts their heads.
package struct CompressionRules: Sendable {
    /// What becomes of an answer.
    package enum Verdict {
        case leave
        /// Its head is replaced by this one, and its body stays.
        case mark([UInt8])
        /// Its head is replaced by this one, and its body has to be compressed and sent in chunks.
        case encode([UInt8])
    }

    /// Codings that may be used, best first.
    package let codings: [ContentCoding]
    /// Media types in lower case, each as the text before and after its `*`; without a `*`, the second is nil.
    private let types: [(start: [UInt8], end: [UInt8]?)]
    private let sizeMin: UInt64

    /// Rules for answers.
    ///
    /// - Parameters:
    ///   - codings: Codings that may be used, best first.
    ///   - types: Media types, in which one `*` stands for any text.
    ///   - sizeMin: Bytes from which on it is worth while.
    package init(codings: [ContentCoding], types: [String], sizeMin: Int) {
        self.codings = codings
        self.types = types.map { type in
            let parts = type.lowercased().split(separator: "*", maxSplits: 1, omittingEmptySubsequences: false)
            return (Array(parts[0].utf8), parts.count > 1 ? Array(parts[1].utf8) : nil)
        }
        self.sizeMin = UInt64(max(0, sizeMin))
    }

    /// Decides on an answer.
    ///
    /// - Parameters:
    ///   - head: Its head as the client would get it.
    ///   - coding: What the client wants; nil for an answer that is not to be compressed.
    ///   - hasBody: False for the answer to HEAD, which has the same fields.
    ///   - known: The tags of the client's cached copies, as it has named them in If-None-Match.
    /// - Returns: Whether the answer is compressed, with its new head.
    package func verdict(
        on head: UnsafeRawBufferPointer,
        coding: ContentCoding?,
        hasBody: Bool,
        known: @autoclosure () -> [UInt8]
    ) -> Verdict {
        // The status follows `HTTP/1.1 `.
        let status = head.dropFirst(9).prefix(3)
        if status.elementsEqual("304".utf8) { return self.renewal(head, known: known()) }
        // Ranges are those of the answer as the backend has it.
        guard !status.elementsEqual("206".utf8), !status.elementsEqual("204".utf8) else { return .leave }
        let fields = EncodedFields(head)
        guard !fields.isFixed, fields.length.map({ $0 >= self.sizeMin }) ?? true,
            let type = fields.type, self.covers(type)
        else { return .leave }
        if let coding { return .encode(fields.head(in: coding, of: head, hasBody: hasBody)) }
        // Other clients get the answer compressed, which caches have to know.
        return fields.varies ? .leave : .mark(fields.marked(head))
    }

    /// Whether answers of a type are compressed; parameters make no difference.
    func covers(_ value: UnsafeRawBufferPointer) -> Bool {
        let type = LooseField.trimmed(UnsafeRawBufferPointer(rebasing: value.prefix { $0 != Octet.semicolon }))
        func has(_ text: [UInt8], at offset: Int) -> Bool {
            let part = UnsafeRawBufferPointer(rebasing: type[offset..<(offset + text.count)])
            return text.withUnsafeBytes { ASCII.equals(part, lowercase: $0) }
        }
        return self.types.contains { start, end in
            guard let end else { return type.count == start.count && has(start, at: 0) }
            return type.count >= start.count + end.count && has(start, at: 0) && has(end, at: type.count - end.count)
        }
    }

    /// The head of a 304 answer, which says that the client's cached copy is still good.
    ///
    /// It has to name that copy by the tag that the client has, which is another one where the copy was compressed.
    private func renewal(_ head: UnsafeRawBufferPointer, known: [UInt8]) -> Verdict {
        guard let line = FieldLines(head).first(where: { $0.isNamed("etag") }), line.value.first == Octet.quote,
            let tag = EncodedTag.known(line.value, among: known)
        else { return .leave }
        return .mark(
            head[..<line.range.lowerBound] + Array("ETag: ".utf8) + tag + head[(line.range.upperBound - 2)...]
        )
    }
}

/// The fields of an answer that compressing it depends on or changes.
private struct EncodedFields {
    var type: UnsafeRawBufferPointer?
    /// Bytes of the body; nil where the head does not say.
    var length: UInt64?
    /// Whether the body must stay as it is: it is compressed already, or something says so or depends on it.
    var isFixed = false
    /// Whether Vary says already that the answer depends on Accept-Encoding.
    var varies = false
    private var isChunked = false
    /// Lines that are wrong for a compressed answer, or written anew.
    private var dropped: [Range<Int>] = []
    private var tag: UnsafeRawBufferPointer?

    init(_ head: UnsafeRawBufferPointer) {
        for line in FieldLines(head) {
            // By the first letter, since most fields are none of these.
            switch line.name.first.map(ASCII.lowered) {
            case UInt8(ascii: "c"): self.noteContent(line)
            case UInt8(ascii: "a") where line.isNamed("accept-ranges"): self.dropped.append(line.range)
            case UInt8(ascii: "e") where line.isNamed("etag"):
                self.tag = line.value
                self.dropped.append(line.range)
            case UInt8(ascii: "v") where line.isNamed("vary"):
                self.varies = self.varies || Self.list(line.value, has: ["accept-encoding", "*"])
            case UInt8(ascii: "t") where line.isNamed("transfer-encoding"): self.isChunked = true
            // Trailers would be lost with the body's framing; digests are those of the uncompressed bytes.
            case UInt8(ascii: "t") where line.isNamed("trailer"), UInt8(ascii: "d") where line.isNamed("digest"),
                UInt8(ascii: "r") where line.isNamed("repr-digest"):
                self.isFixed = true
            default: break
            }
        }
    }

    private mutating func noteContent(_ line: FieldLines.Line) {
        if line.isNamed("content-type") {
            self.type = line.value
        } else if line.isNamed("content-length") {
            self.length = line.value.reduce(0) { $0 &* 10 &+ UInt64($1 &- Octet.zero) }
            self.dropped.append(line.range)
        } else if line.isNamed("content-encoding") {
            if !ASCII.equals(line.value, "identity") { self.isFixed = true } else { self.dropped.append(line.range) }
        } else if line.isNamed("cache-control") {
            if Self.list(line.value, has: ["no-transform"]) { self.isFixed = true }
        } else if line.isNamed("content-md5") || line.isNamed("content-digest") || line.isNamed("content-range") {
            self.isFixed = true
        }
    }

    private static func list(_ value: UnsafeRawBufferPointer, has names: [StaticString]) -> Bool {
        QualityList(value).contains { member in names.contains { ASCII.equals(member.name, $0) } }
    }

    /// The head with the fields of the compressed answer.
    func head(in coding: ContentCoding, of head: UnsafeRawBufferPointer, hasBody: Bool) -> [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(head.count + Self.addedMax)
        var copied = 0
        for range in self.dropped {
            output += UnsafeRawBufferPointer(rebasing: head[copied..<range.lowerBound])
            copied = range.upperBound
        }
        if let tag = self.tag {
            // A weak tag may stand for both.
            output += UnsafeRawBufferPointer("ETag: ")
            if tag.first == Octet.quote { output += EncodedTag.make(of: tag, in: coding) } else { output += tag }
            output += UnsafeRawBufferPointer("\r\n")
        }
        output += UnsafeRawBufferPointer(rebasing: head[copied..<(head.count - 2)])
        output += UnsafeRawBufferPointer("Content-Encoding: ")
        output += UnsafeRawBufferPointer(coding.name)
        output += UnsafeRawBufferPointer("\r\n")
        if hasBody, !self.isChunked { output += UnsafeRawBufferPointer("Transfer-Encoding: chunked\r\n") }
        self.end(&output)
        return output
    }

    /// The head of an answer that other clients get compressed.
    func marked(_ head: UnsafeRawBufferPointer) -> [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(head.count + Self.addedMax)
        output += UnsafeRawBufferPointer(rebasing: head[..<(head.count - 2)])
        self.end(&output)
        return output
    }

    /// Adds Vary where the head needs it, and the empty line.
    private func end(_ output: inout [UInt8]) {
        if !self.varies { output += UnsafeRawBufferPointer("Vary: Accept-Encoding\r\n") }
        output += UnsafeRawBufferPointer("\r\n")
    }

    /// Bytes by which a head grows at most.
    private static let addedMax = 100
}
