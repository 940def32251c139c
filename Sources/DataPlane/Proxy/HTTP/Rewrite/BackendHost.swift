import ApusConfiguration
import Backends
import Base
import EventLoops
import HTTPWire
import NIOCore

/// Implements `rewrite: {host: "${backend_host}"}`, which can be expanded only once a backend is chosen.
enum BackendHost {
    /// The backend's configured host, with its port unless that is the scheme's default.
    static func value(of endpoint: Endpoint, in pool: PerLoopPoolState) -> String {
        let host: String = endpoint.hostHeader
        let defaultPort: String = pool.shared.tls == nil ? ":80" : ":443"
        return host.hasSuffix(defaultPort) ? String(host.dropLast(defaultPort.count)) : host
    }

    /// Returns a request head with the backend's host in its Host header.
    @inline(never)
    static func head(_ head: ByteBuffer, for backend: PerLoopBackendState, in pool: PerLoopPoolState) -> ByteBuffer {
        head.withUnsafeReadableBytes { bytes in
            guard let line = HeaderLines(bytes).first(where: { $0.isNamed("host") }) else { return head }
            var changed: ByteBuffer = pool.worker.buffers.take()
            changed.writeBytes(bytes[..<line.range.lowerBound])
            changed.writeString("Host: \(self.value(of: backend.shared.endpoint, in: pool))\r\n")
            changed.writeBytes(bytes[line.range.upperBound...])
            return changed
        }
    }

    /// Whether a request head still has the variable as its host.
    static func isUnexpanded(in head: ByteBuffer) -> Bool {
        head.withUnsafeReadableBytes { bytes in
            HeaderLines(bytes).first { $0.isNamed("host") }?.value.elementsEqual(Route.Rewrite.backendHost.utf8) == true
        }
    }
}
