import CNGHTTP2
import HTTPWire

/// Handles libnghttp2's callbacks for inbound frames.
extension HTTP2Session {
    /// The callback return value that tells libnghttp2 to continue.
    private static let callbackSuccess: Int32 = 0
    /// The payload size in bytes below which a copy is cheaper than sending a separate buffer.
    private static let minUncopiedPayload: Int = 8_192

    func handleFrameHeader(_ head: nghttp2_frame_hd) -> Int32 {
        self.lastFrameType = head.type
        if self.isServer, head.type == UInt8(NGHTTP2_HEADERS.rawValue),
            let code = self.errorForHeadersFrame(on: head.stream_id)
        {
            self.closeConnection(with: code)
            return NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
        }
        guard self.isServer, self.floodLimiter.exceedsLimit(afterCounting: head, now: self.now) else {
            return Self.callbackSuccess
        }
        self.closeConnection(forAbuse: .frameFlood(head.type))
        return NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
    }

    /// Returns the error for HEADERS on a skipped stream ID or on the stream that just closed, which libnghttp2 would ignore.
    ///
    /// HEADERS on streams that closed earlier are still ignored, as RFC 9113 section 5.1 allows.
    private func errorForHeadersFrame(on streamID: Int32) -> HTTP2ErrorCode? {
        if self.isSkippedStreamID(streamID) { return .protocolError }
        return streamID == self.lastEndedStreamID && self.stream(streamID) == nil ? .streamClosed : nil
    }

    func handleHeaderSectionStart(_ frame: nghttp2_headers) -> Int32 {
        let id = frame.hd.stream_id
        self.releaseHeaderSection()
        if frame.cat == NGHTTP2_HCAT_REQUEST {
            self.beginRequest(streamID: id)
        } else if let stream = self.stream(id) {
            stream.deliverPendingHead(endsStream: false)
            if self.isServer || !stream.isAwaitingHead {
                let section = self.bufferPool.borrowTrailerSection()
                section.begin(self.headLimits)
                self.inboundHeaderSection = (section, stream)
            } else {
                let section = self.bufferPool.borrowResponseSection()
                section.begin(sizeLimit: self.headLimits.headerSize, upgradeRequest: stream.upgradeRequest)
                self.inboundHeaderSection = (section, stream)
            }
        }
        return Self.callbackSuccess
    }

    private func beginRequest(streamID: Int32) {
        guard let delegate = self.delegate else { return }
        self.recordStreamID(streamID)
        guard self.admitsRequest() else {
            // REFUSED_STREAM tells the client that the request is safe to retry (RFC 9113 section 8.7).
            nghttp2_submit_rst_stream(self.nghttp2Session, 0, streamID, HTTP2ErrorCode.refusedStream.rawValue)
            return
        }
        self.lastAcceptedStreamID = streamID
        self.floodLimiter.raiseOverheadFrameAllowance()
        let stream = HTTP2Stream(streamID, session: self)
        self.register(stream)
        stream.delegate = delegate.makeDelegate(for: stream)
        nghttp2_session_set_stream_user_data(self.nghttp2Session, streamID, Unmanaged.passUnretained(stream).toOpaque())
        let section = self.bufferPool.borrowRequestSection()
        section.begin(sizeLimit: self.headLimits.headerSize)
        self.inboundHeaderSection = (section, stream)
    }

    /// Adds a received header to the header or trailer section being decoded.
    func headerArrived(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        self.unretainedHeaderSection?._withUnsafeGuaranteedRef { $0.headerArrived(name, value) }
    }

    private func releaseHeaderSection() {
        if let (text, _) = self.inboundHeaderSection.take() { self.bufferPool.release(text) }
    }

    func stream(_ id: Int32) -> HTTP2Stream? {
        nghttp2_session_get_stream_user_data(self.nghttp2Session, id).map {
            Unmanaged<HTTP2Stream>.fromOpaque($0).takeUnretainedValue()
        }
    }

