import Base
import EventLoops
import HTTPWire
import Routing

extension Exchange: RequestEnvironment {
    var nodeName: String { self.worker.nodeName }
    var protocolName: StaticString { self.version.name }
    var tlsVersion: StaticString? { self.dryRun?.clientHello == nil ? self.connection.clientTLS?.version : "TLSv1.3" }
    var serverName: String? {
        (self.dryRun?.clientHello?.serverName ?? self.connection.clientTLS?.serverName)?.lowercased()
    }
    var arrivalTime: UInt64 { WallClock.unixMilliseconds &- (self.worker.now &- self.stats.startedAt) / 1_000_000 }

    func isPoolDown(_ name: String) -> Bool { self.snapshot.isPoolDown(name) }
}
