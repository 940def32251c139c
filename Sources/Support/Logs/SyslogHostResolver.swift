import Base
import Glibc
import Synchronization

/// Resolves a host name on a separate thread, since DNS can be slow.
final class SyslogHostResolver: Sendable {
    /// The state of the DNS lookup for the syslog server.
    enum Result: Sendable {
        case inProgress
        /// The addresses in order of preference.
        case found([SocketAddressBytes])
        case failed(String)
    }

    private let host: String
    private let port: Int
    private let cachedLookupResult: Mutex<Result?>
    private let isRefreshing = Atomic(false)

    init(_ host: String, port: Int, known: [SocketAddressBytes]? = nil) {
        self.cachedLookupResult = Mutex(known.map { .found($0) })
        self.host = host
        self.port = port
    }

    /// The current DNS result; the first access, and the first after a failure, starts a lookup.
    var lookupResult: Result {
        let (result, begins) = self.cachedLookupResult.withLock { state -> (Result, Bool) in
            switch state {
            case nil:
                state = .inProgress
                return (.inProgress, true)
            case .failed(let reason)?:
                state = nil
                return (.failed(reason), false)
            case let result?: return (result, false)
            }
        }
        if begins { self.startLookup() }
        return result
    }

    /// Starts a new DNS lookup.
    ///
    /// The current addresses stay in use until the lookup completes.
    func refresh() {
        guard !self.isRefreshing.exchange(true, ordering: .relaxed) else { return }
        let status = DetachedThread.start {
            if case .found(let addresses) = self.resolve() {
                self.cachedLookupResult.withLock { $0 = .found(addresses) }
            }
            self.isRefreshing.store(false, ordering: .relaxed)
        }
        if status != 0 { self.isRefreshing.store(false, ordering: .relaxed) }
    }

    private func startLookup() {
        let status = DetachedThread.start {
            let result = self.resolve()
            self.cachedLookupResult.withLock { $0 = result }
        }
        if status != 0 { self.cachedLookupResult.withLock { $0 = .failed(String(cString: strerror(status))) } }
    }

    private func resolve() -> Result {
        do throws(BlockingHostResolver.Failure) {
            return .found(try BlockingHostResolver.addresses(of: self.host, port: self.port, kind: SOCK_DGRAM))
        } catch {
            return .failed("\(self.host): \(error.message)")
        }
    }
}
