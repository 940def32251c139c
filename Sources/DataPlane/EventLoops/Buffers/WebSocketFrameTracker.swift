/// Follows the frame boundaries in the bytes that one side of a WebSocket sends (RFC 6455 section 5.2).
struct WebSocketFrameTracker {
    private enum State: Equatable {
        case betweenFrames
        case length
        case extendedLength(value: UInt64, bytesLeft: Int)
        case payload(bytesLeft: UInt64)
        /// The sender has begun a Close frame.
        case closed
        /// The sender has sent bytes that are not a valid frame.
        case invalid
    }

    private var state = State.betweenFrames
    /// Whether the sender is the client, whose frames carry a masking key.
    private let isMasked: Bool

    init(isMasked: Bool) { self.isMasked = isMasked }

    /// Whether a Close frame may follow the bytes seen so far.
    var canInsertCloseFrame: Bool { self.state == .betweenFrames }

    var hasSeenCloseFrame: Bool { self.state == .closed }

    /// The bytes that are left of the current frame's payload.
    var remainingPayload: UInt64 { if case .payload(let left) = self.state { left } else { 0 } }

    /// Advances over at most ``remainingPayload`` bytes.
    mutating func skipPayload(_ count: Int) { self.expectPayload(self.remainingPayload - UInt64(count)) }

    mutating func advance(over bytes: UnsafeRawBufferPointer) {
        var offset = 0
        while offset < bytes.count {
            let byte = bytes[offset]
            var consumed = 1
            switch self.state {
            case .closed, .invalid: return
            case .betweenFrames:
                switch byte & 0x0F {
                // The opcodes of continuation, text, binary, Ping and Pong frames.
                case 0, 1, 2, 9, 10: self.state = .length
                // A Close frame is never fragmented, and has no reserved bit set.
                case 8 where byte == 0x88: self.state = .closed
                default: self.state = .invalid
                }
            case .length:
                let length: UInt8 = self.isMasked ? byte ^ 0x80 : byte
                switch length {
                case ..<126: self.lengthEnded(UInt64(length))
                case 126, 127: self.state = .extendedLength(value: 0, bytesLeft: length == 126 ? 2 : 8)
                // Stop tracking frames: the mask bit is wrong for this side.
                default: self.state = .invalid
                }
            case .extendedLength(let value, 1): self.lengthEnded(value << 8 | UInt64(byte))
            case .extendedLength(let value, let left):
                self.state = .extendedLength(value: value << 8 | UInt64(byte), bytesLeft: left - 1)
            case .payload(let left):
                consumed = Int(min(left, UInt64(bytes.count - offset)))
                self.skipPayload(consumed)
            }
            offset += consumed
        }
    }

    private mutating func lengthEnded(_ length: UInt64) {
        self.expectPayload(self.isMasked ? min(length, .max - 4) + 4 : length)
    }

    private mutating func expectPayload(_ length: UInt64) {
        self.state = length == 0 ? .betweenFrames : .payload(bytesLeft: length)
    }
}
