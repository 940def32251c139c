package import ApusConfiguration
import Certificates
import Discovery
import Kubernetes

/// Tells all that containers of an engine add to the configuration, at first and whenever it has changed.
///
/// It ends with the task that asks.
package typealias ContainerSource = @Sendable (DockerSource) -> AsyncStream<SourceState>

extension Node {
    /// How long a start waits for an engine; the node then begins with what the file has.
    private static let enginePatience = Duration.seconds(3)

    /// The containers that an engine lists.
    @Sendable package static func containers(of docker: DockerSource) -> AsyncStream<SourceState> {
        let reader = LabelReader(
            listeners: docker.listeners,
            checkRegex: { self.validateRegularExpression($0) },
            checkFile: { self.validateFile($0, isStrict: false) }
        )
        let client = SourceClient(trusting: nil)
        return ContainerWatch(asking: { await client.ask(docker.engine, $0, $1, $2) }, reader: reader).states
    }

    @Sendable package static func noContainers(of docker: DockerSource) -> AsyncStream<SourceState> {
        AsyncStream { $0.finish() }
    }

    /// What containers add when a node starts: without it, requests for them would be answered 404 for a moment.
    ///
    /// - Returns: nil where the configuration names no engine, or that is silent.
    package static func firstContainers(for configuration: Configuration, of source: @escaping ContainerSource) async
        -> SourceState?
    {
        guard let docker = configuration.docker else { return nil }
        return await withTaskGroup(of: SourceState?.self) { group in
            group.addTask {
                for await state in source(docker) { return state }
                return nil
            }
            group.addTask {
                try? await Task.sleep(for: Self.enginePatience)
                return nil
            }
            defer { group.cancelAll() }
            return await group.next().flatMap(\.self)
        }
    }
}

extension Node {
    /// What is wrong now with the containers and Ingresses that a configuration names, each in one line.
    package static func sourceFaults(for configuration: Configuration) async -> [String] {
        let containers = await self.firstContainers(for: configuration, of: self.containers)
        var joined = JoinedConfiguration(configuration, containers)
        if let ingresses = await self.ingressController(for: configuration)?.look(for: configuration) {
            joined = joined.with(ingresses: ingresses)
        }
        return joined.faults.map(\.description)
    }
}

extension SourceClient {
    /// Bytes of an engine's answer: some thousand containers.
    private static let engineSizeMax = 16 << 20

    fileprivate func ask(
        _ engine: Endpoint,
        _ path: String,
        _ timeout: Duration,
        _ piece: (@Sendable ([UInt8]) -> Void)?
    ) async -> ListAnswer {
        let address = WebAddress(path, at: engine)
        do throws(HTTPClient.Failure) {
            let answer = try await self.send(
                .init(address, timeout: timeout, sizeMax: Self.engineSizeMax, piece: piece)
            )
            return .answer(status: answer.status, fields: answer.fields, body: answer.body)
        } catch {
            return .failed(reason: error.text)
        }
    }
}
