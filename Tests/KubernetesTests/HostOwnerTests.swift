import ApusConfiguration
import Base
import FoundationEssentials
import Testing

@testable import Kubernetes

@Suite("Each host belongs to one namespace") struct HostOwnerTests {
    private static let token: String = "/.well-known/acme-challenge/Tok_en-1"
    private static let shop: String = "web.80@a.shop"

    private var world: KubernetesFixture
    private var year: Int = 2_000

    init() throws { world = try KubernetesFixture() }

    /// Creates an Ingress that is newer than all before it, even deleted ones.
    private mutating func create(
        _ key: String,
        _ annotations: [String: String] = [:],
        host: String = "a.test",
        path: String = "/"
    ) throws {
        try world.ingress(key, annotations, host: host, path: path)
        year += 1
        world.objects.ingresses[key]?.metadata.creationTimestamp = "\(year)-01-01T00:00:00Z"
    }

    private mutating func delete(_ key: String) { world.objects.set(Ingress?.none, forKey: key) }

    private mutating func contest() throws {
        try create("shop/a")
        try create("other/a", path: "/login")
        #expect(world.join().targets == [Self.shop])
    }

    @Test mutating func aForeignPathIsRejectedWithTheWayBack() throws {
        try contest()
        try create("shop/api", path: "/api")
        let outcome = world.join()
        try #require(outcome.targets == ["web.80@api.shop", Self.shop] && outcome.diagnostics.count == 1)
        #expect(
            outcome.diagnostics[0].hasPrefix("ingress other/a: error: spec.rules: a.test belongs to the namespace shop")
        )
        #expect(outcome.diagnostics[0].contains("kubernetes.exclusive_hosts: false"))
    }

    @Test mutating func anAliasIsReservedToo() throws {
        try create("shop/a", ["server-alias": "b.test"])
        try create("other/a", host: "b.test", path: "/login")
        #expect(world.join().targets == [Self.shop, Self.shop])
    }

    @Test mutating func aWildcardReservesNoExactHost() throws {
        try create("shop/a", host: "*.a.test")
        try create("other/a", host: "b.a.test")
        let outcome = world.join()
        #expect(outcome.targets == ["web.80@a.other", Self.shop] && outcome.diagnostics == [])
    }

    @Test("a solver is served without taking the host", arguments: [false, true])
    mutating func solver(isOlder: Bool) throws {
        if !isOlder { try create("shop/a") }
        try create("other/a", ["use-regex": "true", "app-root": "/x"], path: Self.token)
        _ = world.join()
        if isOlder { try create("shop/a") }
        let outcome = world.join()
        #expect(outcome.targets == ["web.80@a.other", Self.shop] && outcome.diagnostics == [])
        #expect(outcome.routes[0].match.path == .prefix(Self.token))
        #expect("\(outcome.routes[0].requestHeaders)".lowercased().contains("cookie"))
    }

    @Test mutating func aSolverLeavesTheRestToAWildcard() throws {
        try create("shop/a", host: "*.a.test")
        try create("other/a", host: "b.a.test", path: Self.token)
        #expect(world.join().targets == ["web.80@a.other", Self.shop])
    }

    @Test(arguments: ["/x|/login", "/../../login", "/.*", "s"])
    mutating func aPathThatOnlyResemblesASolversIsRejected(suffix: String) throws {
        try create("shop/a")
        try create("other/a", ["use-regex": "true"], path: "/.well-known/acme-challenge" + suffix)
        let outcome = world.join()
        #expect(outcome.targets == [Self.shop] && outcome.diagnostics.count == 1)
    }

    @Test mutating func anExplicitTrueAdmitsNoSolver() throws {
        world = try KubernetesFixture(", exclusive_hosts: true")
        try create("shop/a")
        try create("other/a", path: Self.token)
        #expect(world.join().targets == [Self.shop])
    }

    @Test mutating func aRecreatedIngressKeepsItsHost() throws {
        try contest()
        delete("shop/a")
        world.objects.pendingChanges.requiresFullTranslation = true
        let between = world.join()
        #expect(between.targets == [] && between.diagnostics.map { $0.contains("recreate this Ingress") } == [true])
        world.advanceTime(to: HostOwnerTable.holdSeconds - 1)
        try create("shop/a")
        #expect(world.join().targets == [Self.shop])
        world.advanceTime(to: 100 * HostOwnerTable.holdSeconds)
        #expect(world.join().targets == [Self.shop])
    }

    @Test mutating func anOlderIngressThatIsEditedTakesNoHost() throws {
        try create("other/a", host: "b.test")
        try create("shop/a")
        _ = world.join()
        var edited: Ingress? = world.objects.ingresses["other/a"]
        edited?.spec.rules?[0].host = "a.test"
        world.objects.set(edited, forKey: "other/a")
        #expect(world.join().targets == [Self.shop])
    }

    @Test mutating func aReservationEnds() throws {
        try contest()
        delete("shop/a")
        _ = world.join()
        world.advanceTime(to: HostOwnerTable.holdSeconds)
        #expect(world.objects.pendingChanges.affectsHostOwners)
        #expect(world.join().targets == ["web.80@a.other"] && world.hostReservations.isEmpty)
    }

    @Test("a host moves to a new Ingress at once, and not to a rejected one later")
    mutating func move() throws {
        try contest()
        delete("shop/a")
        _ = world.join()
        try create("new/a")
        #expect(world.join().targets == ["web.80@a.new"])
        world.advanceTime(to: HostOwnerTable.holdSeconds)
        #expect(world.join().targets == ["web.80@a.new"])
    }

    @Test mutating func reservationsSurviveARestart() async throws {
        try contest()
        let file: URL = URL.temporaryDirectory.appending(path: "hosts-\(UUID()).json")
        defer { try? FileManager.default.removeItem(at: file) }
        let (before, after) = (HostReservationStore(path: file.path), HostReservationStore(path: file.path))
        before.publish(world.hostReservations)
        await before.save(reportingTo: StateFileProblems())
        try create("shop/a")
        await after.load()
        var restarted = try KubernetesFixture()
        restarted.objects = world.objects
        restarted.adopt(try #require(after.takeReceived()))
        #expect(restarted.join().targets == [Self.shop])
    }

    @Test func onlyAContestedHostNeedsTheDisk() async {
        let (store, problems) = (HostReservationStore(path: "/nonexistent/hosts.json"), StateFileProblems())
        store.publish(["a.test": HostReservation(namespace: "shop", expiry: 1)])
        await store.save(reportingTo: problems)
        #expect(problems.errors == [])
        store.publish(["a.test": HostReservation(namespace: "shop", newestRejectedTime: 1)])
        await store.save(reportingTo: problems)
        #expect(problems.errors.count == 1)
    }

    @Test func onlyAStartingNodeFollowsAStaleMember() throws {
        let (stale, new) = (HostReservationStore(path: "", startTime: 1), HostReservationStore(path: "", startTime: 2))
        stale.publish(["a.test": HostReservation(namespace: "shop")])
        let responses: [String: [UInt8]] = ["a": try #require(stale.response(isInSync: false))]
        new.receive(responses, ownName: "b")
        #expect(new.takeReceived()?.count == 1)
        new.publish([:])
        new.receive(responses, ownName: "b")
        #expect(new.takeReceived() == nil)
    }

    @Test func membersFollowTheOneThatHasRunLongest() {
        let stores: [HostReservationStore] = (0..<3).map { HostReservationStore(path: "", startTime: $0) }
        for (index, store) in stores.enumerated() { store.publish(["a.test": HostReservation(namespace: "n\(index)")]) }
        for (index, store) in stores.enumerated() {
            var responses: [String: [UInt8]] = ["damaged": [1]]
            for other in stores.indices where other != index {
                responses["\(9 - other)"] = stores[other].response(isInSync: true)
            }
            store.receive(responses, ownName: "\(9 - index)")
        }
        #expect(stores.map { $0.takeReceived()?["a.test"]?.namespace } == [nil, "n0", "n0"])
    }
}
