import Base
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
        let status = Self.status(of: outcome)
        var head: [UInt8] = []
        head.reserveCapacity(320)
        head += "HTTP/1.1 \(status) \(ReasonPhrase.forStatus(status))\r\n".utf8
        switch outcome {
        case .whole: self.appendContentHeaders(length: self.metadata.size, in: &head)
        case .partial(let part):
            self.appendContentHeaders(length: part.count, in: &head)
            head += "Content-Range: bytes \(part.lowerBound)-\(part.upperBound - 1)/\(self.metadata.size)\r\n".utf8
        case .notModified: break
        case .preconditionFailed: head += "Content-Length: 0\r\n".utf8
        case .rangeNotSatisfiable: head += "Content-Length: 0\r\nContent-Range: bytes */\(self.metadata.size)\r\n".utf8
        }
        if let time = self.metadata.modificationTime {
            head += "Last-Modified: ".utf8
            // `Last-Modified` must not be in the future (RFC 9110 section 8.8.2.1).
            head += WallClock.httpDate(unixSeconds: min(time, Int(WallClock.unixSeconds))).utf8
            head += "\r\n".utf8
        }
        head += "ETag: ".utf8
        head += self.metadata.etag
        head += "\r\nAccept-Ranges: bytes\r\n".utf8
        if self.variesByAcceptEncoding { head += "Vary: Accept-Encoding\r\n".utf8 }
        return head
    }

    private func appendContentHeaders(length: Int, in head: inout [UInt8]) {
        head += "Content-Type: ".utf8
        head += self.contentType
        head += "\r\nContent-Length: \(length)\r\n".utf8
        if let coding = self.coding { head += "Content-Encoding: \(coding.name)\r\n".utf8 }
    }
}
