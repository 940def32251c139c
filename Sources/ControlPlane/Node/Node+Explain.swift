package import ApusConfiguration
package import Base
import Gossip
import Logging
import NIOCore
import NIOPosix
import Proxy
package import Statistics

extension Node {
    /// Explains how a node with this configuration would handle a request, without using the network or writing files.
    ///
    /// `systemdSockets` has the addresses of systemd's sockets by name.
    package static func explain(
        _ query: RequestDryRunQuery,
        in fileConfiguration: Configuration,
        systemdSockets: [String: [Endpoint]]
    )
        async throws -> RequestDryRunReport
    {
        var configuration = fileConfiguration
        (configuration.log.accessDestination, configuration.log.conditionalOutputs, configuration.tracing) = (
            .off, [], nil
        )
        for index in configuration.pools.indices { configuration.pools[index].backends = [] }
        // Use a throwaway key for sticky cookies and QUIC. It does not affect routing, and loading the node's real keys
        // could create a key file.
        var generator = SystemRandomNumberGenerator()
        let keys = try ClusterKeyFile.parse(
            Array("\(ClusterKey.generateBase64(using: &generator))\n".utf8),
            fileName: ""
        )
        let proxy = try ProxyServer(
            configuration: configuration,
            nodeName: self.nodeName(configuredName: fileConfiguration.node.name, instanceNumber: nil),
            workerFactory: .dedicatedThreads(count: 1),
            controlLoop: MultiThreadedEventLoopGroup.singleton.next(),
            logger: Logger(label: "explain") { _ in SwiftLogNoOpLogHandler() },
            stickyKeyLoader: self.makeStickyKeyLoader { _ in keys },
            quicSharedState: QUICSharedState { _ in keys },
            seed: generator.next()
        )
        do {
            var explanation = try await proxy.explainOffline(query, systemdSockets: systemdSockets)
            await proxy.shutdown()
            if fileConfiguration.docker != nil || fileConfiguration.kubernetes != nil {
                explanation.notes.append("only a running node knows the routes of containers and Kubernetes objects")
            }
            if fileConfiguration.listeners.contains(where: { $0.name == explanation.listener && !$0.banRules.isEmpty })
            {
                explanation.notes.append("only a running node checks bans and blocklists")
            }
            return explanation
        } catch {
            await proxy.shutdown()
            throw error
        }
    }
}
