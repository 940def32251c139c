import CNGHTTP2

/// Limits floods of overhead frames: PING, SETTINGS, PRIORITY, WINDOW_UPDATE, empty DATA and unknown types.
///
/// Some gRPC clients send a PING per response to measure the round trip, and received data causes window updates. So
/// each request and body chunk earns credit for a few more frames.
struct FrameFloodLimiter {
    /// The overhead frames allowed per second without any requests, far more than any client needs.
    static let overheadFramesPerSecond = 1_000
    /// The number of additional overhead frames, such as PING, allowed for each request or body chunk.
    static let framesAllowedPerRequestOrChunk = 3

    private var remainingOverheadFrames = overheadFramesPerSecond
    private var currentSecond: UInt64 = 0

    /// Raises the allowance of control frames when a request or body chunk is received or sent.
    mutating func raiseOverheadFrameAllowance() {
        if self.remainingOverheadFrames < 1 << 20 {
            self.remainingOverheadFrames += Self.framesAllowedPerRequestOrChunk
        }
    }

    /// Counts a frame whose header has arrived; returns whether it exceeds the limit.
    ///
    /// `now`: Nanoseconds of the monotonic clock.
    mutating func exceedsLimit(afterCounting frame: nghttp2_frame_hd, now: UInt64) -> Bool {
        switch UInt32(frame.type) {
        case NGHTTP2_DATA.rawValue where frame.length > 0, NGHTTP2_HEADERS.rawValue, NGHTTP2_RST_STREAM.rawValue,
            NGHTTP2_GOAWAY.rawValue:
            return false
        case NGHTTP2_DATA.rawValue where frame.flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0: return false
        default: return self.exceedsLimitAfterOverheadFrame(now: now)
        }
    }

    /// Counts an overhead frame and returns whether it exceeds the limit.
    mutating func exceedsLimitAfterOverheadFrame(now: UInt64) -> Bool {
        let currentSecond = now / 1_000_000_000
        if currentSecond != self.currentSecond {
            self.currentSecond = currentSecond
            self.remainingOverheadFrames = max(self.remainingOverheadFrames, Self.overheadFramesPerSecond)
        }
        self.remainingOverheadFrames -= 1
        return self.remainingOverheadFrames < 0
    }
}
