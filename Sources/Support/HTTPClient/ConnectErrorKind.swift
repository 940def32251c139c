import EventLoops
import Glibc
import NIOCore
import NIOSSL
import TLS

/// Why a connection attempt or its TLS handshake failed.
package enum ConnectErrorKind: String {
    case timeout = "connect timeout"
    case unreachable = "backend unreachable"
    case exhausted = "resources exhausted"
    case refused = "connection refused"
    case certificate = "tls certificate error"
    case alert = "tls alert received"
    case noTLS = "tls protocol error"

    package init(_ error: any Error) {
        switch error {
        case ChannelError.connectTimeout: self = .timeout
        case let error as IOError where error.errnoCode == ETIMEDOUT: self = .timeout
        case let error as IOError where error.errnoCode == ENETUNREACH || error.errnoCode == EHOSTUNREACH:
            self = .unreachable
        case let error as IOError where IOError.resourceExhaustionCodes.contains(error.errnoCode): self = .exhausted
        case is IOError: self = .refused
        case is NIOSSLError, is NIOSSLExtraError, is BoringSSLError:
            self =
                switch BackendTLSError(error)?.kind {
                case .name, .certificate: .certificate
                case .alert: .alert
                case .version, nil: .noTLS
                }
        default: self = .unreachable
        }
    }
}
