import ApusConfiguration
import Base

extension ConfigurationValue {
    /// The maximum number of ranges in a list.
    private static let maxAddressRanges = 1_024
    private static let expectedRangeDescription = "a network such as 10.0.0.0/8 or 2001:db8::/32, an address, or unix"

    /// Parses the value as one CIDR range or address, or as a list of them.
    func addressRanges() -> [AddressRange] { addressRangeFields().compactMap { $0.addressRange() } }

    /// Parses a list that grants a privilege, and so must not contain all IPv4 or all IPv6 addresses.
    func restrictedAddressRanges() -> [AddressRange] {
        addressRangeFields().compactMap { field in
            let range: AddressRange? = field.addressRange()
            guard range?.isWholeFamily == true else { return range }
            field.reportExpected(Self.expectedRangeDescription, remedy: "this admits everyone; list only your servers")
            return nil
        }
    }

    private func addressRangeFields() -> [ConfigurationValue] {
        list(of: "networks such as 10.0.0.0/8", limit: Self.maxAddressRanges)
    }

    func addressRange() -> AddressRange? {
        guard let text = text(expecting: Self.expectedRangeDescription) else { return nil }
        if text == "unix" { return .unix }
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard let literal = ScopedIPAddress(parts[0]), literal.zoneID.isEmpty else {
            reportExpected(
                Self.expectedRangeDescription,
                remedy: DiagnosticFormatter.suggestedYAMLList(for: text).map { "write a list: \($0)" }
            )
            return nil
        }
        let bits = literal.bytes.count * 8
        guard parts.count == 2 else { return .network(bytes: literal.bytes, prefix: bits) }
        guard let prefix = QuantitySyntax.parseUnsignedInteger(parts[1]), (0...bits).contains(prefix) else {
            reportExpected(Self.expectedRangeDescription, remedy: "the prefix length must be 0 to \(bits)")
            return nil
        }
        let network = Self.networkAddress(of: literal.bytes, prefixLength: prefix)
        guard network == literal.bytes else {
            reportExpected(
                Self.expectedRangeDescription,
                remedy:
                    "bits after the first \(prefix) must be zero: write \(Self.addressString(of: network))/\(prefix)"
            )
            return nil
        }
        return .network(bytes: network, prefix: prefix)
    }

    private static func networkAddress(of bytes: [UInt8], prefixLength prefix: Int) -> [UInt8] {
        bytes.enumerated().map { index, byte in
            let kept = min(8, max(0, prefix - index * 8))
            return kept == 0 ? 0 : byte & (0xFF << UInt8(8 - kept))
        }
    }

    private static func addressString(of bytes: [UInt8]) -> String {
        if bytes.count == 4 { return bytes.map(String.init).joined(separator: ".") }
        return stride(from: 0, to: 16, by: 2)
            .map { String(UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1]), radix: 16) }.joined(separator: ":")
    }
}
