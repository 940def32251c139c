package import NIOCore

/// An in-memory connection that carries an internal subrequest.
///
/// The subrequest is balanced, queued and retried like a client's request.
package final class SubrequestConnection: Connection {
    /// The maximum size in bytes of a subrequest's response, enough for a login page from an auth service.
    private static let maxResponseSize = 1 << 20

    private let eventLoop: any EventLoop
    private var response = ByteBuffer()
    private var isClosed = false
    private var isResponseTooLarge = false
    /// Called with the subrequest's complete response, or with nil if it failed.
    private let completion: (ByteBuffer?) -> Void

    /// Creates a connection.
    ///
    /// `completion` is called in a later event loop iteration.
    package init(eventLoop: any EventLoop, completion: @escaping (ByteBuffer?) -> Void) {
        self.eventLoop = eventLoop
        self.completion = completion
    }

    private func end(isComplete: Bool) {
        guard !self.isClosed else { return }
        self.isClosed = true
        let response = isComplete && !self.isResponseTooLarge ? self.response : nil
        // The delegate must not be called reentrantly.
        self.eventLoop.assumeIsolated().execute {
            let delegate = self.delegate
            self.delegate = nil
            delegate?.connectionEnded(nil)
            self.completion(response)
        }
    }

    package override func enqueue(_ bytes: ByteBuffer) {
        guard self.response.readableBytes + bytes.readableBytes <= Self.maxResponseSize else {
            self.isResponseTooLarge = true
            return
        }
        self.response.writeImmutableBuffer(bytes)
    }

    package override func flush() {}
    package override var needsFlush: Bool { false }
    package override var queuedBytes: Int { 0 }
    package override var unacknowledgedBytes: Int { 0 }
    package override func read() {}
    package override var mayHaveMoreInput: Bool { false }
    package override func endOutput() { self.end(isComplete: true) }
    package override func closeWhenSent() { self.end(isComplete: true) }
    package override func close(isOrderly: Bool) { self.end(isComplete: isOrderly) }
    package override func reset() { self.end(isComplete: false) }
}