    func frameArrived(_ frame: UnsafePointer<nghttp2_frame>) -> Int32 {
        let head = frame.pointee.hd
        let endsStream = head.flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0
        switch UInt32(head.type) {
        case NGHTTP2_HEADERS.rawValue:
            if endsStream { self.lastEndedStreamID = head.stream_id }
            self.headerSectionEnded(endsStream: endsStream)
        case NGHTTP2_RST_STREAM.rawValue: self.lastEndedStreamID = head.stream_id
        case NGHTTP2_DATA.rawValue where endsStream:
            self.lastEndedStreamID = head.stream_id
            let stream = self.stream(head.stream_id)
            stream?.deliverPendingHead(endsStream: true)
            stream?.bodyEnded()
        case NGHTTP2_SETTINGS.rawValue where !endsStream: self.settingsArrived(frame.pointee.settings)
        case NGHTTP2_PING.rawValue where endsStream: self.pingAcknowledged()
        case NGHTTP2_GOAWAY.rawValue: self.peerLastStreamID = frame.pointee.goaway.last_stream_id
        default: break
        }
        return self.goAwayCode == nil ? Self.callbackSuccess : NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
    }

    private func headerSectionEnded(endsStream: Bool) {
        guard let (text, stream) = self.inboundHeaderSection.take() else { return }
        if !endsStream, self.buffersHeadUntilEndStream, let head = text as? RequestHeaderSection, head.isBodyUnlikely {
            return stream.bufferRequestHead(head)
        }
        stream.headerSectionEnded(text, endsStream: endsStream)
        self.bufferPool.release(text)
    }

    private func settingsArrived(_ frame: nghttp2_settings) {
        for index in 0..<frame.niv {
            let entry = frame.iv[index]
            switch entry.settings_id {
            case HTTP2Configuration.SettingIdentifier.concurrentStreams.rawValue:
                self.peerMaxConcurrentStreams = Int(entry.value)
            case HTTP2Configuration.SettingIdentifier.connectProtocol.rawValue:
                self.supportsExtendedConnect = entry.value == 1
            default: break
            }
        }
        self.supportsExtendedConnect = self.supportsExtendedConnect ?? false
        self.submitDeferredRequests()
    }

    /// Handles a chunk of body data.
    func dataArrived(streamID: Int32, _ data: UnsafeRawBufferPointer) -> Int32 {
        nghttp2_session_consume_connection(self.nghttp2Session, data.count)
        self.floodLimiter.raiseOverheadFrameAllowance()
        self.measureRoundTrip(afterReceiving: data.count)
        let stream = self.stream(streamID)
        stream?.deliverPendingHead(endsStream: false)
        stream?.dataArrived(data)
        return self.goAwayCode == nil ? Self.callbackSuccess : NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
    }

    /// Handles libnghttp2 closing a stream.
    func handleStreamClosed(streamID: Int32, errorCode: UInt32) {
        guard let stream = self.stream(streamID) else { return }
        nghttp2_session_set_stream_user_data(self.nghttp2Session, streamID, nil)
        self.streamClosed(stream, HTTP2ErrorCode(errorCode))
    }

    func writeDataFrame(of stream: HTTP2Stream, frameHeader: UnsafePointer<UInt8>, payloadLength: Int) {
        self.appendOutput(UnsafeRawBufferPointer(start: frameHeader, count: Self.frameHeaderSize))
        guard payloadLength > 0 else { return }
        let payload: Range<Int> = self.bytesWritten..<(self.bytesWritten + payloadLength)
        let delegate = stream.delegate
        if payloadLength < Self.minUncopiedPayload || delegate?.handOverOutbound(for: payload) != true {
            delegate?.drainOutbound(into: UnsafeMutableRawBufferPointer(rebasing: self.outputBuffer[payload]))
        }
        self.bytesWritten += payloadLength
        self.enqueueEvents(stream, .writable)
        // Detect tiny flow control windows, which force a DATA frame for every few bytes.
        let isTiny = payloadLength < 256 && delegate?.pendingOutboundBytes ?? 0 > 0
        if !isTiny {
            self.floodLimiter.raiseOverheadFrameAllowance()
        } else if self.isServer, self.floodLimiter.exceedsLimitAfterOverheadFrame(now: self.now) {
            self.closeConnection(forAbuse: .tinyWindows)
        }
    }
}
