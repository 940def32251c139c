import HTTPWire

/// What a script learns about a request besides its HTTP/1.1 head.
package struct FastCGIRequest: Sendable {
    /// The records that precede a request's body.
    package struct EncodedHead {
        package let records: [UInt8]
        /// The size of the body; nil if it is chunked, in which case the request must not be sent.
        package let bodyLength: Int?
        package let isHeadRequest: Bool
        package let expectsContinue: Bool
    }

    /// No variable can exceed a record unless ``size(with:)`` exceeds this.
    private static let safeSize: Int = 60_000

    package let application: FastCGIApplication
    package let script: Script
    /// The application's root, or the directory that it leads to.
    package var root: [UInt8]
    /// The script's path as clients see it.
    package var scriptName: [UInt8]
    /// The target before the route's `rewrite`.
    package var target: [UInt8]
    package var clientAddress: String = ""
    /// The client's port, or 0 if it is unknown.
    package var clientPort: UInt16 = 0
    package var serverAddress: String = ""
    package var isSecure: Bool = false
    /// The user whom Apus has authenticated; empty for none.
    package var user: String = ""

    package init(_ script: Script, of application: FastCGIApplication, target: [UInt8]) {
        (self.application, self.script, self.target) = (application, script, target)
        self.root = application.rootBytes
        self.scriptName = application.prefix.isEmpty ? script.name : application.prefix.utf8 + script.name
    }

    /// The script's path at the backend.
    package var scriptFileName: String { String(decoding: self.root + self.script.name, as: UTF8.self) }

    /// Whether each variable fits into one record.
    package func canEncode(_ head: UnsafeRawBufferPointer) -> Bool {
        self.size(with: head) <= Self.safeSize || self.encode(head) != nil
    }

    /// Translates a valid HTTP/1.1 request head; nil if a variable does not fit into one record.
    package func encode(_ head: UnsafeRawBufferPointer) -> EncodedHead? {
        let fields: RequestFields = RequestFields(head)
        // No input appears in more than three variables. The constants cover lengths, names and record headers.
        let capacity: Int =
            3 * self.size(with: head) + 16 * fields.headers.count + 1_024
            + self.application.encodedParams.reduce(0) { $0 + $1.name.count + $1.value.count + 16 }
        var isComplete: Bool = false
        let records: [UInt8] = [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
            var writer = RecordWriter(
                into: UnsafeMutableRawBufferPointer(buffer),
                params: self.application.encodedParams
            )
            self.writeVariables(fields, to: &writer)
            fields.writeHeaders(to: &writer)
            writer.finish(hasBody: fields.bodyLength != 0)
            (count, isComplete) = (writer.count, !writer.hasOversizedVariable)
        }
        guard isComplete else { return nil }
        return EncodedHead(
            records: records,
            bodyLength: fields.bodyLength,
            isHeadRequest: fields.line.method.elementsEqual("HEAD".utf8),
            expectsContinue: fields.expectsContinue
        )
    }

    private func size(with head: UnsafeRawBufferPointer) -> Int {
        let texts: Int = self.user.utf8.count + self.clientAddress.utf8.count + self.serverAddress.utf8.count
        let paths: Int = self.root.count + self.scriptName.count + self.script.pathInfo.count
        return head.count + self.target.count + texts + paths
    }

    /// Writes the variables of nginx's `fastcgi.conf`, and `PATH_INFO`.
    private func writeVariables(_ fields: RequestFields, to writer: inout RecordWriter) {
        writer.add("SCRIPT_FILENAME", self.root, self.script.name)
        writer.add("SCRIPT_NAME", self.scriptName)
        if !self.script.pathInfo.isEmpty { writer.add("PATH_INFO", self.script.pathInfo) }
        writer.add("DOCUMENT_ROOT", self.root)
        writer.add("DOCUMENT_URI", self.scriptName, self.script.pathInfo)
        writer.add("REQUEST_URI", self.target)
        writer.add("REQUEST_METHOD", fields.line.method)
        writer.add("QUERY_STRING", fields.line.query)
        writer.add("CONTENT_TYPE", fields.contentType)
        writer.add("CONTENT_LENGTH", fields.contentLength)
        writer.add("REQUEST_SCHEME", self.isSecure ? "https" : "http")
        if self.isSecure { writer.add("HTTPS", "on") }
        writer.add("REMOTE_ADDR", self.clientAddress)
        writer.add("REMOTE_PORT", self.clientPort == 0 ? "" : String(self.clientPort))
        if !self.user.isEmpty { writer.add("REMOTE_USER", self.user) }
        writer.add("SERVER_ADDR", self.serverAddress)
        let (name, port): ([UInt8], UnsafeRawBufferPointer) = fields.server
        writer.add("SERVER_NAME", name)
        if port.isEmpty {
            writer.add("SERVER_PORT", self.isSecure ? "443" : "80")
        } else {
            writer.add("SERVER_PORT", port)
        }
        writer.add("SERVER_PROTOCOL", "HTTP/1.1")
        writer.add("SERVER_SOFTWARE", "apus")
        writer.add("GATEWAY_INTERFACE", "CGI/1.1")
        writer.add("REDIRECT_STATUS", "200")
    }
}

/// The parts of a valid request line, borrowed from its head.
package struct RequestLine {
    let method: UnsafeRawBufferPointer
    package let path: UnsafeRawBufferPointer
    package let query: UnsafeRawBufferPointer

    package init(_ head: UnsafeRawBufferPointer) {
        let method: Slice<UnsafeRawBufferPointer> = head.prefix { $0 != .space }
        let target: Slice<UnsafeRawBufferPointer> = head.dropFirst(method.count + 1).prefix { $0 != .space }
        let path: Slice<UnsafeRawBufferPointer> = target.prefix { $0 != .questionMark }
        self.method = UnsafeRawBufferPointer(rebasing: method)
        self.path = UnsafeRawBufferPointer(rebasing: path)
        self.query = UnsafeRawBufferPointer(rebasing: target.dropFirst(path.count + 1))
    }
}
