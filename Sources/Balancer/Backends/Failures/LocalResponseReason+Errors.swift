import HTTPClient
import Routing

extension LocalResponseReason {
    /// Maps a connect error to the reason for the local error response.
    package init(connectError error: any Error) {
        if case HTTP2BackendError.notNegotiated = error {
            self = .tlsProtocolError
            return
        }
        self =
            switch ConnectErrorKind(error) {
            case .timeout: .connectTimeout
            case .unreachable: .backendUnreachable
            case .exhausted: .resourcesExhausted
            case .refused: .connectionRefused
            case .certificate: .tlsCertificateError
            case .alert: .tlsAlertReceived
            case .noTLS: .tlsProtocolError
            }
    }
}
