import Base
import Glibc
import Synchronization

/// Asks the system's resolver, which has other sources besides DNS, on separate threads: it may block for half a minute.
///
/// Each name is looked up only once at a time. A caller that times out gets the previous result.
final class SystemLookup: Sendable {
    /// The maximum number of names looked up at a time; others wait.
    private static let threadLimit = 16
    /// How long a result can stand in for a later lookup that times out.
    private static let staleResultRetention = Duration.seconds(60)

    /// A blocking function that resolves a hostname to its addresses.
    typealias BlockingResolve = @Sendable (_ name: String) -> [ScopedAddress]

    private struct State {
        /// The waiting callers, by the names that are being looked up or queued.
        var waiters: [String: [Int: CheckedContinuation<[ScopedAddress], Never>]] = [:]
        var queue: [String] = []
        var threadCount = 0
        var lastWaiterID = 0
        var cachedResults: [String: (addresses: [ScopedAddress], time: ContinuousClock.Instant)] = [:]
    }

    private let search: BlockingResolve
    private let state = Mutex(State())

    /// Creates a lookup that uses getaddrinfo(3), or another function.
    init(search: @escaping BlockingResolve = SystemLookup.search) {
        self.search = search
    }

    /// Resolves a hostname with the system resolver.
    ///
    /// Returns an empty array if no address is found in time.
    func addresses(of name: String, waitingFor limit: Duration) async -> [ScopedAddress] {
        await withCheckedContinuation { continuation in
            let waiter = addWaiter(continuation, for: name)
            Task {
                try? await Task.sleep(for: limit)
                timeOutWaiter(waiter, for: name)
            }
        }
    }

    private func addWaiter(_ continuation: CheckedContinuation<[ScopedAddress], Never>, for name: String) -> Int {
        let (waiter, needsThread) = state.withLock { state in
            state.lastWaiterID += 1
            if state.waiters[name] == nil { state.queue.append(name) }
            state.waiters[name, default: [:]][state.lastWaiterID] = continuation
            let needsThread = !state.queue.isEmpty && state.threadCount < Self.threadLimit
            if needsThread { state.threadCount += 1 }
            return (state.lastWaiterID, needsThread)
        }
        // If no thread can be created, the name stays queued until an existing thread resolves it or the caller times
        // out.
        if needsThread, !BlockingWorkThread.start({ self.resolveQueuedNames() }) {
            state.withLock { $0.threadCount -= 1 }
        }
        return waiter
    }

    private func timeOutWaiter(_ waiter: Int, for name: String) {
        let (continuation, found) = state.withLock { state in
            (state.waiters[name]?.removeValue(forKey: waiter), state.cachedResults[name])
        }
        let isFresh = found.map { $0.time.duration(to: .now) < Self.staleResultRetention } ?? false
        continuation?.resume(returning: isFresh ? found?.addresses ?? [] : [])
    }

    // MARK: Worker threads

    private func resolveQueuedNames() {
        while let name = dequeueName() {
            let addresses = search(name)
            let waiters = state.withLock { state in
                state.cachedResults = state.cachedResults.filter {
                    $0.value.time.duration(to: .now) < Self.staleResultRetention
                }
                state.cachedResults[name] = addresses.isEmpty ? nil : (addresses, .now)
                return state.waiters.removeValue(forKey: name) ?? [:]
            }
            for waiter in waiters.values { waiter.resume(returning: addresses) }
        }
    }

    /// The next name that a caller waits for; nil ends the thread.
    private func dequeueName() -> String? {
        state.withLock { state in
            while !state.queue.isEmpty {
                let name = state.queue.removeFirst()
                if state.waiters[name]?.isEmpty == false { return name }
                state.waiters[name] = nil
            }
            state.threadCount -= 1
            return nil
        }
    }

    /// Finds addresses through all sources in nsswitch.conf(5).
    @Sendable private static func search(_ name: String) -> [ScopedAddress] {
        var hints = addrinfo()
        hints.ai_family = AF_UNSPEC
        hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(name, nil, &hints, &list) == 0 else { return [] }
        defer { freeaddrinfo(list) }
        var found: [ScopedAddress] = []
        var next = list
        while let info = next?.pointee {
            var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
            let size = socklen_t(text.count)
            // Converted to text first, which includes the interface of a link-local address.
            if getnameinfo(info.ai_addr, info.ai_addrlen, &text, size, nil, 0, NI_NUMERICHOST) == 0,
                let address = ScopedAddress(CStringDecoder.string(text)), !found.contains(address)
            {
                found.append(address)
            }
            next = info.ai_next
        }
        return found
    }
}
