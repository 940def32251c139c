import Backends
import FastCGI
import NIOCore

/// Resolves the roots of one event loop's FastCGI requests, so that PHP's opcode cache notices a moved release link.
///
/// Requests that arrive together share a lookup. Confined to its event loop.
final class FastCGIRootResolver {
    /// How long results are reused, in nanoseconds: too short to notice in a deploy, yet a busy site rarely waits.
    static let lifetime: UInt64 = 10_000_000

    private var recent: [String: [UInt8]] = [:]
    private var expiresAt: UInt64 = 0
    private var waiting: [String: [ObjectIdentifier: FastCGIConnection]] = [:]

    /// Calls the connection's ``FastCGIConnection/rootResolved(_:)``, at once if the root was just resolved.
    ///
    /// A root that the node cannot see is passed as configured.
    func resolve(_ request: FastCGIRequest, for connection: FastCGIConnection, on worker: Worker) {
        let root: String = request.application.root
        if worker.now < self.expiresAt, let resolved = self.recent[root] { return connection.rootResolved(resolved) }
        let isRunning: Bool = self.waiting[root] != nil
        self.waiting[root, default: [:]][ObjectIdentifier(connection)] = connection
        guard !isRunning else { return }
        request.resolveRoot(on: worker.eventLoop).assumeIsolated().whenComplete { result in
            if case .failure(let error) = result, request.application.resolvesRoot == true {
                worker.unloggedFailures.add(.unresolvedRoot(root), violatedRule: "\(error)")
            }
            let resolved: [UInt8] = (try? result.get()) ?? request.root
            if worker.now >= self.expiresAt { (self.recent, self.expiresAt) = ([:], worker.now + Self.lifetime) }
            self.recent[root] = resolved
            self.waiting.removeValue(forKey: root)?.values.forEach { $0.rootResolved(resolved) }
        }
    }

    /// Forgets a connection that has ended, since a hung file system never responds.
    func cancel(_ request: FastCGIRequest, for connection: FastCGIConnection) {
        self.waiting[request.application.root]?[ObjectIdentifier(connection)] = nil
    }
}
