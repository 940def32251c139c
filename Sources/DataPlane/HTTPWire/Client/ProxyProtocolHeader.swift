package import Base

/// A PROXY protocol header (HAProxy's specification, versions 1 and 2).
///
/// A downstream load balancer sends it before any client data to convey the client's address.
package struct ProxyProtocolHeader: Equatable, Sendable {
    package struct AddressAndPort: Equatable, Sendable, BitwiseCopyable {
        package var address: IPAddress
        /// The port, or 0 if unknown.
        package var port: UInt16

        package init(_ address: IPAddress, port: UInt16) {
            self.address = address
            self.port = port
        }
    }

    package enum Version: Sendable {
        case v1
        case v2
    }

    /// The source and destination of the client's connection.
    package struct AddressPair: Equatable, Sendable, BitwiseCopyable {
        package var source: AddressAndPort
        package var destination: AddressAndPort

        package init(source: AddressAndPort, destination: AddressAndPort) {
            self.source = source
            self.destination = destination
        }
    }

    /// The addresses of the client's connection.
    ///
    /// Nil for LOCAL, UNKNOWN, UNSPEC, Unix socket and datagram clients. The socket's own addresses apply then.
    package var endpoints: AddressPair?
    /// Whether the client used TLS to the load balancer (PP2_TYPE_SSL); nil if absent.
    package var clientUsedTLS: Bool?
    /// The requested host, lowercase and without a port (PP2_TYPE_AUTHORITY); nil if absent.
    package var authority: String?
    /// The protocol negotiated with the client (PP2_TYPE_ALPN); nil if absent.
    package var applicationProtocol: String?

    package init(endpoints: AddressPair?) {
        self.endpoints = endpoints
    }

    /// The reason a PROXY header is invalid.
    package enum ParseError: Error, Sendable, CaseIterable {
        /// The input starts with neither version's signature.
        case noHeader
        /// The version 1 line is malformed.
        case malformedLine
        /// The version, command, family or protocol is unknown.
        case unknownKind
        /// The PROXY v2 length field is too small for the addresses of the declared address family.
        case tooShort
        /// The version 1 line exceeds the maximum length.
        case tooLong
    }

    package enum ParseResult: Equatable, Sendable {
        /// The input is valid so far, but more bytes are needed.
        case incomplete
        /// A complete header of `length` bytes.
        ///
        /// Client data follows it.
        case complete(ProxyProtocolHeader, length: Int)
        /// The input is not a valid header.
        case failed(ParseError)
    }

    /// The maximum size of a PROXY header in bytes, bounded by version 2's 16-bit length field.
    package static let maxLength = 16 + 65_535

    /// Reads a header at the start of `bytes`; call it again with the same bytes and more after `.incomplete`.
    package static func parse(_ bytes: UnsafeRawBufferPointer) -> ParseResult {
        guard let first = bytes.first else { return .incomplete }
        return first == v2Signature[0] ? parseV2Binary(bytes) : parseV1Line(bytes)
    }

    /// The version 2 signature, which no other protocol starts with.
    static let v2Signature: [UInt8] = [0x0D, 0x0A, 0x0D, 0x0A, 0x00, 0x0D, 0x0A, 0x51, 0x55, 0x49, 0x54, 0x0A]
}
