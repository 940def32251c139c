import ApusConfiguration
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
        /// The index of a captured value.
        case captured(Int, fallback: [UInt8])
        case outcomeValue(Template.LogVariable, fallback: [UInt8])
    }

    /// A value that is captured before the line is written.
    private enum CapturedValue: Sendable {
        case value(Template.Variable)
        case logged(Template.LogVariable)
    }

    private let parts: [Part]
    /// The values captured for every client.
    private let clientValues: [CapturedValue]
    /// The values captured from a request or from the start of a TCP stream.
    private let requestValues: [CapturedValue]
    /// Whether values need JSON escaping.
    private let isJSON: Bool
    /// Whether secrets in URLs are redacted by ``URLRedactor``.
    private let redactsURLs: Bool
    /// Whether journald may read the lines, which treats a leading `<0>` as a priority.
    private let escapesPriorityPrefix: Bool

    init(_ template: Template, redactsURLs: Bool = true, isStdout: Bool = false) {
        self.redactsURLs = redactsURLs
        self.escapesPriorityPrefix = isStdout
        self.isJSON = if case .text(let text)? = template.parts.first { text.hasPrefix("{") } else { false }
        var clientValues: [CapturedValue] = []
        var requestValues: [CapturedValue] = []
        // Request values get temporary negative indices until the number of preceding client values is known.
        var parts: [Part] = []
        for part in template.parts {
            // An empty value becomes `-`, so that no column disappears.
            func bytes(_ fallback: String) -> [UInt8] { Array((fallback.isEmpty ? "-" : fallback).utf8) }
            switch part {
            case .text(let text):
                parts.append(.text(Array(text.utf8)))
            case .value(let value, let fallback):
                if case .clientAddress = value {
                    parts.append(.captured(clientValues.count, fallback: bytes(fallback)))
                    clientValues.append(.value(value))
                } else {
                    parts.append(.captured(-1 - requestValues.count, fallback: bytes(fallback)))
                    requestValues.append(.value(value))
                }
            case .logged(let value, let fallback):
                switch value.stage {
                case .connection:
                    parts.append(.captured(clientValues.count, fallback: bytes(fallback)))
                    clientValues.append(.logged(value))
                case .request:
                    parts.append(.captured(-1 - requestValues.count, fallback: bytes(fallback)))
                    requestValues.append(.logged(value))
                case .end: parts.append(.outcomeValue(value, fallback: bytes(fallback)))
                }
            }
        }
        self.parts = parts.map { part in
            guard case .captured(let place, let fallback) = part, place < 0 else { return part }
            return .captured(clientValues.count - 1 - place, fallback: fallback)
        }
        (self.clientValues, self.requestValues) = (clientValues, requestValues)
    }

    // MARK: Capturing values

    /// Captures the connection-level values.
    func begin(
        _ line: inout ByteBuffer,
        time: String,
        commonTime: String,
        client: String,
        listener: String,
        tls: (any ClientTLSInfo)?
    ) {
        for value in self.clientValues {
            switch value {
            case .logged(.time): Self.capture(time, in: &line)
            case .logged(.commonLogTime): Self.capture(commonTime, in: &line)
            case .logged(.listener): Self.capture(listener, in: &line)
            case .logged(.tlsVersion): Self.capture(tls?.version.map { "\($0)" } ?? "", in: &line)
            default: Self.capture(client, in: &line)
            }
        }
    }

    /// Captures the values from the request head.
    func captureRequest(_ line: inout ByteBuffer, _ request: RequestView, version: StaticString, requestID: String) {
        let (head, bytes) = (request.parser.request, request.bytes)
        let values = TemplateValues(request: request, requestID: requestID)
        for value in self.requestValues {
            switch value {
            case .logged(.method): Self.capture(head.methodName.slice(of: bytes), in: &line)
            case .logged(.target): Self.capture(in: &line) { self.write(url: head.target.slice(of: bytes), to: &$0) }
            case .logged(.protocol): Self.capture("\(version)", in: &line)
            case .logged(.userAgent): Self.capture(request.header("user-agent"), in: &line)
            case .logged(.referer), .value(.header("referer")):
                Self.capture(in: &line) { line in
                    if let referer = request.header("referer") { self.write(url: referer, to: &line) }
                }
            case .value(.query) where self.redactsURLs:
                Self.capture(in: &line) { line in
                    URLRedactor.forEachSlice(ofQuery: head.query.slice(of: bytes)) { line.writeBytes($0) }
                }
            case .logged(.request):
                Self.capture(in: &line) { line in
                    line.writeBytes(head.methodName.slice(of: bytes))
                    line.writeStaticString(" ")
                    self.write(url: head.target.slice(of: bytes), to: &line)
                    line.writeStaticString(" ")
                    line.writeStaticString(version)
                }
            case .logged: Self.capture("", in: &line)
            case .value(let value): values.with(value) { text, _ in Self.capture(text, in: &line) }
            }
        }
    }

    /// Captures header and map values again after authentication, since they may depend on the identity.
    func updateIdentityFields(_ line: inout ByteBuffer, _ request: RequestView) {
        let values = TemplateValues(request: request)
        var captured = line
        line.clear()
        for value in self.clientValues + self.requestValues {
            let previous = captured.readLengthPrefixedSlice(as: UInt32.self) ?? ByteBuffer()
            switch value {
            // The referer is already redacted and is not an identity header.
            case .value(.header("referer")): previous.withUnsafeReadableBytes { Self.capture($0, in: &line) }
            case .value(let value) where value.mayDependOnIdentity:
                values.with(value) { text, _ in Self.capture(text, in: &line) }
            case .value, .logged: previous.withUnsafeReadableBytes { Self.capture($0, in: &line) }
            }
        }
    }

    /// Captures the values of a TCP stream or UDP session.
    func captureRequest(_ line: inout ByteBuffer, version: StaticString, serverName: String?) {
        for value in self.requestValues {
            switch value {
            case .logged(.protocol): Self.capture("\(version)", in: &line)
            case .logged(.serverName): Self.capture(serverName ?? "", in: &line)
            default: Self.capture("", in: &line)
            }
        }
    }

    private func write(url: UnsafeRawBufferPointer, to line: inout ByteBuffer) {
        if self.redactsURLs {
            URLRedactor.forEachSlice(of: url) { line.writeBytes($0) }
        } else {
            line.writeBytes(url)
        }
    }

    /// Appends a closure's output with a length prefix.
    private static func capture(in line: inout ByteBuffer, _ write: (inout ByteBuffer) -> Void) {
        let start = line.writerIndex
        line.writeInteger(UInt32(0))
        let written = line.writerIndex
        write(&line)
        line.setInteger(UInt32(line.writerIndex - written), at: start)
    }

    private static func capture(_ text: String, in line: inout ByteBuffer) {
        var text = text
        text.withUTF8 { self.capture(UnsafeRawBufferPointer($0), in: &line) }
    }

    private static func capture(_ bytes: UnsafeRawBufferPointer?, in line: inout ByteBuffer) {
        line.writeInteger(UInt32(bytes?.count ?? 0))
        if let bytes { line.writeBytes(bytes) }
    }

    // MARK: Writing the line

    /// Writes the line from the captured values and the outcome, truncating it to the maximum length.
    func finish(
        _ captured: ByteBuffer,
        _ outcome: AccessLogOutcome,
        maxLineLength: Int = .max,
        into output: inout [UInt8]
    ) {
        var rest = captured
        var values: [ByteBuffer] = []
        // A request that was rejected unparsed has only the client values.
        while let length = rest.readInteger(as: UInt32.self), let value = rest.readSlice(length: Int(length)) {
            values.append(value)
        }
        let start = output.count
        for part in self.parts { _ = self.write(part, values, outcome, to: &output) }
        output.append(UInt8(ascii: "\n"))
        guard output.count - start > maxLineLength else { return }
        let line = Array(output[start...])
        output.removeSubrange(start...)
        output += LogLineTruncator(line, values: self.valueRanges(values, outcome), isJSON: self.isJSON).truncated(
            to: maxLineLength
        )
    }

    /// Writes one template part, and returns whether it was a variable value.
    private func write(
        _ part: Part,
        _ values: [ByteBuffer],
        _ outcome: AccessLogOutcome,
        to output: inout [UInt8]
    ) -> Bool {
        switch part {
        case .text(let text): output += text
        case .captured(let index, let fallback):
            if index < values.count, values[index].readableBytes > 0 {
                values[index].withUnsafeReadableBytes { self.write($0, to: &output) }
                return true
            }
            output += fallback
        case .outcomeValue(let value, let fallback):
            if var text = outcome.format(value) {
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
    private func valueRanges(_ values: [ByteBuffer], _ outcome: AccessLogOutcome) -> [Range<Int>] {
        var line: [UInt8] = []
        return self.parts.compactMap { part in
            let start = line.count
            guard self.write(part, values, outcome, to: &line) else { return nil }
            guard self.isRequestLine(part) else { return start..<line.count }
            // Keep the trailing protocol, since parsers split the request line at spaces.
            return start..<(line.lastIndex(of: UInt8(ascii: " ")) ?? line.count)
        }
    }

    private func isRequestLine(_ part: Part) -> Bool {
        guard case .captured(let index, _) = part, index >= self.clientValues.count,
            case .logged(.request) = self.requestValues[index - self.clientValues.count]
        else { return false }
        return true
    }

    /// Writes a value, escaped so that it cannot end the line or its column.
    private func write(_ bytes: UnsafeRawBufferPointer, escapesSpaces: Bool = false, to output: inout [UInt8]) {
        if escapesSpaces, let space = bytes.firstIndex(of: UInt8(ascii: " ")) {
            self.write(UnsafeRawBufferPointer(rebasing: bytes[..<space]), to: &output)
            output += LogEscaping.hex(bytes[space])
            self.write(UnsafeRawBufferPointer(rebasing: bytes[(space + 1)...]), escapesSpaces: true, to: &output)
            return
        }
        var rest = bytes
        if self.escapesPriorityPrefix, rest.first == UInt8(ascii: "<"),
            output.isEmpty || output.last == UInt8(ascii: "\n")
        {
            output += LogEscaping.hex(UInt8(ascii: "<"))
            rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst())
        }
        while true {
            let plain = rest.unescapedPrefixLength
            output.append(contentsOf: rest[..<plain])
            guard plain < rest.count else { return }
            output += self.isJSON ? LogEscaping.json(rest[plain]) : LogEscaping.hex(rest[plain])
            rest = UnsafeRawBufferPointer(rebasing: rest[(plain + 1)...])
        }
    }
}

extension Template.Variable {
    /// Whether the value may derive from an identity header.
    fileprivate var mayDependOnIdentity: Bool {
        switch self {
        // The referer has already been redacted.
        case .header("referer"): false
        case .header, .map: true
        default: false
        }
    }
}

extension Template.LogVariable {
    fileprivate enum CaptureStage { case connection, request, end }

    /// The stage of the exchange at which the variable's value becomes available.
    fileprivate var stage: CaptureStage {
        switch self {
        case .time, .commonLogTime, .listener, .client, .tlsVersion: .connection
        case .method, .target, .protocol, .userAgent, .referer, .request, .serverName: .request
        default: .end
        }
    }
}
