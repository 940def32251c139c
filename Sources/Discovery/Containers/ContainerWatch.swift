package import ApusConfiguration
import Base
import Synchronization

/// Sends a GET request to an engine of containers.
///
/// `piece`: Gets what comes of the body of an answer with status 200, at once, and the answer ends without it; nil where the whole
/// is wanted.
package typealias EngineRequest =
    @Sendable (_ path: String, _ timeout: Duration, _ piece: (@Sendable ([UInt8]) -> Void)?) async -> ListAnswer

/// Follows the containers of an engine that speaks Docker's API, and tells what their labels add to the configuration.
package struct ContainerWatch: Sendable {
    /// How long the engine may take for a whole answer.
    private static let timeout = Duration.seconds(10)
    /// How long events are listened to before the containers are listed in any case: a connection may end unnoticed.
    private static let eventTime = Duration.seconds(60)
    /// By how much the time between two attempts may grow.
    private static let pauseGrowth = 32
    /// How often a burst of events may put a list off.
    private static let delayMax = 10
    /// Events after which there may be other addresses; those of programs in containers, such as health checks, come too often.
    private static let events = """
        {"type":["container","network"],\
        "event":["start","die","pause","unpause","rename","health_status","connect","disconnect"]}
        """

    private let ask: EngineRequest
    private let reader: LabelReader
    private let networks: @Sendable () -> OwnNetworks
    private let quietTime: Duration
    private let pause: Duration

    /// A watch that begins with the first use of ``states``.
    ///
    /// - Parameters:
    ///   - ask: Sends requests to the engine.
    ///   - reader: Reads labels for the listeners that containers may add routes to.
    package init(asking ask: @escaping EngineRequest, reader: LabelReader) {
        self.init(asking: ask, reader: reader, quietTime: .milliseconds(200), pause: .seconds(1)) {
            let file = try? NamedFile(path: OwnNetworks.path, sizeMax: 1 << 20)
            return OwnNetworks(String(decoding: file?.bytes ?? [], as: UTF8.self))
        }
    }

    /// The same with other networks of the node and other times.
    ///
    /// `quietTime`: After it without events a burst of them is over. `pause`: Stands between two attempts, and grows while they fail.
    init(
        asking ask: @escaping EngineRequest,
        reader: LabelReader,
        quietTime: Duration,
        pause: Duration,
        networks: @escaping @Sendable () -> OwnNetworks
    ) {
        (self.ask, self.reader, self.networks) = (ask, reader, networks)
        (self.quietTime, self.pause) = (quietTime, pause)
    }

    /// Each state that differs from the one before, until nobody listens any more; who is slow gets the newest alone.
    ///
    /// The first one comes when the engine has answered, or when it is known why it does not.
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

    /// How an attempt to follow the engine ends.
    private enum End {
        /// Its events have ended, as they always do after a while.
        case over
        case broken(String)
        /// There are lists, but no events.
        case late(String)
    }

    /// Tells the containers' labels, and again after each burst of events, until the engine tells no more.
    ///
    /// `delay`: Why changes were seen late before.
    private func follow(_ delay: String?, _ tell: (SourceState) -> Void) async -> End {
        // An engine refuses versions of its API that are too old, and those that it does not know yet.
        let ping = await self.ask("/_ping", Self.timeout, nil)
        guard case .answer(200, _, _) = ping else { return .broken(ping.fault(of: "/_ping")) }
        let named = ping["api-version"].flatMap { $0.allSatisfy("0123456789.".contains) ? $0 : nil }
        let version = named.map { "/v\($0)" } ?? ""
        let count = Counter()
        let (bell, ringer) = AsyncStream.makeStream(of: Int.self, bufferingPolicy: .bufferingNewest(1))
        ringer.yield(count.next())
        let events = Task {
            defer { ringer.finish() }
            let path = "\(version)/events?filters=\(PercentText.encode(Self.events))"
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
                return .broken("answers GET \(path) with no list of containers")
            }
            let (parts, faults) = self.reader.parts(of: containers)
            tell(SourceState(parts: parts, faults: faults, trouble: delay))
        }
        // The request for events may go on for a minute.
        guard !Task.isCancelled, case .answer(let status, _, _) = await events.value, status != 200 else {
            return .over
        }
        return .late("answers GET \(version)/events with status \(status), so that changes are seen late")
    }

    /// Waits until no event has come for a moment, or many have.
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

    /// The number of one more.
    func next() -> Int { self.count.wrappingAdd(1, ordering: .relaxed).newValue }
}

extension ListAnswer {
    /// Why it is of no use, as a predicate of the engine.
    fileprivate func fault(of path: String) -> String {
        switch self {
        case .answer(let status, _, _): "answers GET \(path) with status \(status); let the proxy before it pass that"
        case .failed(let reason): "gives no answer: \(reason)"
        }
    }
}
