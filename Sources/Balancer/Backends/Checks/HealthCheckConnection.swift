import EventLoops
import HTTPWire
import NIOCore

/// A health check's connection: a raw socket, or a SwiftNIO channel if one is needed, as for TLS.
enum HealthCheckConnection {
    case socket(Connection)
    case channel(any Channel)

    func send(_ bytes: ByteBuffer) {
        switch self {
        case .socket(let connection): connection.send(bytes)
        case .channel(let channel): channel.writeAndFlush(bytes, promise: nil)
        }
    }

    func sendProxyHeader(_ version: ProxyProtocolHeader.Version) {
        switch self {
        case .socket(let connection):
            connection.send(ProxyProtocolHeaderSender.localCommandHeader(version, on: connection))
        case .channel(let channel):
            channel.writeAndFlush(ProxyProtocolHeaderSender.localCommandHeader(version, on: channel), promise: nil)
        }
    }

    func close() {
        switch self {
        case .socket(let connection): connection.close()
        case .channel(let channel): channel.close(promise: nil)
        }
    }
}
