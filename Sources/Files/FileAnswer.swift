import Base
import HTTPWire

/// The response to a static file request.
package enum FileResponse {
    /// A complete response in memory.
    ///
    /// `head` excludes the final empty line.
    case small(status: Int, head: [UInt8], body: [UInt8])
    /// A response whose body is streamed from a range of a file.
    case large(status: Int, head: [UInt8], OpenFile, Range<Int>)
    /// A directory was requested without a trailing slash.
    case folder
}

struct FileResponseHead {
    private let facts: StaticFileMetadata
    private let type: [UInt8]
    /// The coding of a precompressed file; nil for the original.
    private let coding: ContentCoding?
    /// Whether the response depends on Accept-Encoding.
    private let isChosen: Bool

    init(_ facts: StaticFileMetadata, type: [UInt8], coding: ContentCoding?, isChosen: Bool) {
        self.facts = facts
        self.type = type
        self.coding = coding
        self.isChosen = isChosen
    }

    static func status(of verdict: FilePreconditions.Outcome) -> Int {
        switch verdict {
        case .whole: 200
        case .part: 206
        case .notModified: 304
        case .failed: 412
        case .outside: 416
        }
    }

    /// The status line and headers, without the final empty line.
    func text(for verdict: FilePreconditions.Outcome) -> [UInt8] {
        let status = Self.status(of: verdict)
        var head: [UInt8] = []
        head.reserveCapacity(320)
        head += "HTTP/1.1 \(status) \(ReasonPhrase.of(status))\r\n".utf8
        switch verdict {
        case .whole: self.describe(length: self.facts.size, in: &head)
        case .part(let part):
            self.describe(length: part.count, in: &head)
            head += "Content-Range: bytes \(part.lowerBound)-\(part.upperBound - 1)/\(self.facts.size)\r\n".utf8
        case .notModified: break
        case .failed: head += "Content-Length: 0\r\n".utf8
        case .outside: head += "Content-Length: 0\r\nContent-Range: bytes */\(self.facts.size)\r\n".utf8
        }
        head += "Last-Modified: ".utf8
        head += WallClock.httpDate(self.facts.modified).utf8
        head += "\r\nETag: ".utf8
        head += self.facts.tag
        head += "\r\nAccept-Ranges: bytes\r\n".utf8
        if self.isChosen { head += "Vary: Accept-Encoding\r\n".utf8 }
        return head
    }

    private func describe(length: Int, in head: inout [UInt8]) {
        head += "Content-Type: ".utf8
        head += self.type
        head += "\r\nContent-Length: \(length)\r\n".utf8
        if let coding = self.coding { head += "Content-Encoding: \(coding.name)\r\n".utf8 }
    }
}
