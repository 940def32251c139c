package import ApusConfiguration
import Certificates
package import Discovery
import NIOCore
import NIOPosix

/// Tells all that containers of an engine add to the configuration, at first and whenever it has changed.
///
/// It ends with the task that asks.
package typealias ContainerSource = @Sendable (DockerSource) -> AsyncStream<ContainerWatch.State>

extension Node {
    /// How long a start waits for an engine; the node then begins with what the file has.
    private static let enginePatience = Duration.seconds(3)

    /// The containers that an engine lists.
    @Sendable package static func containers(of docker: DockerSource) -> AsyncStream<ContainerWatch.State> {
        let reader = LabelReader(
            listeners: docker.listeners,
            checkRegex: { self.validateRegularExpression($0) },
            checkFile: { self.validateFile($0, isStrict: false) }
        )
        do {
            let client = try EngineClient(docker.engine)
            return ContainerWatch(asking: { await client.ask($0, $1, $2) }, reader: reader).states
        } catch {
            return ContainerWatch(asking: { _, _, _ in .failed(reason: "\(error)") }, reader: reader).states
        }
    }

    @Sendable package static func noContainers(of docker: DockerSource) -> AsyncStream<ContainerWatch.State> {
        AsyncStream { $0.finish() }
    }

    /// What containers add when a node starts: without it, requests for them would be answered 404 for a moment.
    ///
    /// - Returns: nil where the configuration names no engine, or that is silent.
    package static func firstContainers(for configuration: Configuration, of source: @escaping ContainerSource) async
        -> ContainerWatch.State?
    {
        guard let docker = configuration.docker else { return nil }
        return await withTaskGroup(of: ContainerWatch.State?.self) { group in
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
    /// What is wrong now with the containers that a configuration names, each in one line.
    package static func containerFaults(for configuration: Configuration) async -> [String] {
        let containers = await self.firstContainers(for: configuration, of: self.containers)
        return JoinedConfiguration(configuration, containers).faults.map(\.description)
    }
}

/// Asks an engine of containers, on a thread of its own: a node has none yet when it asks for the first time.
private final class EngineClient: Sendable {
    /// Bytes of an answer: some thousand containers.
    private static let sizeMax = 16 << 20

    private let engine: Endpoint
    private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    private let client: HTTPClient

    init(_ engine: Endpoint) throws {
        self.engine = engine
        self.client = try HTTPClient(eventLoop: self.group.next())
    }

    deinit { Task { [group] in try? await group.shutdownGracefully() } }

    func ask(_ path: String, _ timeout: Duration, _ piece: (@Sendable ([UInt8]) -> Void)?) async -> ListAnswer {
        let address = WebAddress(path, at: self.engine)
        let request = HTTPClient.Request(address, timeout: timeout, sizeMax: Self.sizeMax, piece: piece)
        do throws(HTTPClient.Failure) {
            let answer = try await self.client.send(request)
            return .answer(status: answer.status, fields: answer.fields, body: answer.body)
        } catch {
            return .failed(reason: error.text)
        }
    }
}
