import CLinux
import EventLoops
import Glibc

/// The ancillary data of a datagram; see cmsg(3).
struct SocketControlMessages {
    /// The size in bytes of a buffer that fits all supported control messages.
    static let bufferSize = 128
    /// The size of `cmsghdr`: length, level and type.
    private static let headerSize = MemoryLayout<Int>.size + 8

    /// The datagram's destination address, if the socket reports it.
    private(set) var localAddress = DatagramLocalAddress()
    /// The segment size if the kernel coalesced several datagrams (UDP GRO), or 0 for a single datagram.
    private(set) var segmentSize = 0
    /// The ECN field of the IP header (RFC 3168), where the socket reports it.
    private(set) var ecn: UInt8 = 0

    /// Parses received control messages.
    init(_ bytes: UnsafeRawPointer, count: Int) {
        var offset = 0
        while offset + Self.headerSize <= count {
            let length = bytes.loadUnaligned(fromByteOffset: offset, as: Int.self)
            guard length >= Self.headerSize, length <= count - offset else { return }
            let level = bytes.loadUnaligned(fromByteOffset: offset + MemoryLayout<Int>.size, as: CInt.self)
            let type = bytes.loadUnaligned(fromByteOffset: offset + MemoryLayout<Int>.size + 4, as: CInt.self)
            self.parseMessage(
                level: level,
                type: type,
                bytes + offset + Self.headerSize,
                count: length - Self.headerSize
            )
            offset += Self.alignedLength(length)
        }
    }

    private mutating func parseMessage(level: CInt, type: CInt, _ data: UnsafeRawPointer, count: Int) {
        switch (level, type) {
        case (CInt(IPPROTO_IP), IP_PKTINFO) where count >= 12:
            // `in_pktinfo` holds the interface, the local address to reply from, and the destination (maybe a
            // broadcast).
            self.localAddress = DatagramLocalAddress(data + 4, count: 4)
        case (CInt(IPPROTO_IPV6), IPV6_PKTINFO) where count >= 16:
            self.localAddress = DatagramLocalAddress(data, count: 16)
        case (CInt(IPPROTO_UDP), CLINUX_UDP_GRO) where count >= 4:
            self.segmentSize = Int(data.loadUnaligned(as: CInt.self))
        case (CInt(IPPROTO_IP), IP_TOS) where count >= 1:
            self.ecn = data.load(as: UInt8.self) & 3
        case (CInt(IPPROTO_IPV6), IPV6_TCLASS) where count >= 4:
            self.ecn = UInt8(data.loadUnaligned(as: CInt.self) & 3)
        default:
            break
        }
    }

    // MARK: Writing

    /// The size in bytes of the control message that carries the UDP GSO segment size.
    static let gsoMessageSize = alignedLength(headerSize + 2)

    /// Writes the source address, and returns the number of bytes used.
    static func write(localAddress: DatagramLocalAddress, isIPv6: Bool, to pointer: UnsafeMutableRawPointer) -> Int {
        let size = isIPv6 ? 20 : 12
        let (level, type) = isIPv6 ? (CInt(IPPROTO_IPV6), IPV6_PKTINFO) : (CInt(IPPROTO_IP), IP_PKTINFO)
        let data = Self.writeHeader(level: level, type: type, bufferSize: size, at: pointer)
        // Leave the interface index at 0 so that the routing table selects the outgoing interface.
        data.initializeMemory(as: UInt8.self, repeating: 0, count: size)
        if isIPv6 { localAddress.write(to: data, count: 16) } else { localAddress.write(to: data + 4, count: 4) }
        return Self.alignedLength(Self.headerSize + size)
    }

    /// Writes the ECN field, and returns the number of bytes used.
    static func write(ecn: UInt8, toIPv4: Bool, to pointer: UnsafeMutableRawPointer) -> Int {
        let (level, type) = toIPv4 ? (CInt(IPPROTO_IP), IP_TOS) : (CInt(IPPROTO_IPV6), IPV6_TCLASS)
        Self.writeHeader(level: level, type: type, bufferSize: 4, at: pointer).storeBytes(of: CInt(ecn), as: CInt.self)
        return Self.alignedLength(Self.headerSize + 4)
    }

    /// Writes the UDP GSO segment size, and returns the number of bytes used.
    static func write(segmentSize: Int, to pointer: UnsafeMutableRawPointer) -> Int {
        let data = Self.writeHeader(level: CInt(IPPROTO_UDP), type: CLINUX_UDP_SEGMENT, bufferSize: 2, at: pointer)
        data.storeBytes(of: UInt16(truncatingIfNeeded: segmentSize), as: UInt16.self)
        return Self.gsoMessageSize
    }

    private static func writeHeader(
        level: CInt,
        type: CInt,
        bufferSize: Int,
        at pointer: UnsafeMutableRawPointer
    ) -> UnsafeMutableRawPointer {
        pointer.storeBytes(of: Self.headerSize + bufferSize, as: Int.self)
        pointer.storeBytes(of: level, toByteOffset: MemoryLayout<Int>.size, as: CInt.self)
        pointer.storeBytes(of: type, toByteOffset: MemoryLayout<Int>.size + 4, as: CInt.self)
        return pointer + Self.headerSize
    }

    /// Returns the length with padding, like `CMSG_ALIGN`.
    private static func alignedLength(_ length: Int) -> Int {
        (length + MemoryLayout<Int>.size - 1) & ~(MemoryLayout<Int>.size - 1)
    }
}
