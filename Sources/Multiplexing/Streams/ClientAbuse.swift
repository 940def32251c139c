import CNGHTTP2

/// The kind of abuse for which a client's connection was closed.
package enum ClientAbuse: Equatable, Sendable {
    /// Too many reset or malformed requests.
    case requests
    /// Too many overhead frames of this type.
    case frames(UInt8)
    /// Too many CONTINUATION frames.
    case continuations
    /// Tiny flow control windows that force a frame for every few bytes.
    case windows
    /// The client did not read its responses.
    case unread
    /// A header section that expands far beyond the limit.
    case fields
    /// Too many retired connection IDs.
    case identifiers

    /// A description for logs.
    package var text: String {
        switch self {
        case .requests: "too many reset or malformed requests"
        case .frames(let type): "too many \(Self.name(of: type)) frames"
        case .continuations: "header section split into too many CONTINUATION frames"
        case .windows: "too many tiny flow control windows"
        case .unread: "client is not reading responses"
        case .fields: "header section far exceeds the size limit"
        case .identifiers: "too many connection IDs"
        }
    }

    private static func name(of type: UInt8) -> String {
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
