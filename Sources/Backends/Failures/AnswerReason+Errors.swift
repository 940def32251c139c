import Certificates
import Routing

extension AnswerReason {
    /// Maps a connect error to the reason for the local error response.
    package init(connectError error: any Error) {
        if case StreamFailure.otherProtocol = error {
            self = .tlsProtocolError
            return
        }
        self =
            switch ConnectFault(error) {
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
