import CLinux
import EventLoops
import Glibc

/// The control messages that a datagram has in calls to the kernel: cmsg(3).
struct ControlMessages {
    /// Bytes that all of them need, and some more.
    static let size = 128
    /// Length, level and type.
    private static let headerSize = MemoryLayout<Int>.size + 8

    /// The node's address that the client sent to, where the socket reports it.
    private(set) var local = LocalAddress()
    /// Bytes of each datagram but the last, where the kernel has joined several (UDP GRO); 0 for one datagram.
    private(set) var segmentSize = 0
    /// The ECN field of the IP header (RFC 3168), where the socket reports it.
    private(set) var congestion: UInt8 = 0

    /// Reads what the kernel wrote.
    init(_ bytes: UnsafeRawPointer, count: Int) {
        var offset = 0
        while offset + Self.headerSize <= count {
            let length = bytes.loadUnaligned(fromByteOffset: offset, as: Int.self)
            guard length >= Self.headerSize, length <= count - offset else { return }
            let level = bytes.loadUnaligned(fromByteOffset: offset + MemoryLayout<Int>.size, as: CInt.self)
            let type = bytes.loadUnaligned(fromByteOffset: offset + MemoryLayout<Int>.size + 4, as: CInt.self)
            self.read(level: level, type: type, bytes + offset + Self.headerSize, count: length - Self.headerSize)
            offset += Self.space(length)
        }
    }

    private mutating func read(level: CInt, type: CInt, _ data: UnsafeRawPointer, count: Int) {
        switch (level, type) {
        case (CInt(IPPROTO_IP), IP_PKTINFO) where count >= 12:
            // The interface, the address to answer from, and the one in the packet, which may be a broadcast's.
            self.local = LocalAddress(data + 4, count: 4)
        case (CInt(IPPROTO_IPV6), IPV6_PKTINFO) where count >= 16:
            self.local = LocalAddress(data, count: 16)
        case (CInt(IPPROTO_UDP), CLINUX_UDP_GRO) where count >= 4:
            self.segmentSize = Int(data.loadUnaligned(as: CInt.self))
        case (CInt(IPPROTO_IP), IP_TOS) where count >= 1:
            self.congestion = data.load(as: UInt8.self) & 3
        case (CInt(IPPROTO_IPV6), IPV6_TCLASS) where count >= 4:
            self.congestion = UInt8(data.loadUnaligned(as: CInt.self) & 3)
        default:
            break
        }
    }

    // MARK: Writing

    /// Bytes that ``write(segmentSize:to:)`` uses.
    static let segmentSpace = space(headerSize + 2)

    /// Writes from which address a datagram is to go; returns the bytes used.
    static func write(local: LocalAddress, isIPv6: Bool, to place: UnsafeMutableRawPointer) -> Int {
        let size = isIPv6 ? 20 : 12
        let (level, type) = isIPv6 ? (CInt(IPPROTO_IPV6), IPV6_PKTINFO) : (CInt(IPPROTO_IP), IP_PKTINFO)
        let data = Self.begin(level: level, type: type, size: size, at: place)
        // The interface stays 0, so that the routing table decides.
        data.initializeMemory(as: UInt8.self, repeating: 0, count: size)
        if isIPv6 { local.write(to: data, count: 16) } else { local.write(to: data + 4, count: 4) }
        return Self.space(Self.headerSize + size)
    }

    /// Writes the ECN field for a datagram to a client of IPv4 or IPv6; returns the bytes used.
    static func write(congestion: UInt8, toIPv4: Bool, to place: UnsafeMutableRawPointer) -> Int {
        let (level, type) = toIPv4 ? (CInt(IPPROTO_IP), IP_TOS) : (CInt(IPPROTO_IPV6), IPV6_TCLASS)
        Self.begin(level: level, type: type, size: 4, at: place).storeBytes(of: CInt(congestion), as: CInt.self)
        return Self.space(Self.headerSize + 4)
    }

    /// Writes that the bytes are several datagrams of this size; returns the bytes used.
    static func write(segmentSize: Int, to place: UnsafeMutableRawPointer) -> Int {
        let data = Self.begin(level: CInt(IPPROTO_UDP), type: CLINUX_UDP_SEGMENT, size: 2, at: place)
        data.storeBytes(of: UInt16(truncatingIfNeeded: segmentSize), as: UInt16.self)
        return Self.segmentSpace
    }

    private static func begin(
        level: CInt,
        type: CInt,
        size: Int,
        at place: UnsafeMutableRawPointer
    ) -> UnsafeMutableRawPointer {
        place.storeBytes(of: Self.headerSize + size, as: Int.self)
        place.storeBytes(of: level, toByteOffset: MemoryLayout<Int>.size, as: CInt.self)
        place.storeBytes(of: type, toByteOffset: MemoryLayout<Int>.size + 4, as: CInt.self)
        return place + Self.headerSize
    }

    /// What a message takes with its padding.
    private static func space(_ length: Int) -> Int {
        (length + MemoryLayout<Int>.size - 1) & ~(MemoryLayout<Int>.size - 1)
    }
}
