import HTTPWire

/// The response to a static file request.
package enum FileResponse {
    /// A complete response in memory.
    ///
    /// `head` excludes the final empty line.
    case buffered(status: Int, head: [UInt8], body: [UInt8])
    /// A response whose body is streamed from a range of a file.
    case streamed(status: Int, head: [UInt8], OpenFile, Range<Int>)
    /// A directory was requested without a trailing slash.
    case directoryRedirect
}

struct FileResponseHead {
    private let metadata: StaticFileMetadata
    private let contentType: [UInt8]
    /// The coding of a precompressed file; nil for the original.
    private let coding: ContentCoding?
    /// Whether the response depends on Accept-Encoding.
    private let variesByAcceptEncoding: Bool

    init(_ metadata: StaticFileMetadata, contentType: [UInt8], coding: ContentCoding?, variesByAcceptEncoding: Bool) {
        self.metadata = metadata
        self.contentType = contentType
        self.coding = coding
        self.variesByAcceptEncoding = variesByAcceptEncoding
    }

    static func status(of outcome: Preconditions.Outcome) -> Int {
        switch outcome {
        case .whole: 200
        case .partial: 206
        case .notModified: 304
        case .preconditionFailed: 412
        case .rangeNotSatisfiable: 416
        }
    }

    /// The status line and headers, without the final empty line.
    func serialized(for outcome: Preconditions.Outcome) -> [UInt8] {
        var head: [UInt8] = []
        head.reserveCapacity(320)
        head.appendStatusLine(Self.status(of: outcome))
        switch outcome {
        case .whole: self.appendContentHeaders(length: self.metadata.size, in: &head)
        case .partial(let part):
            self.appendContentHeaders(length: part.count, in: &head)
            head.append(literal: "Content-Range: bytes ")
            head.append(text: String(part.lowerBound))
            head.append(literal: "-")
            head.append(text: String(part.upperBound - 1))
            head.append(literal: "/")
            head.append(text: String(self.metadata.size))
            head.append(literal: "\r\n")
        case .notModified: break
        case .preconditionFailed: head.append(literal: "Content-Length: 0\r\n")
        case .rangeNotSatisfiable:
            head.append(text: "Content-Length: 0\r\nContent-Range: bytes */\(self.metadata.size)\r\n")
        }
        if self.metadata.modificationTime != nil {
            self.metadata.lastModified.withUnsafeBytes { head.appendHeader("Last-Modified", $0) }
        }
        self.metadata.etag.withUnsafeBytes { head.appendHeader("ETag", $0) }
        head.append(literal: "Accept-Ranges: bytes\r\n")
        if self.variesByAcceptEncoding { head.append(literal: "Vary: Accept-Encoding\r\n") }
        return head
    }

    private func appendContentHeaders(length: Int, in head: inout [UInt8]) {
        self.contentType.withUnsafeBytes { head.appendHeader("Content-Type", $0) }
        head.appendHeader("Content-Length", text: String(length))
        if let coding = self.coding { head.appendHeader("Content-Encoding", text: "\(coding.name)") }
    }
}
