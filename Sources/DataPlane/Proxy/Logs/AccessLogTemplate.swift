import ApusConfiguration
import Base
import HTTPWire
import NIOCore
import Routing

/// A compiled access log template.
///
/// The request head is released before the line is written, so its values are captured in a per-exchange buffer,
/// length-prefixed and in a fixed order. All other values are read at the end.
struct AccessLogTemplate: Sendable {
    private enum Part: Sendable {
        case text([UInt8])
        /// A value captured before the line is written, given by its index, with the text to log if it is empty.
        case captured(Int, fallback: [UInt8])
        case outcomeValue(Template.LogVariable, fallback: [UInt8])
        /// A response header, given by its index in ``responseHeaders``.
        case responseHeader(Int, fallback: [UInt8])
    }

    /// A value that is captured before the line is written.
    private enum CapturedValue: Sendable {
        case value(Template.Variable)
        case logged(Template.LogVariable)
    }

    private let parts: [Part]
    let responseHeaders: [Template.ResponseHeader]
    /// The connection-level values that are captured when a log line begins.
    private let connectionValues: [CapturedValue]
    /// The values captured from a request or from the start of a TCP stream.
    private let requestValues: [CapturedValue]
    /// Whether values need JSON escaping.
    private let isJSON: Bool
    /// Nil if URLs are logged unchanged.
    private let redactor: URLRedactor?
    /// Whether to escape a leading `<0>` or similar prefix, which journald would read as a log priority.
    private let escapesJournaldPriority: Bool

    init(_ template: Template, redactor: URLRedactor? = URLRedactor(), isStdout: Bool = false) {
        self.redactor = redactor
        self.escapesJournaldPriority = isStdout
        self.isJSON = if case .text(let text)? = template.parts.first { text.hasPrefix("{") } else { false }
        var connectionValues: [CapturedValue] = []
        var requestValues: [CapturedValue] = []
        // Request values are stored after connection values, whose count is not known yet, so give them temporary
        // negative indices.
        var parts: [Part] = []
        var responseHeaders: [Template.ResponseHeader] = []
        for part in template.parts {
            // An empty value becomes `-`, so that no column disappears.
            func bytes(_ fallback: String) -> [UInt8] { Array((fallback.isEmpty ? "-" : fallback).utf8) }
            switch part {
            case .text(let text):
                parts.append(.text(Array(text.utf8)))
            case .responseHeader(let header, let fallback):
                parts.append(.responseHeader(responseHeaders.count, fallback: bytes(fallback)))
                responseHeaders.append(header)
            case .value(let value, let fallback):
                if [.clientAddress, .tlsVersion, .nodeName, .unixTime].contains(value) {
                    parts.append(.captured(connectionValues.count, fallback: bytes(fallback)))
                    connectionValues.append(.value(value))
                } else {
                    parts.append(.captured(-1 - requestValues.count, fallback: bytes(fallback)))
                    requestValues.append(.value(value))
                }
            case .logged(let value, let fallback):
                switch value.captureStage {
                case .connection:
                    parts.append(.captured(connectionValues.count, fallback: bytes(fallback)))
                    connectionValues.append(.logged(value))
                case .request:
                    parts.append(.captured(-1 - requestValues.count, fallback: bytes(fallback)))
                    requestValues.append(.logged(value))
                case .end: parts.append(.outcomeValue(value, fallback: bytes(fallback)))
                }
            }
        }
        self.parts = parts.map { part in
            guard case .captured(let slot, let fallback) = part, slot < 0 else { return part }
            return .captured(connectionValues.count - 1 - slot, fallback: fallback)
        }
        (self.connectionValues, self.requestValues) = (connectionValues, requestValues)
        self.responseHeaders = responseHeaders
    }

    // MARK: Capturing values

    /// Starts an access log line by saving the values that describe the client connection.
    func captureConnectionFields(
        into line: inout ByteBuffer,
        time: String,
        commonLogTime: String,
        client: String,
        listener: String,
        nodeName: String = "",
        tls: (any ClientTLSInfo)?
    ) {
        for value in self.connectionValues {
            switch value {
            case .logged(.time): Self.appendLengthPrefixed(time, to: &line)
            case .logged(.commonLogTime): Self.appendLengthPrefixed(commonLogTime, to: &line)
            case .logged(.listener): Self.appendLengthPrefixed(listener, to: &line)
            case .value(.nodeName): Self.appendLengthPrefixed(nodeName, to: &line)
            case .value(.unixTime):
                let time: String = TemplateVariableResolver.unixTime(milliseconds: WallClock.unixMilliseconds)
                Self.appendLengthPrefixed(time, to: &line)
            case .logged(.tlsVersion), .value(.tlsVersion):
                Self.appendLengthPrefixed(tls?.version.map { "\($0)" } ?? "", to: &line)
            default: Self.appendLengthPrefixed(client, to: &line)
            }
        }
    }

