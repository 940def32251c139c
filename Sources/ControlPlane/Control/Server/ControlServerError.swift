import ApusConfiguration
package import Base
import Glibc

/// A failure of the admin, health or metrics server, which is fatal to the node.
package struct ControlServerError: Error, Equatable, CustomStringConvertible {
    /// The server's name: `admin`, `health` or `metrics`.
    package var serverName: String
    package var address: Endpoint
    package var reason: Reason

    package enum Reason: Sendable, Equatable {
        case cannotBind(errno: Int32)
        /// Another process is listening on the Unix socket.
        case socketInUse
        /// The Unix socket's path exists and is not a socket.
        case notASocket
        /// The server stopped unexpectedly.
        case ended(String)
        /// The server was stopped before it started listening.
        case stopped
    }

    /// A one-line message, such as `admin: cannot listen on 127.0.0.1:9901: Address already in use`.
    package var description: String {
        let what = "\(serverName): cannot listen on \(address.text)"
        switch reason {
        case .cannotBind(EADDRINUSE) where serverName == "admin":
            return
                "\(what): \(String(cString: strerror(EADDRINUSE))); for another node, pass --instance or set admin.address"
        case .cannotBind(let code): return "\(what): \(String(cString: strerror(code)))"
        case .socketInUse: return "\(what): another process listens there"
        case .notASocket: return "\(what): the file exists and is not a socket"
        case .ended(let detail): return "\(serverName): the server on \(address.text) ended: \(detail)"
        case .stopped: return "\(what): the server was stopped during startup"
        }
    }
}
