import Glibc
import HTTPWire
import Routing

/// The ID that identifies a request in logs, in error pages and to backends.
enum RequestID {
    private static let requestIDHeader = RequestHeaderLookup("x-request-id")

    /// Returns the `X-Request-ID` sent by a trusted proxy, or else a random ID.
    static func make(for request: RequestView, on worker: Worker) -> String {
        if !request.client.trustedHeaders.isEmpty {
            let forwarded = self.requestIDHeader.withFirstValue(in: request) { value in
                value.map { String(decoding: $0, as: UTF8.self) }
            }
            if let forwarded, !forwarded.isEmpty { return forwarded }
        }
        return worker.requestIDs.nextID()
    }
}

/// Draws unpredictable request IDs from the kernel's generator, many per system call.
struct RequestIDGenerator {
    private static let idByteCount: Int = 16
    /// The most that `getentropy` returns.
    private static let batchByteCount: Int = 256

    private var bytes: [UInt8] = Array(repeating: 0, count: Self.batchByteCount)
    private var position: Int = Self.batchByteCount

    /// Returns 32 hexadecimal digits.
    mutating func nextID() -> String {
        if self.position == Self.batchByteCount {
            guard getentropy(&self.bytes, Self.batchByteCount) == 0 else {
                preconditionFailure("the kernel supplies no random bytes")
            }
            self.position = 0
        }
        defer { self.position += Self.idByteCount }
        let digits: UnsafeRawBufferPointer = UnsafeRawBufferPointer("0123456789abcdef")
        return String(unsafeUninitializedCapacity: 2 * Self.idByteCount) { text in
            for index in 0..<Self.idByteCount {
                let byte: Int = Int(self.bytes[self.position + index])
                (text[2 * index], text[2 * index + 1]) = (digits[byte >> 4], digits[byte & 15])
            }
            return 2 * Self.idByteCount
        }
    }
}
