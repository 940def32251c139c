import EventLoops
import HTTPWire
package import NIOCore

/// Reads the whole answer to a request of the node's own: a health check's, or one of ``HTTPClient``.
package struct FetchedAnswer {
    package enum Progress: Equatable {
        case incomplete
        case complete
        /// Its body is longer than the limit.
        case tooLong
        case failed
    }

    private static let limits = HeadLimits(headerSize: 16_384, headerFields: 100)

    private let isToHead: Bool
    private let contentMax: Int
    private let keepsFields: Bool
    private let parser = HeadParser()
    private var progress = HeadProgress()
    /// Bytes that were not read yet.
    private var bytes = ByteBuffer()
    private var body: BodyReader?
    /// The final status, once its head is in.
    package private(set) var status: Int?
    /// The fields of that head, their names in lower case; none where they are not wanted.
    private(set) var fields: [(name: String, value: String)] = []
    /// What has come of the body.
    package private(set) var content = ByteBuffer()
    /// Whether the connection can take another request behind this answer.
    private(set) var keepsConnection = false

    /// An answer of which nothing came.
    ///
    /// - Parameters:
    ///   - isToHead: Whether the request's method is HEAD.
    ///   - contentMax: Bytes of a body that are wanted at most.
    ///   - keepsFields: Whether the fields of its head are wanted.
    package init(isToHead: Bool, contentMax: Int, keepsFields: Bool = true) {
        self.isToHead = isToHead
        self.contentMax = contentMax
        self.keepsFields = keepsFields
    }

    /// Whether nothing has come so far.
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

    /// Takes what has come of the body, which then does not count for its limit.
    mutating func takeContent() -> [UInt8] {
        defer { self.content.clear() }
        return Array(self.content.readableBytesView)
    }

    package func ended() -> Progress { self.body?.endsByClosing ?? false ? .complete : .failed }

    private mutating func parseHead() -> HeadOutcome {
        var fields: [(name: String, value: String)] = []
        let outcome = self.bytes.withUnsafeReadableBytes { raw -> HeadOutcome in
            guard self.progress.mayBeComplete(raw, limits: Self.limits) else { return .incomplete }
            let method: Method = self.isToHead ? .head : .get
            let outcome = self.parser.parseResponse(raw, limits: Self.limits, requestMethod: method)
            if case .complete = outcome { fields = self.fields(raw) }
            guard case .failed = outcome else { return outcome }
            // Parsed as loosely as other programs do.
            let (second, clean) = self.parser.parseLooseResponse(raw, limits: Self.limits, requestMethod: method)
            if case .complete = second { fields = clean.withUnsafeBytes { self.fields($0) } }
            return second
        }
        guard case .complete = outcome else { return outcome }
        self.progress.reset()
        let response = self.parser.response
        // Interim heads come before the answer.
        guard response.status >= 200 else { return outcome }
        self.status = response.status
        self.fields = fields
        self.keepsConnection = response.keepAlive
        self.body = BodyReader(response.framing)
        return outcome
    }

    /// The fields of the head that was parsed last, which is `raw`.
    private func fields(_ raw: UnsafeRawBufferPointer) -> [(name: String, value: String)] {
        guard self.keepsFields else { return [] }
        return (0..<self.parser.fieldCount).map { index in
            let field = self.parser.field(index)
            let name = String(decoding: field.name.slice(of: raw), as: UTF8.self).lowercased()
            return (name, String(decoding: field.value.slice(of: raw), as: UTF8.self))
        }
    }
}