    /// Stores the request values that the log template needs, while the request head is still available.
    func captureRequestFields(
        into line: inout ByteBuffer,
        from request: RequestView,
        version: StaticString,
        requestID: String
    ) {
        let (head, bytes) = (request.parser.request, request.headBytes)
        let values = TemplateVariableResolver(request: request, requestID: requestID)
        for value in self.requestValues {
            switch value {
            case .logged(.method): Self.appendLengthPrefixed(head.methodName.slice(of: bytes), to: &line)
            case .logged(.target):
                Self.appendLengthPrefixed(to: &line) { self.write(url: head.target.slice(of: bytes), to: &$0) }
            case .logged(.protocol): Self.appendLengthPrefixed("\(version)", to: &line)
            case .logged(.userAgent): Self.appendLengthPrefixed(request.header("user-agent"), to: &line)
            case .logged(.referer), .value(.header("referer")):
                Self.appendLengthPrefixed(to: &line) { line in
                    if let referer = request.header("referer") { self.write(url: referer, to: &line) }
                }
            case .value(.path):
                values.withValue(of: .path) { path, _ in
                    Self.appendLengthPrefixed(to: &line) { if let path { self.write(url: path, to: &$0) } }
                }
            case .value(.query) where self.redactor != nil:
                Self.appendLengthPrefixed(to: &line) { line in
                    self.redactor?.forEachRedactedSlice(ofQuery: head.query.slice(of: bytes)) { line.writeBytes($0) }
                }
            case .logged(.request):
                Self.appendLengthPrefixed(to: &line) { line in
                    line.writeBytes(head.methodName.slice(of: bytes))
                    line.writeStaticString(" ")
                    self.write(url: head.target.slice(of: bytes), to: &line)
                    line.writeStaticString(" ")
                    line.writeStaticString(version)
                }
            case .logged: Self.appendLengthPrefixed("", to: &line)
            case .value(let value):
                values.withValue(of: value) { text, _ in Self.appendLengthPrefixed(text, to: &line) }
            }
        }
    }

    /// Captures header and map values again after authentication, since they may depend on the identity.
    func updateIdentityFields(_ line: inout ByteBuffer, _ request: RequestView) {
        let values = TemplateVariableResolver(request: request)
        var captured = line
        line.clear()
        for value in self.connectionValues + self.requestValues {
            let previous = captured.readLengthPrefixedSlice(as: UInt32.self) ?? ByteBuffer()
            switch value {
            // Keep the `Referer` captured earlier: it is already redacted, and authentication does not change it.
            case .value(.header("referer")):
                previous.withUnsafeReadableBytes { Self.appendLengthPrefixed($0, to: &line) }
            case .value(let value) where value.mayDependOnIdentity:
                values.withValue(of: value) { text, _ in Self.appendLengthPrefixed(text, to: &line) }
            case .value, .logged: previous.withUnsafeReadableBytes { Self.appendLengthPrefixed($0, to: &line) }
            }
        }
    }

    /// Captures the values of a TCP stream or UDP session.
    func captureL4Fields(into line: inout ByteBuffer, protocolName: StaticString, serverName: String?) {
        for value in self.requestValues {
            switch value {
            case .logged(.protocol), .value(.httpVersion): Self.appendLengthPrefixed("\(protocolName)", to: &line)
            case .logged(.serverName), .value(.serverName): Self.appendLengthPrefixed(serverName ?? "", to: &line)
            default: Self.appendLengthPrefixed("", to: &line)
            }
        }
    }

    private func write(url: UnsafeRawBufferPointer, to line: inout ByteBuffer) {
        if let redactor = self.redactor {
            redactor.forEachRedactedSlice(of: url) { line.writeBytes($0) }
        } else {
            line.writeBytes(url)
        }
    }

    /// Appends a closure's output with a length prefix.
    private static func appendLengthPrefixed(to line: inout ByteBuffer, _ write: (inout ByteBuffer) -> Void) {
        let start = line.writerIndex
        line.writeInteger(UInt32(0))
        let written = line.writerIndex
        write(&line)
        line.setInteger(UInt32(line.writerIndex - written), at: start)
    }

    private static func appendLengthPrefixed(_ text: String, to line: inout ByteBuffer) {
        var text = text
        text.withUTF8 { self.appendLengthPrefixed(UnsafeRawBufferPointer($0), to: &line) }
    }

    private static func appendLengthPrefixed(_ bytes: UnsafeRawBufferPointer?, to line: inout ByteBuffer) {
        line.writeInteger(UInt32(bytes?.count ?? 0))
        if let bytes { line.writeBytes(bytes) }
    }

    // MARK: Writing the line

