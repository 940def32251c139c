/// A raw HTTP/2 frame (RFC 9113 section 4.1), which need not be valid.
package struct Frame: Sendable, Equatable {
    /// The frame types used in tests.
    package enum Kind {
        package static let data: UInt8 = 0
        package static let headers: UInt8 = 1
        package static let priority: UInt8 = 2
        package static let reset: UInt8 = 3
        package static let settings: UInt8 = 4
        package static let pushPromise: UInt8 = 5
        package static let ping: UInt8 = 6
        package static let goAway: UInt8 = 7
        package static let windowUpdate: UInt8 = 8
        package static let continuation: UInt8 = 9
    }

    package var type: UInt8
    package var flags: UInt8
    package var stream: Int
    package var payload: [UInt8]

    /// A frame; by default an empty one for the connection.
    package init(type: UInt8, flags: UInt8 = 0, stream: Int = 0, payload: [UInt8] = []) {
        self.type = type
        self.flags = flags
        self.stream = stream
        self.payload = payload
    }

    /// Takes the first frame from some bytes; nil when it is not complete.
    package init?(from bytes: inout ArraySlice<UInt8>) {
        let head = Array(bytes.prefix(9))
        guard head.count == 9 else { return nil }
        let length = Int(head[0]) << 16 | Int(head[1]) << 8 | Int(head[2])
        guard bytes.count >= 9 + length else { return nil }
        self.init(
            type: head[3],
            flags: head[4],
            stream: head[5...].reduce(0) { $0 << 8 | Int($1) },
            payload: Array(bytes.dropFirst(9).prefix(length))
        )
        bytes = bytes.dropFirst(9 + length)
    }

    /// END_STREAM, or ACK.
    package var isLast: Bool { self.flags & 1 != 0 }

    /// The bytes of the frame.
    package var bytes: [UInt8] {
        Self.number(self.payload.count, 3) + [self.type, self.flags] + Self.number(self.stream, 4) + self.payload
    }

    /// Reads a 32-bit integer from the payload; -1 if it is too short.
    package func number(at offset: Int = 0) -> Int {
        self.payload.count < offset + 4 ? -1 : self.payload[offset..<(offset + 4)].reduce(0) { $0 << 8 | Int($1) }
    }

    /// Encodes a big-endian integer in `count` bytes.
    package static func number(_ value: Int, _ count: Int) -> [UInt8] {
        (0..<count).map { UInt8(truncatingIfNeeded: value >> (8 * (count - 1 - $0))) }
    }
}
