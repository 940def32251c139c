import ApusConfiguration
import Base
import ServiceLifecycle

/// Keeps the node's configuration in sync with container labels.
struct ContainerLabelSyncService: Service {
    /// The interval for checking whether a reload changed the Docker endpoint, and for retrying failed updates.
    private static let checkInterval = Duration.seconds(1)

    let source: ContainerConfigurationSource
    let reloader: ConfigurationReloader

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while !Task.isCancelled {
                if let docker = self.reloader.dockerSource { await self.watchContainers(docker) }
                guard await Ticker.wait(every: Self.checkInterval, until: { self.reloader.dockerSource != nil }) else {
                    return
                }
            }
        }
    }

    /// Applies container changes until the configured Docker endpoint changes or its stream ends.
    private func watchContainers(_ docker: DockerSourceSettings) async {
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                for await state in self.source(docker) { await self.reloader.updateContainers(state, from: docker) }
            }
            group.addTask {
                while self.reloader.dockerSource == docker {
                    guard (try? await Task.sleep(for: Self.checkInterval)) != nil else { return }
                    await self.reloader.retryPendingContainerUpdate()
                }
            }
            await group.next()
            group.cancelAll()
        }
    }
}
