import EventLoops
import HTTPWire
package import NIOCore

/// Parses and buffers a whole response for a health check or ``HTTPClient``.
package struct BufferedResponseReader {
    package enum Progress: Equatable {
        case incomplete
        case complete
        /// The response body exceeds `maxBodySize`.
        case tooLong
        case failed
    }

    private static let limits = HeadLimits(headerSize: 16_384, headerCount: 100)

    private let isHeadRequest: Bool
    private let maxBodySize: Int
    private let collectsHeaders: Bool
    private let parser = HeadParser()
    private var headScanProgress = HeadScanProgress()
    /// Received bytes that are not yet parsed.
    private(set) var unparsedBytes = ByteBuffer()
    private var bodyReader: BodyReader?
    /// The final status, once the response head is complete.
    package private(set) var status: Int?
    /// The response headers with lowercase names; empty unless `collectsHeaders` is set.
    private(set) var headers: [(name: String, value: String)] = []
    /// The body received so far.
    package private(set) var bodyBuffer = ByteBuffer()
    /// Whether the connection can be reused after this response.
    private(set) var isKeepAlive = false

    /// Creates a reader.
    ///
    /// - Parameters:
    ///   - isHeadRequest: Whether the request's method is HEAD.
    ///   - maxBodySize: The maximum body size in bytes.
    ///   - collectsHeaders: Whether to collect the response headers.
    package init(isHeadRequest: Bool, maxBodySize: Int, collectsHeaders: Bool = true) {
        self.isHeadRequest = isHeadRequest
        self.maxBodySize = maxBodySize
        self.collectsHeaders = collectsHeaders
    }

    /// Whether no response bytes have been received.
    var hasReceivedNoBytes: Bool { self.status == nil && self.unparsedBytes.readableBytes == 0 }

    package mutating func read(_ receivedBytes: ByteBuffer) -> Progress {
        self.unparsedBytes.discardReadBytes()
        self.unparsedBytes.writeImmutableBuffer(receivedBytes)
        while self.status == nil {
            guard self.unparsedBytes.readableBytes > 0 else { return .incomplete }
            switch self.parseHead() {
            case .incomplete: return .incomplete
            case .failed: return .failed
            case .complete(let length): self.unparsedBytes.moveReaderIndex(forwardBy: length)
            }
        }
        guard var body = self.bodyReader else { return .failed }
        // Move the body reader out of `self`, so that mutating it does not copy it.
        self.bodyReader = nil
        let result = body.read(&self.unparsedBytes, as: .plain) { self.bodyBuffer.writeImmutableBuffer($0) }
        self.bodyReader = body
        if self.bodyBuffer.readableBytes > self.maxBodySize { return .tooLong }
        switch result {
        case .failed: return .failed
        case .needsMore: return .incomplete
        case .complete:
            if self.unparsedBytes.readableBytes > 0 { self.isKeepAlive = false }
            return .complete
        }
    }

    /// Removes and returns the buffered body, which then no longer counts toward the maximum body size.
    mutating func takeBody() -> [UInt8] {
        defer { self.bodyBuffer.clear() }
        return Array(self.bodyBuffer.readableBytesView)
    }

    package func progressAtEOF() -> Progress { self.bodyReader?.isCloseDelimited ?? false ? .complete : .failed }

    private mutating func parseHead() -> HeadParseResult {
        var headers: [(name: String, value: String)] = []
        let outcome = self.unparsedBytes.withUnsafeReadableBytes { raw -> HeadParseResult in
            guard self.headScanProgress.mayBeComplete(raw, limits: Self.limits) else { return .incomplete }
            let method: Method = self.isHeadRequest ? .head : .get
            let outcome = self.parser.parseResponse(raw, limits: Self.limits, requestMethod: method)
            if case .complete = outcome { headers = self.parsedHeaders(in: raw) }
            guard case .failed = outcome else { return outcome }
            // Fall back to lenient response parsing, as other HTTP clients do.
            let (second, clean) = self.parser.parseLenientResponse(raw, limits: Self.limits, requestMethod: method)
            if case .complete = second { headers = clean.withUnsafeBytes { self.parsedHeaders(in: $0) } }
            return second
        }
        guard case .complete = outcome else { return outcome }
        self.headScanProgress.reset()
        let response = self.parser.response
        // Skip 1xx responses.
        guard response.status >= 200 else { return outcome }
        self.status = response.status
        self.headers = headers
        self.isKeepAlive = response.keepAlive
        self.bodyReader = BodyReader(response.framing)
        return outcome
    }

    /// Copies the headers from `headBytes`, the head that was just parsed.
    private func parsedHeaders(in headBytes: UnsafeRawBufferPointer) -> [(name: String, value: String)] {
        guard self.collectsHeaders else { return [] }
        return (0..<self.parser.headerCount).map { index in
            let header = self.parser.header(index)
            let name = String(decoding: header.name.slice(of: headBytes), as: UTF8.self).lowercased()
            return (name, String(decoding: header.value.slice(of: headBytes), as: UTF8.self))
        }
    }
}
