import Base

extension ProxyProtocolHeader {
    /// Serializes the header, which precedes all client data.
    ///
    /// Mixed address families are both written as IPv6. Without addresses, version 1 writes UNKNOWN and version 2
    /// UNSPEC.
    package func serialized(_ version: Version) -> [UInt8] {
        switch version {
        case .v1: Array(v1Line.utf8)
        case .v2: v2Bytes
        }
    }

    /// Serializes the header for a connection that Apus originates, such as a health check.
    ///
    /// Version 1 includes the connection's `addresses`, because some servers reject UNKNOWN.
    package static func serializeLocalCommand(_ version: Version, addresses: AddressPair? = nil) -> [UInt8] {
        switch version {
        case .v1: ProxyProtocolHeader(endpoints: addresses).serialized(.v1)
        case .v2: v2Signature + [0x20, 0x00, 0x00, 0x00]
        }
    }

    private var v1Line: String {
        guard let endpoints else { return "PROXY UNKNOWN\r\n" }
        let (source, destination) = (endpoints.source, endpoints.destination)
        let ports = "\(source.port) \(destination.port)"
        if source.address.isIPv4, destination.address.isIPv4 {
            return "PROXY TCP4 \(source.address.text) \(destination.address.text) \(ports)\r\n"
        }
        return "PROXY TCP6 \(source.address.ipv6MappedText) \(destination.address.ipv6MappedText) \(ports)\r\n"
    }

    private var v2Bytes: [UInt8] {
        guard let endpoints else { return Self.v2Signature + [0x21, 0x00, 0x00, 0x00] }
        let isV4 = endpoints.source.address.isIPv4 && endpoints.destination.address.isIPv4
        let addresses =
            endpoints.source.address.bytes(asIPv6: !isV4) + endpoints.destination.address.bytes(asIPv6: !isV4)
            + [endpoints.source.port, endpoints.destination.port].flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        return Self.v2Signature + [0x21, isV4 ? 0x11 : 0x21, 0x00, UInt8(addresses.count)] + addresses
    }
}
