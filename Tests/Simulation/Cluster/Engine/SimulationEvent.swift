@testable import Gossip

/// An event scheduled on the virtual clock.
enum SimulationEvent {
    /// A timer of a process fires, unless the process has replaced it since.
    case wake(SimulatedProcess, number: Int)
    /// A process sends its load.
    case tick(SimulatedProcess)
    /// Checks of backends, and requests to them, may be due at a process.
    case backends(SimulatedProcess)
    /// A packet comes to a host.
    case datagram(Datagram, host: Int)
    /// A request over TCP comes to a host.
    case request(SimulatedTCPRequest, host: Int)
    /// The response to a request over TCP comes back.
    case response(SimulatedTCPResponse)
    /// A request over TCP had no response in time, or was refused.
    case requestFailed(SimulatedProcess, id: UInt64)
    /// The kernel refused to send a packet.
    case sendFailed(SimulatedProcess, PeerAddress)
    /// A paused host resumes.
    case resume(host: Int, stop: Int)
    /// A host can send again.
    case sendsAgain(host: Int)
    /// A process that has left the cluster exits.
    case end(SimulatedProcess)
}

/// A UDP packet on its way.
struct Datagram {
    /// The bytes on the network: sealed, or only the payload in a cluster without keys.
    var bytes: [UInt8]
    /// The sender, which a sealed packet also contains.
    var sender: MemberIdentity
    /// The source address, which may be spoofed.
    var source: PeerAddress
    /// Whether an attacker sent it.
    var isJunk = false
}

/// A request over TCP on its way.
struct SimulatedTCPRequest {
    var bytes: [UInt8]
    var requester: SimulatedProcess
    var identity: MemberIdentity
    var id: UInt64
    /// The delay of the response; nil when the connection breaks before it.
    var delay: Int64?
}

/// The response to a request over TCP on its way.
struct SimulatedTCPResponse {
    var bytes: [UInt8]
    var requester: SimulatedProcess
    var id: UInt64
    var sender: MemberIdentity
}
