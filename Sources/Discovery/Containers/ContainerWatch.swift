package import ApusConfiguration
import Base
import Synchronization

/// Sends a GET request to a container engine.
///
/// `onChunk`: If set, receives the body of a 200 response as it streams in, and the returned body is empty.
package typealias ContainerEngineRequest =
    @Sendable (_ path: String, _ timeout: Duration, _ piece: (@Sendable ([UInt8]) -> Void)?) async -> ListFetchResult

/// Watches a Docker-compatible engine and publishes the configuration from container labels.
package struct ContainerWatch: Sendable {
    /// The timeout for a complete response from the engine.
    private static let timeout = Duration.seconds(10)
    /// How long to stream events before relisting anyway, because a connection may drop unnoticed.
    private static let eventTime = Duration.seconds(60)
    /// The maximum multiplier for the retry delay.
    private static let pauseGrowth = 32
    /// How many times a burst of events may postpone a relist.
    private static let delayMax = 10
    /// The events that may change addresses.
    ///
    /// Exec events, such as health check runs, are too frequent.
    private static let events = """
        {"type":["container","network"],\
        "event":["start","die","pause","unpause","rename","health_status","connect","disconnect"]}
        """

    private let ask: ContainerEngineRequest
    private let reader: LabelReader
    private let networks: @Sendable () -> LocalNetworks
    private let quietTime: Duration
    private let pause: Duration

    /// Creates a watch that starts when ``states`` is first used.
    ///
    /// - Parameters:
    ///   - request: Sends requests to the engine.
    ///   - reader: Parses labels for the listeners that containers may add routes to.
    package init(asking ask: @escaping ContainerEngineRequest, reader: LabelReader) {
        self.init(asking: ask, reader: reader, quietTime: .milliseconds(200), pause: .seconds(1)) {
            let file = try? FileContents(path: LocalNetworks.path, sizeMax: 1 << 20)
            return LocalNetworks(String(decoding: file?.bytes ?? [], as: UTF8.self))
        }
    }

    /// Creates a watch with custom networks and timing.
    ///
    /// `debounceInterval`: The quiet time that ends a burst of events. `retryDelay`: The initial backoff.
    init(
        asking ask: @escaping ContainerEngineRequest,
        reader: LabelReader,
        quietTime: Duration,
        pause: Duration,
        networks: @escaping @Sendable () -> LocalNetworks
    ) {
        (self.ask, self.reader, self.networks) = (ask, reader, networks)
        (self.quietTime, self.pause) = (quietTime, pause)
    }

    /// A stream of distinct states.
    ///
    /// A slow consumer gets only the latest.
    ///
    /// The first state arrives once the engine has responded or failed.
    package var states: AsyncStream<SourceState> {
        let (states, teller) = AsyncStream.makeStream(of: SourceState.self, bufferingPolicy: .bufferingNewest(1))
        let task = Task {
            var state: SourceState?
            var growth = 1
            var delay: String?
            func tell(_ next: SourceState) {
                if next != state { teller.yield(next) }
                state = next
            }
            while !Task.isCancelled {
                let trouble: String?
                switch await self.follow(delay, tell) {
                case .over: (trouble, delay) = (nil, nil)
                case .broken(let reason): (trouble, delay) = (reason, nil)
                case .late(let reason): (trouble, delay) = (reason, reason)
                }
                if let trouble {
                    var next = state ?? SourceState()
                    next.trouble = trouble
                    tell(next)
                }
                growth = trouble == nil ? 1 : min(growth * 2, Self.pauseGrowth)
                try? await Task.sleep(for: self.pause * growth)
            }
        }
        teller.onTermination = { _ in task.cancel() }
        return states
    }

    /// The result of one watch attempt.
    private enum WatchResult {
        /// The event stream ended normally.
        case over
        case broken(String)
        /// Listing works, but the event stream does not.
        case late(String)
    }

    /// Publishes the state now and after each burst of events, until the stream ends.
    ///
    /// `eventsError`: The previous attempt's event stream error, if any.
    private func follow(_ delay: String?, _ tell: (SourceState) -> Void) async -> WatchResult {
        // Negotiate the API version, because engines reject versions that are too old or too new.
        let ping = await self.ask("/_ping", Self.timeout, nil)
        guard case .answer(200, _, _) = ping else { return .broken(ping.fault(of: "/_ping")) }
        let named = ping["api-version"].flatMap { $0.allSatisfy("0123456789.".contains) ? $0 : nil }
        let version = named.map { "/v\($0)" } ?? ""
        let count = Counter()
        let (bell, ringer) = AsyncStream.makeStream(of: Int.self, bufferingPolicy: .bufferingNewest(1))
        ringer.yield(count.next())
        let events = Task {
            defer { ringer.finish() }
            let path = "\(version)/events?filters=\(PercentEncoding.encode(Self.events))"
            return await self.ask(path, Self.eventTime) { _ in ringer.yield(count.next()) }
        }
        var listed = 0
        for await number in bell where number > listed {
            if listed > 0 { await self.waitForQuiet(count) }
            listed = count.value
            let path = "\(version)/containers/json"
            let answer = await self.ask(path, Self.timeout, nil)
            guard case .answer(200, _, let body) = answer else { return .broken(answer.fault(of: path)) }
            let networks = self.networks()
            guard let containers = ListedContainer.containers(in: body, isShared: networks.contains) else {
                return .broken("responded to GET \(path) with an invalid container list")
            }
            let (parts, faults) = self.reader.parts(of: containers)
            tell(SourceState(parts: parts, faults: faults, trouble: delay))
        }
        // The request for events may go on for a minute.
        guard !Task.isCancelled, case .answer(let status, _, _) = await events.value, status != 200 else {
            return .over
        }
        return .late("responded to GET \(version)/events with status \(status), so changes are detected late")
    }

    /// Debounces events, up to a limit.
    private func waitForQuiet(_ count: Counter) async {
        for _ in 0..<Self.delayMax {
            let before = count.value
            try? await Task.sleep(for: self.quietTime)
            if count.value == before { return }
        }
    }
}

private final class Counter: Sendable {
    private let count = Atomic<Int>(0)

    var value: Int { self.count.load(ordering: .relaxed) }

    /// Increments the counter and returns the new value.
    func next() -> Int { self.count.wrappingAdd(1, ordering: .relaxed).newValue }
}

extension ListFetchResult {
    /// An error message whose implied subject is the engine.
    fileprivate func fault(of path: String) -> String {
        switch self {
        case .answer(let status, _, _): "responded to GET \(path) with status \(status); allow it in the socket proxy"
        case .failed(let reason): "did not respond: \(reason)"
        }
    }
}
