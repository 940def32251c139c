import ApusConfiguration
import Base
import Glibc

extension Endpoint {
    /// Whether no process listens here, as with a socket file that a killed node has left behind.
    ///
    /// A process that hangs, or whose socket this user may not open, counts as listening.
    package var isClosed: Bool {
        do throws(BlockingSocket.Failure) {
            _ = try BlockingSocket(to: self, timeout: .milliseconds(100))
            return false
        } catch {
            guard case .system(let code) = error else { return false }
            return code == ECONNREFUSED || code == ENOENT
        }
    }
}
