import Base
import EventLoops
import HTTPWire
import NIOCore

/// The address of this node that a client sent to; empty where a listener has only one.
struct LocalAddress: Hashable, BitwiseCopyable {
    private var first: UInt64 = 0
    private var second: UInt64 = 0

    init() {}

    /// The address of 4 or 16 bytes.
    init(_ bytes: UnsafeRawPointer, count: Int) {
        withUnsafeMutableBytes(of: &self) { own in
            own.copyMemory(from: UnsafeRawBufferPointer(start: bytes, count: min(count, 16)))
        }
    }

    /// The same with the port of the socket that has told it; that socket's own address where it is empty.
    func place(of socket: SocketAddress) -> ProxyHeader.Place? {
        guard self != LocalAddress() else { return ProxyHeader.Place(socket) }
        let count = socket.protocol == .inet6 ? 16 : 4
        let address = withUnsafeBytes(of: self) { IPAddress(bytes: UnsafeRawBufferPointer(rebasing: $0[..<count])) }
        return address.map { ProxyHeader.Place($0, port: UInt16(clamping: socket.port ?? 0)) }
    }

    /// Writes the first `count` bytes, at most 16.
    func write(to place: UnsafeMutableRawPointer, count: Int) {
        withUnsafeBytes(of: self) { own in
            UnsafeMutableRawBufferPointer(start: place, count: count)
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: own[..<count]))
        }
    }
}

/// The addresses of client and node, by which a session is found.
struct DatagramPath: Hashable, BitwiseCopyable {
    /// The client's address and port.
    var client: SocketName
    /// The address that it sent to, and that answers have to come from.
    var local = LocalAddress()
}
