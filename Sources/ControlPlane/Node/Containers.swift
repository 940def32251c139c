package import ApusConfiguration
import Base
package import ConfigurationReader
import Containers
import Discovery
import HTTPClient
import Kubernetes

/// Streams the Apus configuration defined by Docker container labels, initially and after each change.
///
/// The stream ends with the consuming task.
package typealias ContainerConfigurationSource =
    @Sendable (DockerSourceSettings) -> AsyncStream<DynamicConfigSourceState>

extension Node {
    /// How long startup waits for the container engine before continuing with the file's configuration.
    private static let containerEngineStartupTimeout = Duration.seconds(3)

    /// Streams the configuration defined by the container labels of a Docker engine.
    @Sendable package static func containerUpdates(of docker: DockerSourceSettings) -> AsyncStream<
        DynamicConfigSourceState
    > {
        let reader = ContainerLabelParser(
            listeners: docker.listenerNames,
            tlsListeners: docker.tlsListenerNames,
            exposesByDefault: docker.exposesByDefault,
            checkRegex: { self.regularExpressionError($0) },
            checkFile: { self.validateFile($0, isStrict: false) }
        )
        let client = SourceAPIClient(trusting: nil)
        return ContainerEngineWatcher(
            using: { await client.queryContainerEngine(docker.engineAddress, $0, $1, $2) },
            labelReader: reader
        ).configurationUpdates
    }

    @Sendable package static func emptyContainerUpdates(of docker: DockerSourceSettings) -> AsyncStream<
        DynamicConfigSourceState
    > {
        AsyncStream { $0.finish() }
    }

    /// Fetches the containers' configuration at startup, so their requests do not briefly get 404.
    ///
    /// - Returns: Nil if no engine is configured or it does not respond in time.
    package static func initialContainers(
        for configuration: Configuration,
        of source: @escaping ContainerConfigurationSource
    ) async
        -> DynamicConfigSourceState?
    {
        guard let docker = configuration.docker else { return nil }
        return await withTaskGroup(of: DynamicConfigSourceState?.self) { group in
            group.addTask {
                for await state in source(docker) { return state }
                return nil
            }
            group.addTask {
                try? await Task.sleep(for: Self.containerEngineStartupTimeout)
                return nil
            }
            defer { group.cancelAll() }
            return await group.next().flatMap(\.self)
        }
    }
}

extension Node {
    /// Returns the current errors of the configured containers and Ingresses.
    package static func containerAndIngressErrors(for configuration: Configuration) async -> [DynamicConfigDiagnostic] {
        let containers = await self.initialContainers(for: configuration, of: self.containerUpdates)
        var joined = MergedConfiguration(configuration, containers)
        if let ingresses = await self.ingressController(for: configuration)?.fetchOnce(for: configuration) {
            joined = joined.with(ingressState: ingresses)
        }
        return joined.dynamicSourceErrors
    }
}

extension SourceAPIClient {
    /// The maximum size in bytes of a response from the container engine, enough for a few thousand containers.
    private static let maxContainerAPIResponseSize = 16 << 20

    fileprivate func queryContainerEngine(
        _ engine: Endpoint,
        _ path: String,
        _ timeout: Duration,
        _ onChunk: (@Sendable ([UInt8]) -> Void)?
    ) async -> HTTPFetchResult {
        let address = HTTPURL(path, at: engine)
        do throws(HTTPClient.Failure) {
            let response = try await self.send(
                .init(address, timeout: timeout, maxSize: Self.maxContainerAPIResponseSize, onBodyChunk: onChunk)
            )
            return .response(status: response.status, headers: response.headers, body: response.body)
        } catch {
            return .failed(reason: error.text)
        }
    }
}
