import Synchronization

@testable import Containers
@testable import Discovery

/// A mock container engine.
final class TestEngine: Sendable {
    private struct State {
        var containers = "[]"
        /// The status of all responses, or nil while the engine is unreachable.
        var status: Int?
        var version: String?
        var eventStatus = 200
        var requests: [String] = []
        /// The event subscribers.
        var listeners: [(onChunk: @Sendable ([UInt8]) -> Void, end: AsyncStream<Void>.Continuation)] = []
    }

    private let state: Mutex<State>

    /// Creates an engine with an API version.
    ///
    /// A status other than 200 rejects all requests; nil makes it unreachable.
    init(version: String? = "1.44", status: Int? = 200, eventStatus: Int = 200) {
        state = Mutex(State(status: status, version: version, eventStatus: eventStatus))
    }

    /// The requested paths, without queries.
    var requests: [String] { state.withLock { $0.requests } }

    var hasSubscribers: Bool { state.withLock { !$0.listeners.isEmpty } }

    /// Sets the containers: elements of a list in JSON.
    func set(_ containers: String...) {
        state.withLock { $0.containers = "[\(containers.joined(separator: ","))]" }
    }

    func respond(with status: Int?) { state.withLock { $0.status = status } }

    /// Sends each event as a separate chunk.
    func emit(_ events: String...) {
        let listeners = state.withLock { $0.listeners }
        for event in events {
            for listener in listeners { listener.onChunk(Array("{\"Action\":\"\(event)\"}\n".utf8)) }
        }
    }

    /// Closes all event streams.
    func hangUp() {
        let listeners = state.withLock { state in
            defer { state.listeners = [] }
            return state.listeners
        }
        for listener in listeners { listener.end.finish() }
    }

    /// Handles a request.
    ///
    /// Event streams stay open until ``hangUp()``.
    func handle(_ path: String, _ onChunk: (@Sendable ([UInt8]) -> Void)?) async -> HTTPFetchResult {
        let (end, ender) = AsyncStream.makeStream(of: Void.self)
        let result = state.withLock { state -> HTTPFetchResult? in
            let name = String(path.prefix { $0 != "?" })
            state.requests.append(name)
            guard let status = state.status else { return .failed(reason: "connection refused") }
            guard status == 200 else { return .response(status: status, headers: [], body: []) }
            if name == "/_ping" {
                let fields = state.version.map { [(name: "api-version", value: $0)] } ?? []
                return .response(status: 200, headers: fields, body: Array("OK".utf8))
            }
            let beginning = state.version.map { "/v\($0)" } ?? ""
            if name == "\(beginning)/containers/json" {
                return .response(status: 200, headers: [], body: Array(state.containers.utf8))
            }
            guard name == "\(beginning)/events", let onChunk, state.eventStatus == 200 else {
                return .response(status: name.hasSuffix("/events") ? state.eventStatus : 400, headers: [], body: [])
            }
            state.listeners.append((onChunk, ender))
            return nil
        }
        if let result { return result }
        for await _ in end {}
        return .response(status: 200, headers: [], body: [])
    }
}
