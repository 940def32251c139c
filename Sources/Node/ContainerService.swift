import ApusConfiguration
import ServiceLifecycle

/// Keeps the node's configuration in sync with container labels.
struct ContainerService: Service {
    /// The interval for checking whether a reload changed the Docker endpoint, and for retrying failed updates.
    private static let interval = Duration.seconds(1)

    let source: ContainerSource
    let reloader: ConfigurationReloader

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while !Task.isCancelled {
                if let docker = self.reloader.dockerSource { await self.watchContainers(docker) }
                guard (try? await Task.sleep(for: Self.interval)) != nil else { return }
            }
        }
    }

    /// Applies container changes until the configured Docker endpoint changes or its stream ends.
    private func watchContainers(_ docker: DockerSource) async {
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                for await state in self.source(docker) { await self.reloader.update(state, of: docker) }
            }
            group.addTask {
                while self.reloader.dockerSource == docker {
                    guard (try? await Task.sleep(for: Self.interval)) != nil else { return }
                    await self.reloader.retryPendingUpdate()
                }
            }
            await group.next()
            group.cancelAll()
        }
    }
}
