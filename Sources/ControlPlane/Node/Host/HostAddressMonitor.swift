import Base
import Cluster
import Logging
import Proxy
import ServiceLifecycle

/// Ends the client connections to an address that has left the host, such as a virtual IP after a failover.
///
/// Such connections can never carry data again, but would count toward `max_connections` until TCP keepalive gives up.
struct HostAddressMonitor {
    private static let checkInterval: Duration = .seconds(1)

    let proxy: ProxyServer
    let logger: Logger

    /// Runs at least until the node shuts down.
    func run() async {
        guard let changes = NetlinkSocket.watchingAddresses() else {
            self.logger.info("cannot open a netlink socket, so an address that leaves this host goes unnoticed")
            try? await gracefulShutdown()
            return
        }
        var tracker: LostAddressTracker = LostAddressTracker()
        var isCurrent: Bool = false
        while true {
            if !isCurrent || changes.hasNotifications {
                changes.discardNotifications()
                let addresses: Set<IPAddress>? = HostInterfaceAddress.assigned()
                if let addresses { tracker.update(addresses, now: .now) }
                isCurrent = addresses != nil
            }
            if isCurrent {
                await self.dropClients(of: tracker.takeLost(now: .now, isRoutedLocally: NetlinkSocket.isRoutedLocally))
            }
            let hasWork: Bool = !isCurrent || tracker.hasMissingAddresses
            guard await Ticker.wait(every: Self.checkInterval, until: { hasWork || changes.hasNotifications }) else {
                return
            }
        }
    }

    private func dropClients(of addresses: Set<IPAddress>) async {
        let count: Int = addresses.isEmpty ? 0 : await self.proxy.dropClients(connectedTo: addresses)
        guard count > 0 else { return }
        let names: String = addresses.map(\.text).sorted().joined(separator: ", ")
        self.logger.notice(
            "closed the connections to addresses that have left this host",
            metadata: ["addresses": "\(names)", "connections": "\(count)"]
        )
    }
}
