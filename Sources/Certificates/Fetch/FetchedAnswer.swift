import EventLoops
import HTTPWire
package import NIOCore

/// Parses and buffers a whole response for a health check or ``HTTPClient``.
package struct BufferedResponseReader {
    package enum Progress: Equatable {
        case incomplete
        case complete
        /// The body exceeds the limit.
        case tooLong
        case failed
    }

    private static let limits = HeadLimits(headerSize: 16_384, headerFields: 100)

    private let isToHead: Bool
    private let contentMax: Int
    private let keepsFields: Bool
    private let parser = HeadParser()
    private var progress = HeadScanProgress()
    /// Received bytes that are not yet parsed.
    private var bytes = ByteBuffer()
    private var body: BodyReader?
    /// The final status, once the response head is complete.
    package private(set) var status: Int?
    /// The response headers with lowercase names; empty unless `keepsHeaders` is set.
    private(set) var fields: [(name: String, value: String)] = []
    /// The body received so far.
    package private(set) var content = ByteBuffer()
    /// Whether the connection can be reused after this response.
    private(set) var keepsConnection = false

    /// Creates a reader.
    ///
    /// - Parameters:
    ///   - isHeadRequest: Whether the request's method is HEAD.
    ///   - contentMax: The maximum body size in bytes.
    ///   - keepsHeaders: Whether to collect the response headers.
    package init(isToHead: Bool, contentMax: Int, keepsFields: Bool = true) {
        self.isToHead = isToHead
        self.contentMax = contentMax
        self.keepsFields = keepsFields
    }

    /// Whether no response bytes have been received.
    var isUntouched: Bool { self.status == nil && self.bytes.readableBytes == 0 }

    package mutating func read(_ arrived: ByteBuffer) -> Progress {
        self.bytes.writeImmutableBuffer(arrived)
        while self.status == nil {
            guard self.bytes.readableBytes > 0 else { return .incomplete }
            switch self.parseHead() {
            case .incomplete: return .incomplete
            case .failed: return .failed
            case .complete(let length): self.bytes.moveReaderIndex(forwardBy: length)
            }
        }
        guard var body = self.body else { return .failed }
        // Removed from `self`, so that it is not copied while it is read.
        self.body = nil
        let result = body.read(&self.bytes, as: .plain) { self.content.writeImmutableBuffer($0) }
        self.body = body
        if self.content.readableBytes > self.contentMax { return .tooLong }
        switch result {
        case .failed: return .failed
        case .needsMore: return .incomplete
        case .complete:
            if self.bytes.readableBytes > 0 { self.keepsConnection = false }
            return .complete
        }
    }

    /// Removes and returns the buffered body, which then no longer counts toward the limit.
    mutating func takeContent() -> [UInt8] {
        defer { self.content.clear() }
        return Array(self.content.readableBytesView)
    }

    package func ended() -> Progress { self.body?.endsByClosing ?? false ? .complete : .failed }

    private mutating func parseHead() -> HeadParseResult {
        var fields: [(name: String, value: String)] = []
        let outcome = self.bytes.withUnsafeReadableBytes { raw -> HeadParseResult in
            guard self.progress.mayBeComplete(raw, limits: Self.limits) else { return .incomplete }
            let method: Method = self.isToHead ? .head : .get
            let outcome = self.parser.parseResponse(raw, limits: Self.limits, requestMethod: method)
            if case .complete = outcome { fields = self.fields(raw) }
            guard case .failed = outcome else { return outcome }
            // Fall back to lenient parsing, like other clients.
            let (second, clean) = self.parser.parseLooseResponse(raw, limits: Self.limits, requestMethod: method)
            if case .complete = second { fields = clean.withUnsafeBytes { self.fields($0) } }
            return second
        }
        guard case .complete = outcome else { return outcome }
        self.progress.reset()
        let response = self.parser.response
        // Skip 1xx responses.
        guard response.status >= 200 else { return outcome }
        self.status = response.status
        self.fields = fields
        self.keepsConnection = response.keepAlive
        self.body = BodyReader(response.framing)
        return outcome
    }

    /// Copies the headers from `raw`, the head that was just parsed.
    private func fields(_ raw: UnsafeRawBufferPointer) -> [(name: String, value: String)] {
        guard self.keepsFields else { return [] }
        return (0..<self.parser.fieldCount).map { index in
            let field = self.parser.field(index)
            let name = String(decoding: field.name.slice(of: raw), as: UTF8.self).lowercased()
            return (name, String(decoding: field.value.slice(of: raw), as: UTF8.self))
        }
    }
}
