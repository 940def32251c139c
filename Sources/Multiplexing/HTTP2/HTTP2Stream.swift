import CNGHTTP2
import HTTPWire

/// A stream of an HTTP/2 connection.
package final class HTTP2Stream: MessageStream {
    /// Its number; 0 for one whose request was not written yet.
    package internal(set) var id: Int32
    private unowned(unsafe) let session: HTTP2Session

    init(_ id: Int32, session: HTTP2Session) {
        self.id = id
        self.session = session
        super.init(of: session)
    }

    override func writeRequest(_ bytes: UnsafeRawBufferPointer) -> Written {
        let table = self.session.workspace.table
        guard let head = WrittenHead(request: bytes, to: table, scheme: self.session.scheme) else { return .broken }
        let isTunnel = head.change != nil
        self.isToHead = head.isHead
        self.change = head.change
        self.message.headWasUsed(head.framing, isTunnel: isTunnel)
        let hasBody = isTunnel || (head.framing != .none && head.framing != .length(0))
        self.output = hasBody ? .begun : .complete
        self.isSent = !hasBody
        if isTunnel, self.session.takesTunnels != true {
            // The request is sent when it is known that the backend takes such streams (RFC 8441 section 3).
            self.session.hold(self, head: UnsafeRawBufferPointer(rebasing: bytes[..<head.length]))
        } else {
            self.session.submitRequest(table, from: head.firstField, on: self, hasBody: hasBody)
        }
        return .used(head.length)
    }

    override func submitInterim(_ table: FieldTable) { self.session.submit(table, on: self, endsStream: false) }

    override func submitResponse(_ table: FieldTable, hasBody: Bool) {
        if hasBody { return self.session.submitWithBody(table, on: self) }
        // The stream of a malformed request ends with a reset (RFC 9113 section 8.1.1).
        self.session.submit(table, on: self, endsStream: self.input != .refused)
    }

    override func messageWasWritten() {
        // A request's own section is sent after all others: until that has left, the end waits to be asked for.
        guard self.user?.waitingBytes == 0, self.session.isServer || self.isBodyAwaited else { return }
        // The end needs no window: where the other side grants none, it is sent in a section of its own.
        if self.trailers != nil || !self.hasWindow { self.submitEnd() }
    }

    /// Ends the own message with a section, behind all of the body.
    private func submitEnd() {
        let trailers = self.trailers.take()
        // The stream of a malformed request ends with a reset instead.
        if trailers != nil || self.input != .refused {
            (trailers ?? []).withUnsafeBytes { text in
                let table = self.table(of: text)
                self.noteCallStatus(table)
                self.session.submit(table, on: self, endsStream: self.input != .refused)
            }
        }
        self.session.wasSent(self)
    }

    /// Called by the library for so many bytes of the body at most; returns how many it gets, or why it gets none.
    func bodyWanted(_ most: Int, _ flags: inout UInt32) -> Int {
        let waiting = self.user?.waitingBytes ?? 0
        guard waiting > 0 || self.output == .complete else {
            self.isBodyAwaited = true
            return Int(NGHTTP2_ERR_DEFERRED.rawValue)
        }
        guard let count = self.session.roomForBody(min(most, waiting)) else { return Int(NGHTTP2_ERR_PAUSE.rawValue) }
        flags |= NGHTTP2_DATA_FLAG_NO_COPY.rawValue
        guard count == waiting, self.output == .complete else { return count }
        flags |= NGHTTP2_DATA_FLAG_EOF.rawValue
        if self.trailers != nil || self.input == .refused || self.isBroken {
            flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM.rawValue
        }
        if self.trailers != nil { self.submitEnd() } else { self.session.wasSent(self) }
        return count
    }

    override func resumeBody() { nghttp2_session_resume_data(self.session.handle, self.id) }

    override func consume(_ count: Int) { nghttp2_session_consume_stream(self.session.handle, self.id, count) }

    override func widenWindow() {
        nghttp2_session_set_local_window_size(self.session.handle, 0, self.id, Int32(BodyWindow.fullSize))
    }

    override func resetNow(_ code: HTTP2Code) { self.session.submitReset(self, code) }

    override var hasWindow: Bool {
        // A stream whose request was not sent yet waits for more than a window.
        guard self.id > 0 else { return true }
        return nghttp2_session_get_remote_window_size(self.session.handle) > 0
            && nghttp2_session_get_stream_remote_window_size(self.session.handle, self.id) != 0
    }
}
