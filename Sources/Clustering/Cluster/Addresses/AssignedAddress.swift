package import Base

/// An address of a network interface, with the state that the kernel reports for it.
package struct AssignedAddress: Sendable, Equatable {
    /// IFA_ADDRESS and IFA_LOCAL.
    private static let attributeTypes: (address: UInt16, local: UInt16) = (1, 2)
    /// IFA_F_SECONDARY, which marks temporary addresses in IPv6, and IFA_F_DEPRECATED.
    private static let secondaryFlags: UInt8 = 0x21
    /// IFA_F_TENTATIVE.
    private static let tentativeFlag: UInt8 = 0x40
    /// RT_SCOPE_LINK.
    private static let linkScope: UInt8 = 253

    package var address: IPAddress
    package var interfaceIndex: UInt32
    /// Whether the address is secondary, temporary or deprecated, or has no subnet, as most virtual IPs are.
    package var isAuxiliary: Bool = false
    /// Whether duplicate address detection has not passed, so that the address cannot be bound.
    package var isTentative: Bool = false
}

extension AssignedAddress {
    /// Lists this host's addresses, except the link-local ones; nil if they cannot be read.
    package static func all() -> [AssignedAddress]? { NetlinkSocket.addressMessages()?.compactMap(Self.init(message:)) }

    /// Parses an `ifaddrmsg` and its attributes; nil for a link-local address.
    init?(message: [UInt8]) {
        guard message.count >= 8, message[3] != Self.linkScope else { return nil }
        var attributes: [UInt16: [UInt8]] = [:]
        var rest: ArraySlice<UInt8> = message.dropFirst(8)
        while rest.count >= 4 {
            let (length, type): (UInt16, UInt16) = rest.withUnsafeBytes {
                ($0.loadUnaligned(as: UInt16.self), $0.loadUnaligned(fromByteOffset: 2, as: UInt16.self))
            }
            attributes[type] = Array(rest.prefix(Int(length)).dropFirst(4))
            rest = rest.dropFirst(max(4, (Int(length) + 3) & ~3))
        }

        // On a point-to-point link, IFA_ADDRESS is the address of the other end.
        guard let bytes = attributes[Self.attributeTypes.local] ?? attributes[Self.attributeTypes.address],
            let address = bytes.withUnsafeBytes({ IPAddress(bytes: $0) })
        else { return nil }
        let (prefixLength, flags): (Int, UInt8) = (Int(message[1]), message[2])
        self.init(
            address: address,
            interfaceIndex: message.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 4, as: UInt32.self) },
            isAuxiliary: flags & Self.secondaryFlags != 0 || prefixLength == 8 * bytes.count,
            isTentative: flags & Self.tentativeFlag != 0
        )
    }
}
