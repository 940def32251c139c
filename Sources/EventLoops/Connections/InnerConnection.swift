package import NIOCore

/// An in-memory connection that carries an internal subrequest.
///
/// The subrequest is balanced, queued and retried like a client's request.
package final class SubrequestConnection: Connection {
    /// The maximum response size in bytes, which is enough for a login page.
    private static let sizeMax = 1 << 20

    private let eventLoop: any EventLoop
    private var answer = ByteBuffer()
    private var isOver = false
    private var isTooLong = false
    /// Called with the whole response; nil when there is none.
    private let ended: (ByteBuffer?) -> Void

    /// Creates a connection.
    ///
    /// `ended` is called in a later event loop iteration.
    package init(eventLoop: any EventLoop, ended: @escaping (ByteBuffer?) -> Void) {
        self.eventLoop = eventLoop
        self.ended = ended
    }

    private func end(isWhole: Bool) {
        guard !self.isOver else { return }
        self.isOver = true
        let answer = isWhole && !self.isTooLong ? self.answer : nil
        // The delegate must not be called reentrantly.
        self.eventLoop.assumeIsolated().execute {
            let user = self.user
            self.user = nil
            user?.connectionEnded(nil)
            self.ended(answer)
        }
    }

    package override func enqueue(_ bytes: ByteBuffer) {
        guard self.answer.readableBytes + bytes.readableBytes <= Self.sizeMax else {
            self.isTooLong = true
            return
        }
        self.answer.writeImmutableBuffer(bytes)
    }

    package override func flush() {}
    package override var needsFlush: Bool { false }
    package override var queuedBytes: Int { 0 }
    package override var untakenBytes: Int { 0 }
    package override func read() {}
    package override var mayHaveMore: Bool { false }
    package override func endOutput() { self.end(isWhole: true) }
    package override func closeWhenSent() { self.end(isWhole: true) }
    package override func close(isOrderly: Bool) { self.end(isWhole: isOrderly) }
    package override func reset() { self.end(isWhole: false) }
}
