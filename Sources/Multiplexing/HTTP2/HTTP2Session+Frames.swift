import CNGHTTP2
import HTTPWire

/// Handles libnghttp2's callbacks for inbound frames.
extension HTTP2Session {
    /// The callback result that lets the library continue.
    private static let goOn: Int32 = 0

    func frameBegins(_ head: nghttp2_frame_hd) -> Int32 {
        self.lastType = head.type
        if self.isServer, head.type == UInt8(NGHTTP2_HEADERS.rawValue),
            let code = self.faultOfSection(on: head.stream_id)
        {
            self.end(code)
            return NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
        }
        guard self.isServer, self.allowance.frameCame(head, now: self.now) else { return Self.goOn }
        self.end(after: .frames(head.type))
        return NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
    }

    /// The error for an illegal client HEADERS frame that the library would ignore, if any.
    ///
    /// Frames on streams that closed before the most recent one are ignored, as RFC 9113 section 5.1 allows.
    private func faultOfSection(on id: Int32) -> HTTP2ErrorCode? {
        if self.isLeftOut(id) { return .protocolError }
        return id == self.lastEnded && self.stream(id) == nil ? .streamClosed : nil
    }

    func sectionBegins(_ frame: nghttp2_headers) -> Int32 {
        let id = frame.hd.stream_id
        self.giveSectionBack()
        if frame.cat == NGHTTP2_HCAT_REQUEST {
            self.beginRequest(id)
        } else if let stream = self.stream(id) {
            if self.isServer || !stream.awaitsHead {
                let section = self.workspace.takeTrailers()
                section.begin(self.headLimits)
                self.section = (section, stream)
            } else {
                let section = self.workspace.takeResponse()
                section.begin(limit: self.headLimits.headerSize, change: stream.change)
                self.section = (section, stream)
            }
        }
        return Self.goOn
    }

    private func beginRequest(_ id: Int32) {
        guard let user = self.user else { return }
        self.noteBeginning(id)
        guard self.admitsRequest() else {
            // RFC 9113 section 8.7.
            nghttp2_submit_rst_stream(self.handle, 0, id, HTTP2ErrorCode.refusedStream.rawValue)
            return
        }
        self.lastStream = id
        self.allowance.earned()
        let stream = HTTP2Stream(id, session: self)
        self.keep(stream)
        stream.user = user.user(for: stream)
        nghttp2_session_set_stream_user_data(self.handle, id, Unmanaged.passUnretained(stream).toOpaque())
        let section = self.workspace.takeRequest()
        section.begin(limit: self.headLimits.headerSize)
        self.section = (section, stream)
    }

    /// Passes a received header to the current section.
    func fieldArrived(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        self.fieldReader?._withUnsafeGuaranteedRef { $0.fieldArrived(name, value) }
    }

    private func giveSectionBack() {
        if let (text, _) = self.section.take() { self.workspace.giveBack(text) }
    }

    func stream(_ id: Int32) -> HTTP2Stream? {
        nghttp2_session_get_stream_user_data(self.handle, id).map {
            Unmanaged<HTTP2Stream>.fromOpaque($0).takeUnretainedValue()
        }
    }

    func frameArrived(_ frame: UnsafePointer<nghttp2_frame>) -> Int32 {
        let head = frame.pointee.hd
        let endsStream = head.flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0
        switch UInt32(head.type) {
        case NGHTTP2_HEADERS.rawValue:
            if endsStream { self.lastEnded = head.stream_id }
            self.sectionEnded(endsStream: endsStream)
        case NGHTTP2_RST_STREAM.rawValue: self.lastEnded = head.stream_id
        case NGHTTP2_DATA.rawValue where endsStream:
            self.lastEnded = head.stream_id
            self.stream(head.stream_id)?.bodyEnded()
        case NGHTTP2_SETTINGS.rawValue where !endsStream: self.settingsArrived(frame.pointee.settings)
        case NGHTTP2_PING.rawValue where endsStream: self.pingWasAnswered()
        case NGHTTP2_GOAWAY.rawValue: self.isLeaving = true
        default: break
        }
        return self.endCode == nil ? Self.goOn : NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
    }

    private func sectionEnded(endsStream: Bool) {
        guard let (text, stream) = self.section.take() else { return }
        stream.sectionEnded(text, endsStream: endsStream)
        self.workspace.giveBack(text)
    }

    private func settingsArrived(_ frame: nghttp2_settings) {
        for index in 0..<frame.niv {
            let entry = frame.iv[index]
            switch entry.settings_id {
            case HTTP2Configuration.SettingIdentifier.concurrentStreams.rawValue:
                self.streamLimit = Int(entry.value)
            case HTTP2Configuration.SettingIdentifier.connectProtocol.rawValue:
                self.takesTunnels = entry.value == 1
            default: break
            }
        }
        self.takesTunnels = self.takesTunnels ?? false
        self.releaseHeld()
    }

    /// Handles a chunk of body data.
    func dataArrived(_ id: Int32, _ data: UnsafeRawBufferPointer) -> Int32 {
        nghttp2_session_consume_connection(self.handle, data.count)
        self.allowance.earned()
        self.stream(id)?.dataArrived(data)
        return self.endCode == nil ? Self.goOn : NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
    }

    /// Handles the library closing a stream.
    func streamEnds(_ id: Int32, _ code: UInt32) {
        guard let stream = self.stream(id) else { return }
        nghttp2_session_set_stream_user_data(self.handle, id, nil)
        self.streamClosed(stream, HTTP2ErrorCode(code))
    }

    func writeBody(of stream: HTTP2Stream, frameHead: UnsafePointer<UInt8>, count: Int) {
        self.take(UnsafeRawBufferPointer(start: frameHead, count: Self.frameHeadSize))
        guard count > 0 else { return }
        let target = UnsafeMutableRawBufferPointer(rebasing: self.target[self.written..<(self.written + count)])
        let user = stream.user
        user?.takeWaiting(into: target)
        self.written += count
        self.tell(stream, .room)
        // Tiny windows force one frame for every few bytes.
        let isTiny = count < 256 && user?.waitingBytes ?? 0 > 0
        if !isTiny {
            self.allowance.earned()
        } else if self.isServer, self.allowance.take(now: self.now) {
            self.end(after: .windows)
        }
    }
}
