import Glibc

/// Parses the HTTP/1.1 messages that a node writes, and records every protocol violation.
struct MessageReader {
    /// A parsed message head.
    struct Head {
        /// The response status; nil for a request.
        var status: Int?
        /// The method of a request.
        var method = ""
        var fields: [(name: String, value: String)] = []

        /// Returns the first header with this lowercase name.
        subscript(name: String) -> String? { self.fields.first { $0.name == name }?.value }
    }

    private enum State {
        case head
        case body(left: Int)
        case chunkSize
        case chunk(left: Int)
        case trailers
        /// A close-delimited body.
        case rest
        /// An upgraded connection.
        case tunnel
    }

    /// The heads of requests or final responses.
    private(set) var heads: [Head] = []
    /// The number of complete messages.
    private(set) var completeCount = 0
    private(set) var violations: [String] = []
    /// The request methods when parsing responses; nil when parsing requests.
    var methods: [String]?
    private var state = State.head
    private var unread: [UInt8] = []

    /// Whether the last message is incomplete.
    var isMidMessage: Bool {
        switch self.state {
        case .head: !self.unread.isEmpty
        case .rest, .tunnel: false
        default: true
        }
    }

    /// Whether the connection carries another protocol now.
    var isTunnel: Bool { if case .tunnel = self.state { true } else { false } }

    /// Whether the last response ends when the connection closes.
    var isCloseDelimited: Bool { if case .rest = self.state { true } else { false } }

    /// Parses more bytes.
    mutating func read(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        self.unread += bytes
        while self.violations.isEmpty, self.step() {}
    }

    /// Handles the connection's close, which completes a close-delimited message.
    mutating func end() {
        if self.isCloseDelimited {
            self.state = .head
            self.completeCount += 1
        }
    }

    private mutating func step() -> Bool {
        switch self.state {
        case .head: return self.readHead()
        case .body(let left):
            let count = min(left, self.unread.count)
            self.unread.removeFirst(count)
            if count == left { self.endMessage() } else { self.state = .body(left: left - count) }
            return count == left
        case .chunkSize:
            guard let line = self.line() else { return false }
            guard let size = Int(line.prefix { $0 != ";" }, radix: 16) else { return self.fail("chunk size \(line)") }
            self.state = size == 0 ? .trailers : .chunk(left: size + 2)
        case .chunk(let left):
            let count = min(left, self.unread.count)
            self.unread.removeFirst(count)
            self.state = count == left ? .chunkSize : .chunk(left: left - count)
            return count == left
        case .trailers:
            guard let line = self.line() else { return false }
            if line.isEmpty { self.endMessage() } else if !line.contains(":") { return self.fail("trailer \(line)") }
        case .rest, .tunnel:
            self.unread = []
            return false
        }
        return true
    }

    /// The next line without its end; nil when it is not complete.
    private mutating func line() -> String? {
        guard let end = self.unread.firstIndex(of: 10) else { return nil }
        defer { self.unread.removeFirst(end + 1) }
        guard end > 0, self.unread[end - 1] == 13 else {
            _ = self.fail("a line that ends without CR")
            return nil
        }
        return String(decoding: self.unread[..<(end - 1)], as: UTF8.self)
    }

    /// The offset of the empty line that ends the head, if it has arrived.
    private var headEnd: Int? {
        self.unread.withUnsafeBytes { bytes in
            var offset = 0
            while let start = bytes.baseAddress, let found = memchr(start + offset, 10, bytes.count - offset) {
                offset = UnsafeRawPointer(found) - start + 1
                if offset >= 4, memcmp(start + offset - 4, "\r\n\r\n", 4) == 0 { return offset - 4 }
            }
            return nil
        }
    }

    private mutating func readHead() -> Bool {
        guard let end = self.headEnd else { return false }
        let lines = String(decoding: self.unread[..<end], as: UTF8.self).split(
            separator: "\r\n",
            omittingEmptySubsequences: false
        )
        self.unread.removeFirst(end + 4)
        var head = Head()
        for line in lines.dropFirst() {
            guard let colon = line.firstIndex(of: ":"), colon > line.startIndex,
                !line.unicodeScalars.contains(where: { $0.value < 32 && $0 != "\t" || $0.value == 127 })
            else { return self.fail("field \(line)") }
            let value = line[line.index(after: colon)...].trimmingPrefix { $0 == " " }
            head.fields.append((line[..<colon].lowercased(), String(value)))
        }
        let first = lines[0].split(separator: " ", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
        return self.methods == nil ? self.beginRequest(first, head) : self.beginResponse(first, head)
    }

    private mutating func beginRequest(_ line: [String], _ head: Head) -> Bool {
        var head = head
        guard line.count == 3, line[2] == "HTTP/1.1", !line[1].isEmpty else { return self.fail("first line \(line)") }
        head.method = line[0]
        self.heads.append(head)
        return self.beginBody(head, orElse: .body(left: 0))
    }

    private mutating func beginResponse(_ line: [String], _ head: Head) -> Bool {
        var head = head
        guard line.count == 3, line[0] == "HTTP/1.1", let status = Int(line[1]), (100...999).contains(status) else {
            return self.fail("first line \(line)")
        }
        if (100...199).contains(status), status != 101 { return true }
        guard let method = self.methods?[safe: self.heads.count] else {
            return self.fail("an answer \(status) to no request")
        }
        head.status = status
        self.heads.append(head)
        if status == 101 {
            self.state = .tunnel
            return true
        }
        guard method != "HEAD", status != 204, status != 304 else {
            self.endMessage()
            return true
        }
        return self.beginBody(head, orElse: .rest)
    }

    private mutating func beginBody(_ head: Head, orElse rest: State) -> Bool {
        if let coding = head["transfer-encoding"] {
            guard coding == "chunked", head["content-length"] == nil else { return self.fail("framing \(head.fields)") }
            self.state = .chunkSize
        } else if let length = head["content-length"] {
            guard let length = Int(length), length >= 0 else { return self.fail("length \(length)") }
            self.state = .body(left: length)
        } else {
            self.state = rest
        }
        return true
    }

    private mutating func endMessage() {
        self.state = .head
        self.completeCount += 1
    }

    private mutating func fail(_ failure: String) -> Bool {
        self.violations.append(failure)
        return false
    }
}

extension Array {
    /// The element at an index; nil when there is none.
    subscript(safe index: Int) -> Element? { self.indices.contains(index) ? self[index] : nil }
}
