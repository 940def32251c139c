/// The origin of a message, which determines how strictly it is parsed.
///
/// Clients are parsed strictly to prevent request smuggling. Backends are trusted, so their messages are parsed
/// leniently, as in nginx and HAProxy, and repaired before forwarding.
package enum HTTPMessageSenderRole: Sendable, BitwiseCopyable {
    case client
    case backend
}
