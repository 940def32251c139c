import HTTPWire
import NIOCore

/// Encodes and decodes `grpc.health.v1.Health/Check`, which is too small to need a protobuf library.
struct GRPCHealthCodec {
    /// The maximum size of a health response message, in bytes.
    ///
    /// One that holds only a status takes two bytes.
    private static let maxMessageSize = 1_024

    enum Outcome: Equatable {
        case serving
        /// The check has failed, for this reason.
        case failed(String)
    }

    private static let limits = HeadLimits(headerSize: 16_384, headerCount: 100)

    /// The response received so far, in HTTP/1.1 format.
    private var buffer = ByteBuffer()
    private var message = ByteBuffer()
    /// The call's gRPC status and message.
    private var (status, reason) = (String?.none, "")

    /// Encodes the request with its five-byte gRPC prefix.
    ///
    /// An empty service name checks the whole server.
    static func encodeRequest(service: String) -> ByteBuffer {
        var message = ByteBuffer()
        if !service.isEmpty {
            // Protobuf field 1: a string with a varint length.
            message.writeInteger(UInt8(0x0A))
            var length = service.utf8.count
            while length > 0x7F {
                message.writeInteger(UInt8(length & 0x7F | 0x80))
                length >>= 7
            }
            message.writeInteger(UInt8(length))
            message.writeString(service)
        }
        var request = ByteBuffer()
        request.writeInteger(UInt8(0))
        request.writeInteger(UInt32(message.readableBytes))
        request.writeBuffer(&message)
        return request
    }

    /// Consumes response bytes and returns the outcome, or nil if more are needed.
    mutating func read(_ responseBytes: ByteBuffer) -> Outcome? {
        self.buffer.writeImmutableBuffer(responseBytes)
        guard self.buffer.readableBytes <= Self.limits.headerSize + Self.maxMessageSize else {
            return .failed(Self.invalidResponseReason)
        }
        let parser = HeadParser()
        let buffer = self.buffer
        return buffer.withUnsafeReadableBytes { raw in
            var start = 0
            while true {
                let rest = UnsafeRawBufferPointer(rebasing: raw[start...])
                switch parser.parseResponse(rest, limits: Self.limits, requestMethod: .post) {
                case .incomplete: return nil
                case .failed: return .failed(Self.invalidResponseReason)
                case .complete(let length):
                    start += length
                    guard parser.response.status >= 200 else { continue }
                    guard parser.response.status == 200 else {
                        return .failed("gRPC: unexpected HTTP status \(parser.response.status)")
                    }
                    for index in 0..<parser.headerCount {
                        let field = parser.header(index)
                        self.recordHeader(field.name.slice(of: rest), field.value.slice(of: rest))
                    }
                    return self.readBody(UnsafeRawBufferPointer(rebasing: raw[start...]), parser.response.framing)
                }
            }
        }
    }

    /// The failure reason for a malformed gRPC response.
    private static let invalidResponseReason = "gRPC: invalid response"

    /// Records a `grpc-status` or `grpc-message` header or trailer.
    private mutating func recordHeader(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        switch String(decoding: name, as: UTF8.self) {
        case "grpc-status": self.status = String(decoding: value, as: UTF8.self)
        case "grpc-message": self.reason = " (\(String(decoding: value, as: UTF8.self)))"
        default: break
        }
    }

    private mutating func readBody(_ bytes: UnsafeRawBufferPointer, _ framing: ResponseFraming) -> Outcome? {
        guard framing == .chunked else { return self.finalOutcome }
        var (rest, decoder) = (bytes, ChunkedDecoder())
        decoder.trailerRules = .forSendingOverHTTP2
        self.message.clear()
        while true {
            let isTrailer = decoder.isInTrailers
            var count = 0
            switch decoder.decodeNext(rest) {
            case .data(let size):
                self.message.writeBytes(rest[..<size])
                count = size
            case .framing(let size):
                let line = rest[..<(size - 2)]
                if isTrailer, let colon = line.firstIndex(of: UInt8(ascii: ":")) {
                    let value = line[(colon + 1)...].drop { $0 == UInt8(ascii: " ") }
                    self.recordHeader(
                        UnsafeRawBufferPointer(rebasing: line[..<colon]),
                        UnsafeRawBufferPointer(rebasing: value)
                    )
                }
                count = size
            case .nonCanonicalSizeLine(let size, _), .repaired(let size, _), .drop(let size): count = size
            case .end: return self.finalOutcome
            case .needMore:
                return self.message.readableBytes > Self.maxMessageSize ? .failed(Self.invalidResponseReason) : nil
            case .failed: return .failed(Self.invalidResponseReason)
            }
            rest = UnsafeRawBufferPointer(rebasing: rest[count...])
        }
    }

    /// The outcome of the complete response.
    private var finalOutcome: Outcome {
        guard let status = self.status else { return .failed("gRPC: response has no grpc-status") }
        guard status == "0" else { return .failed("gRPC: status \(status)\(self.reason)") }
        guard self.message.readableBytes <= Self.maxMessageSize else { return .failed(Self.invalidResponseReason) }
        switch self.servingStatus {
        case 1?: return .serving
        case 2?: return .failed("gRPC: not serving")
        case 3?: return .failed("gRPC: unknown service")
        case nil: return .failed(Self.invalidResponseReason)
        default: return .failed("gRPC: serving status unknown")
        }
    }

    /// The `status` (protobuf field 1) of the gRPC health response; 0 if it is absent, or nil if the message is malformed.
    private var servingStatus: UInt64? {
        var bytes = self.message
        // Treat an empty gRPC response body like an empty protobuf message, whose status defaults to 0 (UNKNOWN).
        guard bytes.readableBytes > 0 else { return 0 }
        // Exactly one uncompressed message is expected.
        guard bytes.readInteger(as: UInt8.self) == 0, let length = bytes.readInteger(as: UInt32.self),
            Int(length) == bytes.readableBytes
        else { return nil }
        var servingStatus: UInt64 = 0
        while bytes.readableBytes > 0 {
            guard let key = bytes.readVarint() else { return nil }
            // The wire type: varint, 64-bit, length-delimited or 32-bit.
            switch key & 7 {
            case 0:
                guard let value = bytes.readVarint() else { return nil }
                if key >> 3 == 1 { servingStatus = value }
            case 1: guard bytes.readSlice(length: 8) != nil else { return nil }
            case 2:
                guard let count = bytes.readVarint(), count <= bytes.readableBytes else { return nil }
                bytes.moveReaderIndex(forwardBy: Int(count))
            case 5: guard bytes.readSlice(length: 4) != nil else { return nil }
            default: return nil
            }
        }
        return servingStatus
    }
}

extension ByteBuffer {
    /// Reads a protobuf varint; returns nil if it is truncated or longer than ten bytes.
    fileprivate mutating func readVarint() -> UInt64? {
        var value: UInt64 = 0
        for shift in stride(from: 0, to: 70, by: 7) {
            guard let byte = self.readInteger(as: UInt8.self) else { return nil }
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
        }
        return nil
    }
}
