import Base

@testable import Gossip

/// The quality of the network for packets and connections.
struct NetworkQuality: Equatable {
    /// The independent loss probability of each packet.
    var loss = 0.0
    /// The share of packets that come twice.
    var duplication = 0.0
    /// The share of packets that come so late that others overtake them.
    var straggling = 0.0
    /// The one-way delay in microseconds.
    var delay: ClosedRange<Int64> = 100...2_000
    /// The delay of a reordered packet in microseconds.
    var stragglerDelay: ClosedRange<Int64> = 20_000...300_000
    /// The share of connections that break, refused or in the middle.
    var streamFailures = 0.0
}

/// A network partition that blocks traffic from one set of hosts to another.
struct NetworkPartition: Equatable {
    enum Transport { case udp, tcp, both }

    var from: Set<Int>
    var to: Set<Int>
    var transport = Transport.both
    var isOneWay = false

    func blocks(_ transport: Transport, from source: Int, to target: Int) -> Bool {
        guard self.transport == .both || self.transport == transport else { return false }
        return from.contains(source) && to.contains(target)
            || !isOneWay && from.contains(target) && to.contains(source)
    }
}

/// The network between the hosts, which decides whether and when packets and connections arrive.
struct VirtualNetwork {
    enum ConnectionOutcome {
        /// Nothing arrives, and the client gives up after its timeout.
        case blocked
        /// Refused, or broken before the request was whole.
        case refused(after: Int64)
        /// The request is delivered, and so is the response unless its delay is nil.
        case delivered(request: Int64, response: Int64?)
    }

    var quality = NetworkQuality()
    var cuts: [NetworkPartition] = []

    func isOpen(_ transport: NetworkPartition.Transport, from source: Int, to target: Int) -> Bool {
        if cuts.isEmpty { return true }
        return !cuts.contains { $0.blocks(transport, from: source, to: target) }
    }

    /// Whether a connection can be made: both ways have to be open.
    func isStreamOpen(_ one: Int, _ other: Int) -> Bool {
        isOpen(.tcp, from: one, to: other) && isOpen(.tcp, from: other, to: one)
    }

    /// The delay in microseconds of each delivered copy of a packet.
    ///
    /// Empty if it is lost.
    func arrivals(from source: Int, to target: Int, using random: inout SeededRandomGenerator) -> [Int64] {
        guard isOpen(.udp, from: source, to: target) else { return [] }
        if quality.loss > 0, random.nextFraction() < quality.loss { return [] }
        var arrivals = [delay(using: &random)]
        if quality.duplication > 0, random.nextFraction() < quality.duplication {
            arrivals.append(delay(using: &random) * 3)
        }
        return arrivals
    }

    func connectionOutcome(from source: Int, to target: Int, using random: inout SeededRandomGenerator)
        -> ConnectionOutcome
    {
        guard isStreamOpen(source, target) else { return .blocked }
        // Connecting takes a round trip before the request begins.
        let request = pick(quality.delay, using: &random) * 3
        let response = pick(quality.delay, using: &random)
        guard quality.streamFailures > 0, random.nextFraction() < quality.streamFailures else {
            return .delivered(request: request, response: response)
        }
        switch random.nextIntBelow(4) {
        case 0: return .refused(after: request)
        case 1: return .delivered(request: request, response: nil)
        case 2: return .delivered(request: request + 900_000, response: response + 500_000)
        default: return .blocked
        }
    }

    private func delay(using random: inout SeededRandomGenerator) -> Int64 {
        let isStraggler = quality.straggling > 0 && random.nextFraction() < quality.straggling
        return pick(isStraggler ? quality.stragglerDelay : quality.delay, using: &random)
    }

    private func pick(_ range: ClosedRange<Int64>, using random: inout SeededRandomGenerator) -> Int64 {
        range.lowerBound + Int64(random.nextIntBelow(Int(range.upperBound - range.lowerBound) + 1))
    }
}