    /// Writes the line from the captured values and the outcome, truncating it to the maximum length.
    func writeLine(
        capturedValues: ByteBuffer,
        _ resultFields: AccessLogResultFields,
        maxLineLength: Int = .max,
        into output: inout [UInt8]
    ) {
        var rest = capturedValues
        var values: [ByteBuffer] = []
        // A request that was rejected before parsing has only the connection-level log values.
        while let length = rest.readInteger(as: UInt32.self), let value = rest.readSlice(length: Int(length)) {
            values.append(value)
        }
        let start = output.count
        for part in self.parts { _ = self.writeTemplatePart(part, capturedValues: values, resultFields, to: &output) }
        output.append(UInt8(ascii: "\n"))
        guard output.count - start > maxLineLength else { return }
        let line = Array(output[start...])
        output.removeSubrange(start...)
        output += LogLineTruncator(
            line,
            valueRanges: self.truncatableRanges(capturedValues: values, resultFields),
            isJSON: self.isJSON
        ).truncated(
            to: maxLineLength
        )
    }

    /// Writes one template part, and returns whether it was a variable value.
    private func writeTemplatePart(
        _ part: Part,
        capturedValues: [ByteBuffer],
        _ resultFields: AccessLogResultFields,
        to output: inout [UInt8]
    ) -> Bool {
        switch part {
        case .text(let text): output += text
        case .captured(let index, let fallback):
            if index < capturedValues.count, capturedValues[index].readableBytes > 0 {
                capturedValues[index].withUnsafeReadableBytes { self.write($0, to: &output) }
                return true
            }
            output += fallback
        case .responseHeader(let index, let fallback):
            if let value = resultFields.responseHeaders?.values[index], !value.isEmpty {
                value.withUnsafeBytes { self.write($0, to: &output) }
                return true
            }
            output += fallback
        case .outcomeValue(let value, let fallback):
            if var text = resultFields.formattedValue(of: value) {
                // Common Log Format parsers treat a space as the end of the user name.
                let escapesSpaces = value == .user && !self.isJSON
                text.withUTF8 { self.write(UnsafeRawBufferPointer($0), escapesSpaces: escapesSpaces, to: &output) }
                return true
            }
            output += fallback
        }
        return false
    }

    /// Returns the ranges of the values that may be truncated.
    private func truncatableRanges(capturedValues: [ByteBuffer], _ resultFields: AccessLogResultFields) -> [Range<Int>]
    {
        var line: [UInt8] = []
        return self.parts.compactMap { part in
            let start = line.count
            guard self.writeTemplatePart(part, capturedValues: capturedValues, resultFields, to: &line) else {
                return nil
            }
            guard self.isRequestLine(part) else { return start..<line.count }
            // Never truncate the HTTP version at the end of the request line, since log parsers expect three space-separated parts.
            return start..<(line.lastIndex(of: UInt8(ascii: " ")) ?? line.count)
        }
    }

    private func isRequestLine(_ part: Part) -> Bool {
        guard case .captured(let index, _) = part, index >= self.connectionValues.count,
            case .logged(.request) = self.requestValues[index - self.connectionValues.count]
        else { return false }
        return true
    }

    /// Writes a log value, escaped so that it cannot inject a line break or a field delimiter.
    private func write(_ bytes: UnsafeRawBufferPointer, escapesSpaces: Bool = false, to output: inout [UInt8]) {
        if escapesSpaces, let space = bytes.firstIndex(of: UInt8(ascii: " ")) {
            self.write(UnsafeRawBufferPointer(rebasing: bytes[..<space]), to: &output)
            output += LogEscaping.hexEscapeSequence(for: bytes[space])
            self.write(UnsafeRawBufferPointer(rebasing: bytes[(space + 1)...]), escapesSpaces: true, to: &output)
            return
        }
        var rest = bytes
        if self.escapesJournaldPriority, rest.first == UInt8(ascii: "<"),
            output.isEmpty || output.last == UInt8(ascii: "\n")
        {
            output += LogEscaping.hexEscapeSequence(for: UInt8(ascii: "<"))
            rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst())
        }
        while true {
            let plain = rest.unescapedPrefixLength
            output.append(contentsOf: rest[..<plain])
            guard plain < rest.count else { return }
            output +=
                self.isJSON
                ? LogEscaping.jsonEscapeSequence(for: rest[plain]) : LogEscaping.hexEscapeSequence(for: rest[plain])
            rest = UnsafeRawBufferPointer(rebasing: rest[(plain + 1)...])
        }
    }
}

extension Template.Variable {
    /// Whether the value may be derived from a header that carries the authenticated user's identity.
    fileprivate var mayDependOnIdentity: Bool {
        switch self {
        // `Referer` was redacted when it was first captured, so it must not be captured again.
        case .header("referer"): false
        case .header, .map: true
        default: false
        }
    }
}

extension Template.LogVariable {
    fileprivate enum CaptureStage { case connection, request, end }

    /// The stage of the exchange at which the variable's value becomes available.
    fileprivate var captureStage: CaptureStage {
        switch self {
        case .time, .commonLogTime, .listener, .client, .tlsVersion: .connection
        case .method, .target, .protocol, .userAgent, .referer, .request, .serverName: .request
        default: .end
        }
    }
}
