@testable import ApusConfiguration
@testable import Discovery

/// What containers add to a node's configuration, as a test says it.
final class ContainerList: Sendable {
    private struct State {
        var containers = SourceState()
        var listeners: [AsyncStream<SourceState>.Continuation] = []
    }

    private let state = Monitor(State())

    /// Containers by name, each with pools and routes as a file would have them.
    init(_ containers: KeyValuePairs<String, String> = [:]) throws {
        try set(containers)
    }

    /// What an engine would tell now.
    var now: SourceState { state.now.containers }

    /// Replaces all containers, and tells the node.
    func set(_ containers: KeyValuePairs<String, String>) throws {
        let parts = try containers.enumerated().map { index, container in
            guard let tree = YAMLReader.tree(of: container.value, report: FaultReport(file: "")) else {
                throw WireError.malformed(container.value)
            }
            return ConfigurationPart(origin: "container \(container.key)", created: index, tree: tree)
        }
        state.update { state in
            state.containers.parts = PartTable(parts)
            for listener in state.listeners { listener.yield(state.containers) }
        }
    }

    /// The engine does not answer any more, for this reason.
    func fail(_ reason: String) { state.update { $0.containers.trouble = reason } }

    /// What a node hears of them.
    @Sendable func watch(_: DockerSource) -> AsyncStream<SourceState> {
        AsyncStream { continuation in
            state.update { state in
                state.listeners.append(continuation)
                continuation.yield(state.containers)
            }
        }
    }
}
