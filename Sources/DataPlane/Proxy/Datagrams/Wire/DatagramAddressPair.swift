import Base
import EventLoops
import HTTPWire
import NIOCore

/// The destination address of a client's datagram; empty if the listener is bound to a single address.
struct DatagramLocalAddress: Hashable, BitwiseCopyable {
    private var firstEightBytes: UInt64 = 0
    private var lastEightBytes: UInt64 = 0

    init() {}

    /// Copies a 4-byte or 16-byte address.
    init(_ bytes: UnsafeRawPointer, count: Int) {
        withUnsafeMutableBytes(of: &self) { own in
            own.copyMemory(from: UnsafeRawBufferPointer(start: bytes, count: min(count, 16)))
        }
    }

    /// Returns the IP address and port that the client sent the datagram to.
    ///
    /// `socketAddress` is the listener's bound address. It supplies the port, and the IP address too if none was recorded.
    func addressAndPort(onSocketBoundTo socketAddress: SocketAddress) -> ProxyProtocolHeader.AddressAndPort? {
        guard self != DatagramLocalAddress() else { return ProxyProtocolHeader.AddressAndPort(socketAddress) }
        let count = socketAddress.protocol == .inet6 ? 16 : 4
        let address = withUnsafeBytes(of: self) { IPAddress(bytes: UnsafeRawBufferPointer(rebasing: $0[..<count])) }
        return address.map { ProxyProtocolHeader.AddressAndPort($0, port: UInt16(clamping: socketAddress.port ?? 0)) }
    }

    /// Writes the first `count` bytes of the IP address, at most 16.
    func write(to pointer: UnsafeMutableRawPointer, count: Int) {
        withUnsafeBytes(of: self) { own in
            UnsafeMutableRawBufferPointer(start: pointer, count: count)
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: own[..<count]))
        }
    }
}

/// The client and local addresses that identify a UDP session.
struct DatagramAddressPair: Hashable, BitwiseCopyable {
    /// The client's address and port.
    var client: RawSocketAddress
    /// The address the client sent to, which must be the source of responses.
    var local = DatagramLocalAddress()
}
