import CNGHTTP2

/// The kind of abuse for which a client's connection was closed.
package enum ProtocolAbuseKind: Equatable, Sendable {
    /// Too many reset or malformed requests.
    case rapidReset
    /// Too many HTTP/2 overhead frames, such as PING or SETTINGS.
    ///
    /// The value is the frame type.
    case frameFlood(UInt8)
    /// Too many CONTINUATION frames.
    case continuationFlood
    /// Tiny flow control windows that force a frame for every few bytes.
    case tinyWindows
    /// The client did not read its responses.
    case unreadResponses
    /// A header section that expands far beyond the limit.
    case oversizedHeaders
    /// Too many retired connection IDs.
    case connectionIDFlood

    /// A description of the client's abusive behavior, for logs.
    package var message: String {
        switch self {
        case .rapidReset: "too many reset or malformed requests"
        case .frameFlood(let type): "too many \(Self.frameTypeName(of: type)) frames"
        case .continuationFlood: "header section split into too many CONTINUATION frames"
        case .tinyWindows: "client's flow control windows force too many tiny DATA frames"
        case .unreadResponses: "client is not reading responses"
        case .oversizedHeaders: "header section far exceeds the size limit"
        case .connectionIDFlood: "client used too many QUIC connection IDs"
        }
    }

    private static func frameTypeName(of type: UInt8) -> String {
        switch UInt32(type) {
        case NGHTTP2_DATA.rawValue: "empty DATA"
        case NGHTTP2_PRIORITY.rawValue: "PRIORITY"
        case NGHTTP2_SETTINGS.rawValue: "SETTINGS"
        case NGHTTP2_PING.rawValue: "PING"
        case NGHTTP2_WINDOW_UPDATE.rawValue: "WINDOW_UPDATE"
        case NGHTTP2_CONTINUATION.rawValue: "CONTINUATION"
        default: "unknown"
        }
    }
}
