import CNGHTTP2

/// Why a client's connection was ended for making excessive work.
package enum ClientAbuse: Equatable, Sendable {
    /// It gave up request after request, or sent malformed ones.
    case requests
    /// It sent too many useless frames, of this type.
    case frames(UInt8)
    /// Its header section came in too many frames.
    case continuations
    /// It took its answers a few bytes at a time, with a frame for each.
    case windows
    /// It read nothing of what it had asked for.
    case unread
    /// Its header section stood for far more fields than are allowed.
    case fields
    /// It retired connection ID after connection ID.
    case identifiers

    /// In words, for the log.
    package var text: String {
        switch self {
        case .requests: "it gave up too many requests, or sent too many malformed ones"
        case .frames(let type): "it sent too many \(Self.name(of: type)) frames"
        case .continuations: "a header section came in too many frames"
        case .windows: "it allowed only a few bytes at a time"
        case .unread: "it did not read its answers"
        case .fields: "a header section was several times as long as is allowed"
        case .identifiers: "it used up too many connection IDs"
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
