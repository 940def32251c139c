import ApusConfiguration
import Base
import Control
import Glibc
import Node

/// Finds the instances of this host at their default admin addresses.
struct LocalInstanceFinder {
    struct Instance: Equatable {
        var number: Int
        var endpoint: Endpoint
    }

    /// The admin socket of instance 1 in the packaged configuration.
    var firstSocket: String = "/run/apus/admin.sock"
    /// The admin address of instance 1 in a configuration without `admin`.
    var firstPort: Endpoint = Configuration.defaultAdminAddress
    /// How long an instance may take to respond before commands prefer the next one.
    var probeTimeout: Duration = .seconds(2)

    /// The admin address of the first instance that responds and is not shutting down, or else of the first running one.
    var preferred: Endpoint {
        let first: Endpoint = self.running(limit: 1).first?.endpoint ?? self.firstPort
        if self.isUsable(first) { return first }
        return self.running().dropFirst().map(\.endpoint).first(where: self.isUsable) ?? first
    }

    func socket(ofInstance number: Int) -> Endpoint { Endpoint.unix(self.firstSocket).forInstance(number) }

    /// Returns the running instances in order; if there is none, one that is stopped, for use in an error message.
    func running(limit: Int = .max) -> [Instance] {
        // Prefer the service's sockets. A user who may not open them gets that error, unless they run a node.
        let hasOwnNode: Bool = OwnerToken.read(for: self.firstPort) != nil
        let sockets: [Instance] = self.sockets(withAccess: hasOwnNode ? W_OK : F_OK)
        var found: [Instance] = []
        for socket in sockets where found.count < limit && !socket.endpoint.isClosed { found.append(socket) }
        guard found.isEmpty else { return found }
        if let stale = sockets.first, !hasOwnNode { return [stale] }
        let first: Instance = Instance(number: 1, endpoint: self.firstPort)
        if !self.firstPort.isClosed { found.append(first) }
        if found.count < limit { found += self.laterInstancesOnPorts().prefix(limit - found.count) }
        return found.isEmpty ? [first] : found
    }

    private func isUsable(_ endpoint: Endpoint) -> Bool {
        // Unlike the reports, the probe needs no token.
        let report: ReadinessReport? = try? AdminClient(endpoint: endpoint, timeout: self.probeTimeout).readiness()
        return report.map { $0.checks["draining"] != ReadinessReport.shuttingDown } ?? false
    }

    private func sockets(withAccess mode: CInt) -> [Instance] {
        let stem: Substring = self.firstSocket.dropLast(".sock".count)
        let paths: [String] = HostConfigurationEnvironment().paths(matching: "\(stem)*.sock")
        return paths.compactMap { (path: String) -> Instance? in
            let number: Int = Int(path.dropFirst(stem.count + 1).dropLast(".sock".count)) ?? 1
            guard self.socket(ofInstance: number) == .unix(path), access(path, mode) == 0 else { return nil }
            return Instance(number: number, endpoint: .unix(path))
        }
        .sorted { $0.number < $1.number }
    }

    /// Returns the instances after the first that listen on the following ports.
    ///
    /// The ports are not probed, because another program or another user's node must not get commands and tokens.
    private func laterInstancesOnPorts() -> [Instance] {
        let numbers: [Int] = ListeningProcess.runningInstanceNumbers.filter { $0 > 1 }.sorted()
        guard !numbers.isEmpty else { return [] }
        let user: uid_t? = ListeningProcess.all(listeningOn: self.firstPort, isUDP: false).first?.userID
        return numbers.map { Instance(number: $0, endpoint: self.firstPort.forInstance($0)) }.filter { instance in
            ListeningProcess.all(listeningOn: instance.endpoint, isUDP: false).contains {
                $0.instanceNumber == instance.number && (user == nil || $0.userID == user)
            }
        }
    }
}
