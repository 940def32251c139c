import ApusConfiguration
import Backends
import Base
import Logging
import NIOConcurrencyHelpers
import NIOCore
import Routing

/// Logs the event loops' failures: the first of each kind immediately, then one total per minute.
package final class FailureLogger: Sendable {
    /// Decides when counted failures are logged.
    struct Throttle {
        private var unloggedFailures = ProxyFailureCountsByCause()
        private var kinds: LogThrottle<ProxyFailureCountsByCause.Kind> = LogThrottle()
        /// Rate-limits log lines, for when many backends fail at once.
        private var lineRateLimiter = EventRateLimiter(burst: 20, perSecond: 0.5)

        /// Adds new counts, then removes and returns those that are due for logging.
        mutating func takeFailuresDueForLogging(adding new: [ProxyFailureCountsByCause], now: Duration)
            -> [ProxyFailureCountsByCause.Kind:
            ProxyFailureCountsByCause.Entry]
        {
            for counts in new {
                for (kind, entry) in counts.entries {
                    self.unloggedFailures.add(kind, count: entry.count, violatedRule: entry.violatedRule)
                }
            }
            var due: [ProxyFailureCountsByCause.Kind: ProxyFailureCountsByCause.Entry] = [:]
            for (kind, entry) in self.unloggedFailures.entries where self.kinds.isDue(kind, at: now) {
                guard self.lineRateLimiter.tryAcquire(at: now), self.kinds.allow(kind, at: now) else { break }
                due[kind] = entry
                self.unloggedFailures.remove(kind)
            }
            return due
        }

        /// Removes and returns the counts that are not due yet.
        mutating func takeDeferredFailures() -> ProxyFailureCountsByCause { self.unloggedFailures.takeAllCounts() }
    }

    private let throttle = NIOLockedValueBox(Throttle())
    private let workers: [Worker]
    private let activity: ActivityFilter = ActivityFilter()
    private let logger: Logger

    init(workers: [Worker], logger: Logger) { (self.workers, self.logger) = (workers, logger) }

    /// Collects the failures of all event loops and logs those that are due.
    package func flush() async {
        var new: [ProxyFailureCountsByCause] = []
        for worker in self.activity.active(self.workers) {

            let counts = try? await worker.eventLoop.submit { worker.unloggedFailures.takeAllCounts() }.get()
            if let counts { new.append(counts) }
        }
        let due = self.throttle.withLockedValue { $0.takeFailuresDueForLogging(adding: new, now: PoolSupervisor.now) }
        for (kind, entry) in due { self.log(kind, entry) }
    }

    /// Logs all remaining failures at shutdown, including those that the rate limit has deferred.
    package func flushAll() async {
        await self.flush()
        let deferred = self.throttle.withLockedValue { $0.takeDeferredFailures() }
        for (kind, entry) in deferred.entries { self.log(kind, entry) }
    }

    private func log(_ kind: ProxyFailureCountsByCause.Kind, _ entry: ProxyFailureCountsByCause.Entry) {
        let message: Logger.Message
        var fields: [String: String?]
        switch kind {
        case .backend(let pool, let name, let address, let failure):
            message = "backend failed"
            fields = ["pool": pool, "backend": name, "reason": failure.message]
            fields.updateValue(entry.violatedRule ?? failure.timeoutCause, forKey: "cause")
            if address.text != name { fields["address"] = address.text }
        case .unserved(let listener, let pool, let reason):
            message = "cannot serve clients"
            fields = ["listener": listener, "pool": pool, "reason": "\(reason.name)", "remedy": reason.remedy]
            fields.updateValue(entry.violatedRule ?? reason.timeoutCause, forKey: "cause")
        case .sessionLimit(let listener):
            message = "UDP session limit reached; dropping datagrams of new clients"
            fields = ["listener": listener, "remedy": "raise the listener's sessions.limit"]
        case .sessionEvicted(let listener):
            message = "UDP session limit reached; evicting sessions that are not established"
            fields = ["listener": listener, "remedy": "raise the listener's sessions.limit, or lower timeouts.idle"]
        case .backendsFull(let listener, let pool):
            message = "all backends are full; dropping datagrams of new clients"
            fields = ["listener": listener, "pool": pool, "remedy": "add backends, or raise max_connections"]
        case .connectionLimit(let listener):
            message = "listener connection limit reached; not accepting more connections"
            fields = ["listener": listener, "remedy": "add nodes, or raise the listener's max_connections"]
        case .staticFile(let directory, let cause):
            message = "cannot serve a static file"
            fields = ["directory": directory, "cause": cause, "remedy": "run apus check as the node's user"]
        case .closedOnReuse(let pool):
            message = "backend closed a reused connection; the request cannot be repeated safely"
            fields = ["pool": pool, "remedy": "if this recurs, check the backend for crashes, or set 'keepalive: 0'"]
        case .requestBuffersFull(let pool):
            message = "request buffers are full; not searching the pool's large request bodies for a hash key"
            fields = ["pool": pool, "remedy": "add memory or nodes, or limit uploads with client_limit"]
        case .scriptError(let pool, let backend):
            message = "script wrote to standard error"
            fields = ["pool": pool, "backend": backend, "output": entry.violatedRule]
        case .unresolvedRoot(let root):
            message = "cannot resolve the FastCGI root; PHP may run old code after a deploy"
            fields = ["root": root, "error": entry.violatedRule]
        case .unexpectedProxyHeader(let listener):
            message = "rejected a PROXY header from a peer that accept_proxy does not list"
            fields = ["listener": listener, "peer": entry.violatedRule]
            fields["remedy"] = "if the peer is your load balancer, add it to the listener's accept_proxy"
        case .other:
            message = "too many distinct request failures to log individually; logging only their total"
            fields = ["remedy": "run 'apus pools' or check the access log for details"]
        }
        fields["count"] = "\(entry.count)"
        self.logger.warning(message, metadata: fields.compactMapValues { $0.map(Logger.MetadataValue.string) })
    }
}

extension BackendFailure {
    /// The fallback `cause` for timeouts of retried attempts and mirrored requests, which record none.
    fileprivate var timeoutCause: String? {
        switch self {
        case .connection(let reason): reason.timeoutCause
        case .timeout: "exceeded retries.per_try_timeout or timeouts.response"
        default: nil
        }
    }
}
