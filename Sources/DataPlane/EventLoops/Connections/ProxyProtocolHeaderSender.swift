package import HTTPWire
package import NIOCore

/// Sends a PROXY header as the first bytes of a connection to a backend, before a TLS handshake, and then removes itself.
///
/// It is the first handler in the pipeline, before TLS. Confined to its event loop.
package final class ProxyProtocolHeaderSender: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
    package typealias InboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    private enum Header {
        case client(ByteBuffer)
        case local(ProxyProtocolHeader.Version)
    }

    private let header: Header

    /// Creates a handler that sends a serialized PROXY header with a client's address.
    package init(_ header: ByteBuffer) {
        self.header = .client(header)
    }

    /// Creates a handler that sends the PROXY header for a connection that Apus originates, such as a health check.
    package init(local version: ProxyProtocolHeader.Version) {
        self.header = .local(version)
    }

    /// Sends the PROXY header and removes this handler from the pipeline.
    package func channelActive(context: ChannelHandlerContext) {
        let bytes =
            switch self.header {
            case .client(let bytes): bytes
            case .local(let version): Self.localCommandHeader(version, on: context.channel)
            }
        context.writeAndFlush(self.wrapOutboundOut(bytes), promise: nil)
        context.fireChannelActive()
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
    }

    /// Returns the PROXY header for a channel that Apus originates.
    package static func localCommandHeader(_ version: ProxyProtocolHeader.Version, on channel: any Channel)
        -> ByteBuffer
    {
        self.localCommandHeader(
            version,
            from: ProxyProtocolHeader.AddressAndPort(channel.localAddress),
            to: ProxyProtocolHeader.AddressAndPort(channel.remoteAddress)
        )
    }

    /// Returns the PROXY header for a connection that Apus originates.
    package static func localCommandHeader(_ version: ProxyProtocolHeader.Version, on connection: Connection)
        -> ByteBuffer
    {
        self.localCommandHeader(version, from: connection.localEndpoint, to: connection.remoteEndpoint)
    }

    private static func localCommandHeader(
        _ version: ProxyProtocolHeader.Version,
        from source: ProxyProtocolHeader.AddressAndPort?,
        to destination: ProxyProtocolHeader.AddressAndPort?
    ) -> ByteBuffer {
        var route: ProxyProtocolHeader.AddressPair?
        if let source, let destination {
            route = ProxyProtocolHeader.AddressPair(source: source, destination: destination)
        }
        return ByteBuffer(bytes: ProxyProtocolHeader.serializeLocalCommand(version, addresses: route))
    }
}
