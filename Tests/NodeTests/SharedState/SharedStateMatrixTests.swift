import FoundationEssentials
import TestTraits
import Testing

@testable import Harness
@testable import Node

/// Takes every ``SharedStateKind`` through each way in which hosts come and go.
///
/// A new kind does not compile until ``StateProbe`` can change and observe it.
@Suite("Shared state while hosts come and go", .sockets)
struct SharedStateMatrixTests {
    enum Event: CaseIterable {
        case burstOfJoiners, allHostsReplaced, newName, staleDisk, clonedImage, fullRestart
    }

    @Test("a node has every kind of state when it becomes ready", .serialized, arguments: Event.allCases)
    func matrix(event: Event) async throws {
        try await TestFleet.run { fleet in
            let first = try await fleet.start("first")
            try await first.node.untilReady()
            let state = try await fleet.probe.changeAll(round: 1, at: first)
            switch event {
            case .burstOfJoiners: try await self.burst(fleet, first, state)
            case .allHostsReplaced: try await self.replaceAll(fleet, first, state)
            case .newName: try await self.rename(fleet, first, state)
            case .staleDisk: try await self.returnWithStaleDisk(fleet, first, state)
            case .clonedImage: try await self.clone(fleet, first)
            case .fullRestart: try await self.restartAll(fleet, first, state)
            }
        }
    }

    /// The first two joiners find only each other, until the third connects them to the cluster.
    private func burst(_ fleet: TestFleet, _ first: TestHost, _ state: StateProbe.State) async throws {
        let silent = try Backend { $0.waitForEnd() }
        defer { silent.stop() }
        let one = try await fleet.start("one", seeds: [silent.address])
        let two = try await fleet.start("two", seeds: [one.address])
        async let early: Void = fleet.probe.expect(state, at: [one, two])
        let three = try await fleet.start("three", seeds: [two.address, first.address])
        try await fleet.probe.expect(state, at: [three])
        try await early
    }

    private func replaceAll(_ fleet: TestFleet, _ first: TestHost, _ state: StateProbe.State) async throws {
        var old = first
        for name in ["second", "third"] {
            let new = try await fleet.start(name, seeds: [old.address])
            try await fleet.probe.expect(state, at: [new])
            try await old.stop()
            old = new
        }
    }

    /// The second round lifts what the first has set, and the first name's files must not bring it back.
    private func rename(_ fleet: TestFleet, _ first: TestHost, _ state: StateProbe.State) async throws {
        try await first.stop()
        let second = try await fleet.start("second", directory: first.directory)
        try await fleet.probe.expect(state.stored, at: [second])
        let later = try await fleet.probe.changeAll(round: 2, at: second)
        try await second.stop()
        try await fleet.probe.expect(later.stored, at: [try await fleet.start("third", directory: first.directory)])
    }

    private func returnWithStaleDisk(_ fleet: TestFleet, _ first: TestHost, _ state: StateProbe.State) async throws {
        let serving = try await fleet.start("serving", seeds: [first.address])
        try await fleet.probe.expect(state, at: [serving])
        try await first.stop()
        let later = try await fleet.probe.changeAll(round: 2, at: serving)
        let returned = try await fleet.start("first", seeds: [serving.address], directory: first.directory)
        try await fleet.probe.expect(later, at: [returned])
        try await fleet.probe.expect(later, at: [serving])
    }

    private func clone(_ fleet: TestFleet, _ first: TestHost) async throws {
        try await first.stop()
        let images = [fleet.makePath(), fleet.makePath()]
        for image in images { try FileManager.default.copyItem(atPath: first.directory, toPath: image) }
        let original = try await fleet.start("first", directory: first.directory)
        try await original.node.untilReady()
        let later = try await fleet.probe.changeAll(round: 2, at: original)
        let renamed = try await fleet.start("clone", seeds: [original.address], directory: images[0])
        try await fleet.probe.expect(later, at: [renamed])
        let namesake = try await fleet.start("clone", seeds: [original.address], directory: images[1])
        try await fleet.probe.expect(later, at: [namesake])
        try await fleet.probe.expect(later, at: [original])
    }

    private func restartAll(_ fleet: TestFleet, _ first: TestHost, _ state: StateProbe.State) async throws {
        let second = try await fleet.start("second", seeds: [first.address])
        try await fleet.probe.expect(state, at: [second])
        for host in [second, first] { try await host.stop() }
        // The node that only copied the state starts first, and alone.
        let alone = try await fleet.start("second", directory: second.directory)
        try await fleet.probe.expect(state.stored, at: [alone])
        let other = try await fleet.start("first", seeds: [alone.address], directory: first.directory)
        try await fleet.probe.expect(state.stored, at: [other])
    }
}

extension StateProbe.State {
    /// The kinds that are declared to survive when no node runs.
    fileprivate var stored: Self { self.filter { !$0.key.prefixes.isEmpty } }
}
