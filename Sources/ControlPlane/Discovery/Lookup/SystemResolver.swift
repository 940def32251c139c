import Base
import Glibc
import Synchronization

/// Resolves hostnames with getaddrinfo(3), which also uses sources other than DNS.
///
/// It runs on separate threads because it may block for half a minute.
///
/// Concurrent lookups of one name are coalesced. A caller that times out gets the previous result.
final class SystemResolver: Sendable {
    /// The maximum number of concurrent getaddrinfo(3) threads; further lookups are queued.
    private static let maxConcurrentLookups = 16
    /// How long resolved addresses are cached as a fallback for later lookups that time out.
    private static let staleResultRetention = Duration.seconds(60)

    /// A blocking function that resolves a hostname to its addresses.
    typealias BlockingResolve = @Sendable (_ name: String) -> [ScopedIPAddress]

    private struct State {
        /// The callers waiting for each queued or in-flight lookup, keyed by hostname and then by waiter ID.
        var waitersByHostname: [String: [Int: CheckedContinuation<[ScopedIPAddress], Never>]] = [:]
        var lastWaiterID = 0
        var cachedResults: [String: (addresses: [ScopedIPAddress], time: ContinuousClock.Instant)] = [:]
    }

    private let blockingResolve: BlockingResolve
    private let queue: BlockingQueue = BlockingQueue(maxThreads: SystemResolver.maxConcurrentLookups)
    private let state = Mutex(State())

    /// Creates a resolver that calls `blockingResolve`, which defaults to getaddrinfo(3).
    init(blockingResolve: @escaping BlockingResolve = SystemResolver.blockingResolve) {
        self.blockingResolve = blockingResolve
    }

    /// Resolves a hostname with the system resolver.
    ///
    /// Returns an empty array if no address is found in time.
    func addresses(of name: String, timeout: Duration) async -> [ScopedIPAddress] {
        await withCheckedContinuation { continuation in
            let waiter = addWaiter(continuation, for: name)
            Task {
                try? await Task.sleep(for: timeout)
                timeOutWaiter(id: waiter, for: name)
            }
        }
    }

    private func addWaiter(_ continuation: CheckedContinuation<[ScopedIPAddress], Never>, for name: String) -> Int {
        let (waiter, isFirst) = state.withLock { state in
            state.lastWaiterID += 1
            let isFirst: Bool = state.waitersByHostname[name] == nil
            state.waitersByHostname[name, default: [:]][state.lastWaiterID] = continuation
            return (state.lastWaiterID, isFirst)
        }
        if isFirst, !queue.submit({ self.resolve(name) }) {
            // No thread can be started, so the waiters get the last result, and the next caller tries again.
            let (waiters, addresses) = state.withLock { state in
                (state.waitersByHostname.removeValue(forKey: name) ?? [:], Self.lastAddresses(of: name, in: state))
            }
            for waiter in waiters.values { waiter.resume(returning: addresses) }
        }
        return waiter
    }

    private func timeOutWaiter(id waiterID: Int, for hostname: String) {
        let (continuation, addresses) = state.withLock { state in
            (
                state.waitersByHostname[hostname]?.removeValue(forKey: waiterID),
                Self.lastAddresses(of: hostname, in: state)
            )
        }
        continuation?.resume(returning: addresses)
    }

    /// Returns the result of the last lookup, unless it is too old.
    private static func lastAddresses(of name: String, in state: State) -> [ScopedIPAddress] {
        guard let found = state.cachedResults[name], found.time.duration(to: .now) < Self.staleResultRetention
        else { return [] }
        return found.addresses
    }

    // MARK: Worker threads

    private func resolve(_ name: String) {
        let isAwaited: Bool = state.withLock { state in
            if state.waitersByHostname[name]?.isEmpty == true { state.waitersByHostname[name] = nil }
            return state.waitersByHostname[name] != nil
        }
        guard isAwaited else { return }
        let addresses = blockingResolve(name)
        let waitersByHostname = state.withLock { state in
            state.cachedResults = state.cachedResults.filter {
                $0.value.time.duration(to: .now) < Self.staleResultRetention
            }
            state.cachedResults[name] = addresses.isEmpty ? nil : (addresses, .now)
            return state.waitersByHostname.removeValue(forKey: name) ?? [:]
        }
        for waiter in waitersByHostname.values { waiter.resume(returning: addresses) }
    }

    /// Finds addresses through all sources in nsswitch.conf(5).
    @Sendable private static func blockingResolve(_ name: String) -> [ScopedIPAddress] {
        var hints = addrinfo()
        hints.ai_family = AF_UNSPEC
        hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(name, nil, &hints, &list) == 0 else { return [] }
        defer { freeaddrinfo(list) }
        var found: [ScopedIPAddress] = []
        var next = list
        while let info = next?.pointee {
            var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
            let size = socklen_t(text.count)
            // Convert the address to a string first, because that form includes the interface of a link-local address.
            if getnameinfo(info.ai_addr, info.ai_addrlen, &text, size, nil, 0, NI_NUMERICHOST) == 0,
                let address = ScopedIPAddress(String(nulTerminated: text)), !found.contains(address)
            {
                found.append(address)
            }
            next = info.ai_next
        }
        return found
    }
}
