package import Base

/// The header of the PROXY protocol (HAProxy's specification, versions 1 and 2).
///
/// By it a load balancer in front of a server, called a front here, tells who its client is, before any byte of the client.
package struct ProxyHeader: Equatable, Sendable {
    /// An address and a port.
    package struct Place: Equatable, Sendable, BitwiseCopyable {
        package var address: IPAddress
        /// The port, 0 where none is known.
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

    /// The addresses of the client's connection: its own, and the one that it connected to.
    package struct AddressPair: Equatable, Sendable, BitwiseCopyable {
        package var source: Place
        package var destination: Place

        package init(source: Place, destination: Place) {
            self.source = source
            self.destination = destination
        }
    }

    /// The addresses of the client's connection.
    ///
    /// Nil when the front connects on its own behalf (LOCAL), does not know them (UNKNOWN, UNSPEC), or when the client came over
    /// a Unix socket or by datagrams: then the connection's own addresses count.
    package var route: AddressPair?
    /// Whether the client spoke TLS to the front (PP2_TYPE_SSL); nil where the header does not say.
    package var isSecure: Bool?
    /// The host that the client asked the front for, in lower case and without a port (PP2_TYPE_AUTHORITY); nil where the header
    /// does not say.
    package var authority: String?
    /// The protocol that client and front have negotiated (PP2_TYPE_ALPN); nil where the header does not say.
    package var applicationProtocol: String?

    package init(route: AddressPair?) {
        self.route = route
    }

    /// Why bytes are no valid header.
    package enum Fault: Error, Sendable, CaseIterable {
        /// The bytes begin like neither version.
        case noHeader
        /// A line of version 1 that the specification does not know.
        case malformedLine
        /// A version, command, family or protocol that the specification does not know.
        case unknownKind
        /// The length is too small for the family's addresses.
        case tooShort
        /// A line of version 1 that is longer than any may be.
        case tooLong
    }

    package enum Outcome: Equatable, Sendable {
        /// More are needed; what is there may be a header.
        case incomplete
        /// A whole header of so many bytes; those behind it are the client's.
        case complete(ProxyHeader, length: Int)
        /// There will never be a header.
        case failed(Fault)
    }

    /// Bytes of a header at most: what version 2 can say of its length.
    package static let lengthMax = 16 + 65_535

    /// Reads a header at the start of `bytes`; call it again with the same bytes and more after `.incomplete`.
    package static func parse(_ bytes: UnsafeRawBufferPointer) -> Outcome {
        guard let first = bytes.first else { return .incomplete }
        return first == signature[0] ? parseBinary(bytes) : parseLine(bytes)
    }

    /// What version 2 begins with: no request and no greeting of another protocol does.
    static let signature: [UInt8] = [0x0D, 0x0A, 0x0D, 0x0A, 0x00, 0x0D, 0x0A, 0x51, 0x55, 0x49, 0x54, 0x0A]
}
