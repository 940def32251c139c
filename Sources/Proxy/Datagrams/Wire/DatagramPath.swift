import Base
import EventLoops
import HTTPWire
import NIOCore

/// The destination address of a client's datagram; empty if the listener is bound to a single address.
struct LocalAddress: Hashable, BitwiseCopyable {
    private var firstEightBytes: UInt64 = 0
    private var lastEightBytes: UInt64 = 0

    init() {}

    /// Copies a 4-byte or 16-byte address.
    init(_ bytes: UnsafeRawPointer, count: Int) {
        withUnsafeMutableBytes(of: &self) { own in
            own.copyMemory(from: UnsafeRawBufferPointer(start: bytes, count: min(count, 16)))
        }
    }

    /// Returns this address with the socket's port, or the socket's address if this one is empty.
    func endpoint(of socket: SocketAddress) -> ProxyProtocolHeader.AddressAndPort? {
        guard self != LocalAddress() else { return ProxyProtocolHeader.AddressAndPort(socket) }
        let count = socket.protocol == .inet6 ? 16 : 4
        let address = withUnsafeBytes(of: self) { IPAddress(bytes: UnsafeRawBufferPointer(rebasing: $0[..<count])) }
        return address.map { ProxyProtocolHeader.AddressAndPort($0, port: UInt16(clamping: socket.port ?? 0)) }
    }

    /// Writes the first `count` bytes, at most 16.
    func write(to pointer: UnsafeMutableRawPointer, count: Int) {
        withUnsafeBytes(of: self) { own in
            UnsafeMutableRawBufferPointer(start: pointer, count: count)
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: own[..<count]))
        }
    }
}

/// The client and local addresses that identify a UDP session.
struct DatagramPath: Hashable, BitwiseCopyable {
    /// The client's address and port.
    var client: RawSocketAddress
    /// The address the client sent to, which must be the source of responses.
    var local = LocalAddress()
}
