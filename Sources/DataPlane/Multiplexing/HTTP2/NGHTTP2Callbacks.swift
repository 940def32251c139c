import CNGHTTP2

/// The libnghttp2 callbacks and options shared by all sessions.
///
/// libnghttp2 copies both when a session is created.
enum NGHTTP2Callbacks {
    /// The libnghttp2 session options, which are immutable after creation and never freed.
    nonisolated(unsafe) static let options: OpaquePointer? = {
        var options: OpaquePointer?
        nghttp2_option_new(&options)
        // Send WINDOW_UPDATE only after the data has been consumed.
        nghttp2_option_set_no_auto_window_update(options, 1)
        // Disable libnghttp2's header validation. Apus validates during translation to HTTP/1.1 instead, so that a
        // malformed request gets a response.
        nghttp2_option_set_no_http_messaging(options, 1)
        // Free closed streams, which libnghttp2 would otherwise keep for its priority tree: 30 KiB per connection after a page load.
        nghttp2_option_set_no_closed_streams(options, 1)
        // Raise libnghttp2's limits to fit the largest configurable header section. The CONTINUATION limit is doubled
        // because libnghttp2 counts a frame again if its frame header is split across reads.
        nghttp2_option_set_max_send_header_block_length(options, 2 << 20)
        nghttp2_option_set_max_continuations(options, 2 * (1 << 20) / 16_384)
        // Effectively disable libnghttp2's stream reset limit. ``RapidResetLimiter`` replaces it, and allows more
        // resets to clients that also complete requests.
        nghttp2_option_set_stream_reset_rate_limit(options, 1 << 30, 1 << 20)
        return options
    }()

    /// The libnghttp2 callback table, which is immutable after creation and never freed.
    nonisolated(unsafe) static let callbacks: OpaquePointer? = {
        var callbacks: OpaquePointer?
        nghttp2_session_callbacks_new(&callbacks)
        nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks) { _, head, userData in
            guard let head else { return 0 }
            return withSession(userData) { $0.handleFrameHeader(head.pointee) }
        }
        nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks) { _, frame, userData in
            guard let frame, frame.pointee.hd.type == UInt8(NGHTTP2_HEADERS.rawValue) else { return 0 }
            return withSession(userData) { $0.handleHeaderSectionStart(frame.pointee.headers) }
        }
        nghttp2_session_callbacks_set_on_header_callback(callbacks) {
            _,
            _,
            name,
            nameCount,
            value,
            valueCount,
            flags,
            userData in
            withSession(userData) {
                let name = UnsafeRawBufferPointer(start: name, count: nameCount)
                $0.headerArrived(name, UnsafeRawBufferPointer(start: value, count: valueCount))
                if flags & UInt8(NGHTTP2_NV_FLAG_NO_INDEX.rawValue) != 0 {
                    $0.inboundHeaderSection?.stream.recordSensitiveHeader(name)
                }
            }
            return 0
        }
        nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks) { _, frame, userData in
            guard let frame else { return 0 }
            return withSession(userData) { $0.frameArrived(frame) }
        }
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks) { _, _, stream, bytes, count, userData in
            withSession(userData) {
                $0.dataArrived(streamID: stream, UnsafeRawBufferPointer(start: bytes, count: count))
            }
        }
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks) { _, stream, code, userData in
            withSession(userData) { $0.handleStreamClosed(streamID: stream, errorCode: code) }
            return 0
        }
        nghttp2_session_callbacks_set_send_data_callback(callbacks) { _, _, frameHead, count, source, userData in
            guard let frameHead, let owner = source?.pointee.ptr else { return 0 }
            withSession(userData) { session in
                withStream(owner) { session.writeDataFrame(of: $0, frameHeader: frameHead, payloadLength: count) }
            }
            return 0
        }
        return callbacks
    }()

    /// The data provider for a stream's outbound body.
    static func dataProvider(of stream: HTTP2Stream) -> nghttp2_data_provider {
        nghttp2_data_provider(
            source: nghttp2_data_source(ptr: Unmanaged.passUnretained(stream).toOpaque()),
            read_callback: { _, _, _, most, flags, source, _ in
                guard let flags, let owner = source?.pointee.ptr else { return 0 }
                return Self.withStream(owner) { $0.readOutboundBody(most, &flags.pointee) }
            }
        )
    }

    /// Calls `body` with a callback's session.
    ///
    /// No retain is needed, because libnghttp2's caller holds a reference.
    @inline(__always)
    private static func withSession<Result>(
        _ userData: UnsafeMutableRawPointer?,
        _ body: (HTTP2Session) -> Result
    ) -> Result {
        // Each session passes itself as the user data of libnghttp2's session.
        Unmanaged<HTTP2Session>.fromOpaque(userData.unsafelyUnwrapped)._withUnsafeGuaranteedRef(body)
    }

    /// Calls `body` with a callback's stream, which its session retains until libnghttp2 closes it.
    @inline(__always)
    private static func withStream<Result>(_ userData: UnsafeMutableRawPointer, _ body: (HTTP2Stream) -> Result)
        -> Result
    {
        Unmanaged<HTTP2Stream>.fromOpaque(userData)._withUnsafeGuaranteedRef(body)
    }
}
