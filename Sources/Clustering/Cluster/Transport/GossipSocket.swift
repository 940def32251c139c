import Glibc
import NIOCore
import NIOPosix

/// The gossip UDP socket, which reads through a NIO channel but writes with direct system calls.
///
/// A channel closes itself when the kernel rejects a single datagram, for example because one member's address has no
/// route. A failed system call affects only its datagram. Nothing is queued: a datagram that the kernel cannot accept
/// at once is dropped.
///
/// Confined to its event loop.
final class GossipSocket: @unchecked Sendable {
    /// Why the socket could not be opened.
    struct Failure: Error, CustomStringConvertible {
        let call: String
        let errno: CInt

        var description: String { "\(self.call): \(String(cString: strerror(self.errno)))" }
    }

    /// The address bound to, with its port.
    let localAddress: SocketAddress
    private let descriptor: CInt
    private var channel: (any Channel)?
    /// Whether the channel owns the descriptor, so that only it may close it.
    private var isOwnedByChannel = false
    private var isClosed = false

    /// The number of datagrams read by one system call.
    private static let datagramsPerRead = 16
    /// The receive buffer size per datagram; it exceeds the largest valid packet, so that oversized ones can be detected.
    private static let datagramBufferSize = 2_048
    /// The socket receive buffer size in bytes, enough to hold the gossip from all members during a one-second process
    /// stall.
    private static let receiveBufferSize: CInt = 1 << 20

    /// Opens and binds the socket, or throws ``Failure``.
    ///
    /// Port 0 picks an ephemeral port.
    init(binding address: SocketAddress) throws {
        let kind = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        let descriptor = socket(CInt(address.protocol.rawValue), kind, 0)
        guard descriptor >= 0 else { throw Failure(call: "socket", errno: Glibc.errno) }
        var no: CInt = 0
        var size = Self.receiveBufferSize
        let length = socklen_t(MemoryLayout<CInt>.size)
        if address.protocol == .inet6 {
            _ = setsockopt(descriptor, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &no, length)
        }
        _ = setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &size, length)
        guard address.withSockAddr({ bind(descriptor, $0, socklen_t($1)) }) == 0 else {
            let error = Glibc.errno
            Glibc.close(descriptor)
            throw Failure(call: "bind", errno: error)
        }
        self.descriptor = descriptor
        self.localAddress = Self.localAddress(of: descriptor) ?? address
    }

    deinit {
        if !self.isOwnedByChannel, !self.isClosed { Glibc.close(self.descriptor) }
    }

    /// Starts reading with the handler that `handler` creates, and transfers the descriptor to the channel.
    func startReading(
        on eventLoop: any EventLoop,
        _ handler: @escaping @Sendable () -> any ChannelHandler
    ) -> EventLoopFuture<Void> {
        self.isOwnedByChannel = true
        return DatagramBootstrap(group: eventLoop)
            .channelOption(.datagramVectorReadMessageCount, value: Self.datagramsPerRead)
            .channelOption(
                .recvAllocator,
                value: FixedSizeRecvByteBufferAllocator(capacity: Self.datagramsPerRead * Self.datagramBufferSize)
            )
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(handler())
                }
            }
            .withBoundSocket(self.descriptor)
            .map { self.channel = $0 }
    }

    /// Sends a datagram.
    ///
    /// - Returns: Zero, or the errno of the failure.
    func send(_ bytes: [UInt8], to address: SocketAddress) -> CInt {
        guard !self.isClosed, self.channel?.isActive ?? false else { return EBADF }
        while true {
            let sent = bytes.withUnsafeBytes { buffer in
                address.withSockAddr { pointer, size in
                    sendto(
                        self.descriptor,
                        buffer.baseAddress,
                        buffer.count,
                        CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL),
                        pointer,
                        socklen_t(size)
                    )
                }
            }
            if sent >= 0 { return 0 }
            if Glibc.errno != EINTR { return Glibc.errno }
        }
    }

    func close() {
        guard !self.isClosed else { return }
        self.isClosed = true
        if !self.isOwnedByChannel { Glibc.close(self.descriptor) }
        self.channel?.close(promise: nil)
    }

    static func localAddress(of descriptor: CInt) -> SocketAddress? {
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let result = withUnsafeMutablePointer(to: &storage) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &length) }
        }
        guard result == 0 else { return nil }
        let family = CInt(storage.ss_family)
        return withUnsafeBytes(of: &storage) { raw in
            switch family {
            case AF_INET: SocketAddress(raw.loadUnaligned(as: sockaddr_in.self))
            case AF_INET6: SocketAddress(raw.loadUnaligned(as: sockaddr_in6.self))
            default: nil
            }
        }
    }
}
