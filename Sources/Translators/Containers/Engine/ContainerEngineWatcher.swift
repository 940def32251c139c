import Base
package import ConfigurationReader
package import Discovery
import Synchronization

/// Sends a GET request to a container engine.
///
/// `onChunk`: If set, receives the body of a 200 response as it streams in, and the returned body is empty.
package typealias ContainerEngineTransport =
    @Sendable (_ path: String, _ timeout: Duration, _ chunk: (@Sendable ([UInt8]) -> Void)?) async -> HTTPFetchResult

/// Watches a Docker-compatible engine and publishes the configuration from container labels.
package struct ContainerEngineWatcher: Sendable {
    /// The timeout for a complete response from the engine.
    private static let requestTimeout = Duration.seconds(10)
    /// How often the containers are listed even without Docker events, because the event stream may drop unnoticed.
    private static let resyncInterval = Duration.seconds(60)
    /// The maximum multiplier for the retry delay.
    private static let maxBackoffFactor = 32
    /// How many times a burst of Docker events may postpone listing the containers again.
    private static let maxDebounceRounds = 10
    /// Selects the Docker events that may change container addresses.
    ///
    /// It excludes exec events, such as health check runs, which are too frequent.
    private static let eventFilter = """
        {"type":["container","network"],\
        "event":["start","die","pause","unpause","rename","health_status","connect","disconnect"]}
        """

    private let sendEngineRequest: ContainerEngineTransport
    private let labelParser: ContainerLabelParser
    private let readLocalNetworks: @Sendable () -> DirectlyConnectedNetworks
    private let debounceInterval: Duration
    private let retryDelay: Duration

    /// Creates a container watcher that starts when ``configurationUpdates`` is first used.
    ///
    /// - Parameters:
    ///   - request: Sends requests to the container engine.
    ///   - labelReader: Converts container labels to configuration.
    package init(using request: @escaping ContainerEngineTransport, labelReader: ContainerLabelParser) {
        self.init(
            using: request,
            labelReader: labelReader,
            debounceInterval: .milliseconds(200),
            retryDelay: .seconds(1)
        ) {
            let file = try? FileContents(path: DirectlyConnectedNetworks.routingTablePath, maxSize: 1 << 20)
            return DirectlyConnectedNetworks(String(decoding: file?.bytes ?? [], as: UTF8.self))
        }
    }

    /// Creates a container watcher with explicit delays and a function that lists this node's directly connected networks.
    ///
    /// `debounceInterval` is the quiet time that ends a burst of Docker events. `retryDelay` is the initial backoff
    /// after a failure.
    init(
        using request: @escaping ContainerEngineTransport,
        labelReader: ContainerLabelParser,
        debounceInterval: Duration,
        retryDelay: Duration,
        readLocalNetworks: @escaping @Sendable () -> DirectlyConnectedNetworks
    ) {
        (self.sendEngineRequest, self.labelParser, self.readLocalNetworks) = (request, labelReader, readLocalNetworks)
        (self.debounceInterval, self.retryDelay) = (debounceInterval, retryDelay)
    }

    /// A stream of the configurations derived from container labels, without repeats.
    ///
    /// A slow consumer gets only the latest. The first arrives once the container engine has responded or failed.
    package var configurationUpdates: AsyncStream<DynamicConfigSourceState> {
        let (states, continuation) = AsyncStream.makeStream(
            of: DynamicConfigSourceState.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        let task = Task {
            var state: DynamicConfigSourceState?
            var growth = 1
            var eventsError: String?
            func publish(_ next: DynamicConfigSourceState) {
                if next != state { continuation.yield(next) }
                state = next
            }
            while !Task.isCancelled {
                let problem: String?
                switch await self.watchEvents(previousError: eventsError, publish) {
                case .ended: (problem, eventsError) = (nil, nil)
                case .failed(let reason): (problem, eventsError) = (reason, nil)
                case .eventsUnavailable(let reason): (problem, eventsError) = (reason, reason)
                }
                if let problem {
                    var next = state ?? DynamicConfigSourceState()
                    next.watchError = problem
                    publish(next)
                }
                growth = problem == nil ? 1 : min(growth * 2, Self.maxBackoffFactor)
                try? await Task.sleep(for: self.retryDelay * growth)
            }
        }
        continuation.onTermination = { _ in task.cancel() }
        return states
    }

    /// The result of one attempt to list the containers and follow the Docker event stream.
    private enum WatchResult {
        /// The event stream ended normally.
        case ended
        case failed(String)
        /// The containers could be listed, but the engine's event stream failed.
        case eventsUnavailable(String)
    }

    /// Publishes the containers' configuration now and after each burst of Docker events, until the event stream ends.
    ///
    /// `previousError` is the previous attempt's event stream error, if any.
    private func watchEvents(previousError: String?, _ publish: (DynamicConfigSourceState) -> Void) async -> WatchResult
    {
        // Negotiate the API version, because engines reject versions that are too old or too new.
        let ping = await self.sendEngineRequest("/_ping", Self.requestTimeout, nil)
        guard case .response(200, _, _) = ping else { return .failed(ping.errorMessage(forRequestPath: "/_ping")) }
        let named = ping["api-version"].flatMap { $0.allSatisfy("0123456789.".contains) ? $0 : nil }
        let version = named.map { "/v\($0)" } ?? ""
        let count = ContainerEventCounter()
        let (signals, signaler) = AsyncStream.makeStream(of: Int.self, bufferingPolicy: .bufferingNewest(1))
        signaler.yield(count.increment())
        let events = Task {
            defer { signaler.finish() }
            let path = "\(version)/events?filters=\(PercentEncoding.encode(Self.eventFilter))"
            return await self.sendEngineRequest(path, Self.resyncInterval) { _ in signaler.yield(count.increment()) }
        }
        var listed = 0
        for await number in signals where number > listed {
            if listed > 0 { await self.debounceEvents(count) }
            listed = count.value
            let path = "\(version)/containers/json"
            let response = await self.sendEngineRequest(path, Self.requestTimeout, nil)
            guard case .response(200, _, let body) = response else {
                return .failed(response.errorMessage(forRequestPath: path))
            }
            let networks = self.readLocalNetworks()
            guard let containers = DockerContainerSummary.containers(in: body, isOnLocalNetwork: networks.contains)
            else {
                return .failed("responded to GET \(path) with an invalid container list")
            }
            let (parts, failures) = self.labelParser.configurationFragments(of: containers)
            publish(DynamicConfigSourceState(fragments: parts, diagnostics: failures, watchError: previousError))
        }
        // Check for cancellation before awaiting the Docker event stream, which may stay open for a minute.
        guard !Task.isCancelled, case .response(let status, _, _) = await events.value, status != 200 else {
            return .ended
        }
        return .eventsUnavailable(
            "responded to GET \(version)/events with status \(status), so changes are detected late"
        )
    }

    /// Waits until container events stop arriving, for at most ``maxDebounceRounds`` intervals.
    private func debounceEvents(_ eventCounter: ContainerEventCounter) async {
        for _ in 0..<Self.maxDebounceRounds {
            let before = eventCounter.value
            try? await Task.sleep(for: self.debounceInterval)
            if eventCounter.value == before { return }
        }
    }
}

private final class ContainerEventCounter: Sendable {
    private let count = Atomic<Int>(0)

    var value: Int { self.count.load(ordering: .relaxed) }

    /// Increments the counter and returns the new value.
    func increment() -> Int { self.count.wrappingAdd(1, ordering: .relaxed).newValue }
}

extension HTTPFetchResult {
    /// Describes a failed container engine request, as a phrase such as "did not respond".
    fileprivate func errorMessage(forRequestPath path: String) -> String {
        switch self {
        case .response(let status, _, _):
            "responded to GET \(path) with status \(status); allow this request in the socket proxy"
        case .failed(let reason): "did not respond: \(reason)"
        }
    }
}
