extension PayloadWriter {
    /// Appends an address and its port; the interface of a link-local address is left out, since it means nothing on other hosts.
    mutating func writeAddress(_ address: PeerAddress) {
        writeByte(UInt8(address.bytes.count))
        writeBytes(address.bytes[...])
        writeVarint(UInt64(address.port))
    }

    /// Appends the number of addresses, followed by the addresses.
    mutating func writeAddresses(_ addresses: [PeerAddress]) {
        let advertised = addresses.prefix(MemberRecord.maxAlternateAddresses)
        writeByte(UInt8(advertised.count))
        for item in advertised { writeAddress(item) }
    }
}

extension PayloadReader {
    /// Reads an address and its port.
    mutating func readAddress() -> PeerAddress? {
        guard let size = readByte(), let bytes = readBytes(Int(size)), let port = readVarint(max: UInt64(UInt16.max))
        else {
            return nil
        }
        return PeerAddress(bytes: Array(bytes), port: UInt16(port))
    }

    /// Reads a list of addresses; a newer release may send more than this one keeps.
    mutating func readAddresses() -> [PeerAddress]? {
        guard let count = readByte() else { return nil }
        var addresses: [PeerAddress] = []
        for _ in 0..<count {
            guard let next = readAddress() else { return nil }
            if addresses.count < MemberRecord.maxAlternateAddresses { addresses.append(next) }
        }
        return addresses
    }
}
