@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Discovery

/// A fake Docker source whose containers contribute configuration fragments.
final class FakeContainerSource: Sendable {
    private struct State {
        var containers = DynamicConfigSourceState()
        var listeners: [AsyncStream<DynamicConfigSourceState>.Continuation] = []
    }

    private let state = Monitor(State())

    /// Creates containers by name, each with YAML for its pools and routes.
    init(_ containers: KeyValuePairs<String, String> = [:]) throws {
        try set(containers)
    }

    /// The current state of the source.
    var now: DynamicConfigSourceState { state.now.containers }

    /// Replaces all containers and notifies the node.
    func set(_ containers: KeyValuePairs<String, String>) throws {
        let parts = try containers.enumerated().map { index, container in
            guard let tree = YAMLReader.makeTree(of: container.value, report: ValidationReport(file: "")) else {
                throw WireError.malformed(container.value)
            }
            return ConfigurationFragment(origin: "container \(container.key)", createdAtUnixSeconds: index, tree: tree)
        }
        state.update { state in
            state.containers.fragments = ConfigurationFragmentTable(parts)
            for listener in state.listeners { listener.yield(state.containers) }
        }
    }

    /// Simulates a Docker engine failure.
    func fail(_ reason: String) { state.update { $0.containers.watchError = reason } }

    /// The stream of states that a node subscribes to.
    @Sendable func watch(_: DockerSourceSettings) -> AsyncStream<DynamicConfigSourceState> {
        AsyncStream { continuation in
            state.update { state in
                state.listeners.append(continuation)
                continuation.yield(state.containers)
            }
        }
    }
}
