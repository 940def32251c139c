import EventLoops
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct QUICNetworkPathTests {
    @Test("a client's first address is reachable after many others")
    func evicted() {
        let all = (1...9).map { (port: UInt8) in
            let address: [UInt8] =
                withUnsafeBytes(of: UInt16(2)) { Array($0) } + [0, port, 127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0]
            return DatagramAddressPair(client: address.withUnsafeBytes { RawSocketAddress($0) })
        }
        var paths = RecentQUICNetworkPaths(QUICNetworkPath(addressPair: all[0]))
        for path in all { paths.record(QUICNetworkPath(addressPair: path), activeAddress: path.client) }
        #expect(paths.path(to: all[0].client)?.addressPair == all[0])
    }
}
