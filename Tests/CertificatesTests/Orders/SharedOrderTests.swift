import Base
import TestTraits
import Testing

@testable import Certificates

/// Cluster simulations, each run with many random seeds.
@Suite struct SharedOrderTests {
    private static let seeds: [UInt64] = Simulations.cases(1...40)
    private static let names = (1...30).map { "n\($0).test" }

    private func started(_ seed: UInt64, names: [String] = Self.names) -> SimulatedCluster {
        var cluster = SimulatedCluster(count: 3, seed: seed)
        for node in 0..<3 { cluster.start(node, names: names) }
        return cluster
    }

    /// Whether all nodes use one certificate for each name.
    private func agrees(_ cluster: SimulatedCluster, names: [String] = Self.names) -> Bool {
        let published = cluster.nodes.filter(\.isUp).map(\.published.certificates)
        return published.allSatisfy { $0 == published[0] && $0.count == names.count }
    }

    @Test(arguments: seeds) func nodes_that_begin_together_order_each_certificate_once(seed: UInt64) {
        var cluster = started(seed)
        cluster.run(.seconds(90))
        #expect(agrees(cluster))
        #expect(cluster.orders.count == Self.names.count + 1)
        #expect(cluster.orders.values.allSatisfy { $0 == 1 }, "\(cluster.orders.filter { $0.value != 1 })")
    }

    /// A name's first-ranked member may be busy for longer than the next one waits, so both may claim it.
    @Test(arguments: Simulations.cases(1...10 as ClosedRange<UInt64>))
    func names_beyond_the_concurrency_limit_are_ordered_once(
        seed: UInt64
    ) {
        let names = (1...200).map { "n\($0).test" }
        var cluster = started(seed, names: names)
        cluster.run(.seconds(200))
        #expect(agrees(cluster, names: names))
        #expect(cluster.orders.values.allSatisfy { $0 == 1 }, "\(cluster.orders.filter { $0.value != 1 })")
    }

    @Test(arguments: seeds) func another_node_resumes_the_orders_of_a_dead_node(seed: UInt64) {
        var cluster = started(seed)
        // Each seed kills the node at a different point.
        cluster.run(.milliseconds(Int64(4_000 + seed * 100)))
        cluster.kill(Int(seed % 3))
        cluster.run(.seconds(120))
        #expect(agrees(cluster))
        // Orders that the dead node placed but had not yet replicated may be placed again.
        let orders = cluster.orders.values.reduce(0, +)
        #expect(orders <= Self.names.count + 1 + CertificateIssuanceStateMachine.maxConcurrentJobs, "\(orders)")
    }

    @Test(arguments: seeds) func partitions_order_once_each_and_converge_after_healing(seed: UInt64) {
        var cluster = started(seed)
        cluster.run(.seconds(90))
        cluster.partition([0, 0, 1])
        cluster.run(.seconds(10))
        for node in [0, 2] { cluster.deliver(node, .renewalRequested("n7.test")) }
        cluster.run(.seconds(60))
        #expect(!agrees(cluster))
        #expect(cluster.orders["n7.test"] == 3)
        let ends = cluster.nodes.compactMap { $0.published.certificates["n7.test"]?.notAfter }
        cluster.partition([0, 0, 0])
        cluster.run(.seconds(60))
        #expect(agrees(cluster))
        #expect(cluster.orders["n7.test"] == 3)
        #expect(cluster.nodes[0].published.certificates["n7.test"]?.notAfter == ends.max())
    }

    @Test func certificates_are_there_at_once_when_all_nodes_restart() {
        var cluster = started(1)
        cluster.run(.seconds(90))
        let before = cluster.nodes[0].published.certificates
        for node in 0..<3 { cluster.kill(node) }
        for node in 0..<3 {
            cluster.start(node, names: Self.names)
            #expect(cluster.nodes[node].published.certificates == before)
        }
        cluster.run(.seconds(90))
        #expect(cluster.orders.values.allSatisfy { $0 == 1 })
    }

    @Test(.long) func certificates_are_renewed_once_after_two_thirds_of_their_time() {
        var cluster = started(2)
        cluster.run(.seconds(55 * 86_400))
        #expect(cluster.orders["n1.test"] == 1)
        cluster.run(.seconds(6 * 86_400))
        #expect(cluster.orders.allSatisfy { $0.value == ($0.key.isEmpty ? 1 : 2) })
        #expect(agrees(cluster))
    }

    @Test func a_wrong_clock_renews_nothing() {
        var cluster = started(3)
        cluster.run(.seconds(90))
        for (node, error) in [(0, 400 * 86_400), (1, -400 * 86_400)] {
            cluster.kill(node)
            cluster.nodes[node].clockError = error
            cluster.start(node, names: Self.names)
        }
        cluster.run(.seconds(3_600))
        #expect(cluster.orders.values.allSatisfy { $0 == 1 })
        #expect(agrees(cluster))
    }

    @Test func a_failing_name_backs_off_without_blocking_others() {
        var cluster = SimulatedCluster(count: 3, seed: 4)
        cluster.broken = ["n3.test"]
        for node in 0..<3 { cluster.start(node, names: Self.names) }
        cluster.run(.seconds(90))
        #expect(cluster.nodes[1].published.certificates.count == Self.names.count - 1)
        cluster.run(.seconds(3_600))
        // At 0, 1, 5 and 21 minutes.
        #expect(cluster.orders["n3.test"] == 4)
        let status = cluster.nodes[2].machine.statuses.first { $0.name == "n3.test" }
        #expect(status?.failures == 4)
        #expect(status?.error == "no address")
        cluster.broken = []
        cluster.deliver(1, .renewalRequested("n3.test"))
        cluster.run(.seconds(60))
        #expect(agrees(cluster))
    }

    @Test func a_forced_renewal_persists_until_it_succeeds() {
        var cluster = started(8, names: ["a.test"])
        cluster.run(.seconds(30))
        let before = cluster.nodes[0].published.certificates
        cluster.broken = ["a.test"]
        cluster.deliver(1, .renewalRequested("a.test"))
        cluster.run(.seconds(30))
        #expect(cluster.nodes[0].published.certificates == before)
        #expect(cluster.nodes[2].machine.domainsWithFailedOrder == ["a.test"])
        cluster.broken = []
        cluster.run(.seconds(90))
        #expect(cluster.nodes[0].published.certificates != before)
        #expect(cluster.nodes[2].machine.domainsWithFailedOrder == [] && cluster.orders["a.test"] == 3)
        cluster.run(.seconds(3_600))
        #expect(cluster.orders["a.test"] == 3)
    }

    @Test func an_order_is_not_taken_over_during_slow_dns_propagation() {
        var cluster = SimulatedCluster(count: 3, seed: 10)
        cluster.propagation = ["a.test": .seconds(3_600)]
        for node in 0..<3 { cluster.start(node, names: ["a.test"]) }
        cluster.run(.seconds(3_700))
        #expect(cluster.attempts["a.test"]?.count == 1)
        #expect(agrees(cluster, names: ["a.test"]))
    }

    @Test func a_new_email_address_is_sent_without_an_order() {
        var cluster = SimulatedCluster(count: 3, seed: 16)
        for node in 0..<3 { cluster.start(node, names: ["a.test"], email: "old@a.test") }
        cluster.run(.seconds(60))
        #expect(cluster.emails == [])
        for node in 0..<3 {
            cluster.deliver(
                node,
                .configured(.init(acmeDirectoryURL: SimulatedCluster.authority, names: ["a.test"], email: "new@a.test"))
            )
            cluster.run(.seconds(10))
        }
        #expect(cluster.emails == ["new@a.test"])
        #expect(cluster.orders["a.test"] == 1)
    }

    @Test(arguments: seeds) func a_name_and_its_wildcard_are_validated_sequentially(seed: UInt64) {
        let names = ["*.a.test", "*.b.test x.test", "a.test", "b.test", "c.test x.test"]
        var cluster = SimulatedCluster(count: 3, seed: seed)
        cluster.usesDNS = true
        for node in 0..<3 { cluster.start(node, names: names) }
        cluster.run(.seconds(120))
        #expect(cluster.collisions == [])
        #expect(agrees(cluster, names: names))
        #expect(cluster.orders.values.allSatisfy { $0 == 1 })
    }

    @Test func names_keep_their_certificates_until_a_combined_one_is_issued() {
        var cluster = SimulatedCluster(count: 1, seed: 18)
        cluster.start(0, names: ["a.test", "b.test"])
        cluster.run(.seconds(60))
        cluster.broken = ["a.test b.test"]
        let together = ["a.test b.test"]
        cluster.deliver(0, .configured(.init(acmeDirectoryURL: SimulatedCluster.authority, names: together)))
        #expect(cluster.nodes[0].published.certificates.keys.sorted() == ["a.test", "b.test"])
        #expect(cluster.nodes[0].machine.domainsWithoutCertificate == together)
        cluster.run(.seconds(20))
        cluster.broken = []
        cluster.deliver(0, .renewalRequested("b.test"))
        cluster.run(.seconds(60))
        #expect(cluster.nodes[0].published.certificates.keys.sorted() == together)
        cluster.deliver(
            0,
            .configured(.init(acmeDirectoryURL: SimulatedCluster.authority, names: ["b.test", "c.test"]))
        )
        #expect(cluster.nodes[0].published.certificates["b.test"] != nil)
    }

    @Test func a_duration_splits_into_intervals_and_a_remainder() {
        #expect(Duration.seconds(7).split(intoIntervalsOf: .seconds(3)) == [.seconds(3), .seconds(3), .seconds(1)])
        #expect(Duration.zero.split(intoIntervalsOf: .seconds(3)) == [])
    }

    @Test func a_node_that_joins_has_all_certificates_before_it_is_ready() {
        var cluster = SimulatedCluster(count: 2, seed: 5)
        cluster.start(0, names: Self.names)
        cluster.run(.seconds(90))
        cluster.start(1, names: Self.names)
        while !cluster.nodes[1].machine.hasCompletedInitialSync { cluster.run(.milliseconds(1)) }
        #expect(cluster.nodes[1].published == cluster.nodes[0].published)
    }

    @Test func a_node_without_a_cluster_begins_at_once() {
        var cluster = SimulatedCluster(count: 1, seed: 6, isShared: false)
        cluster.start(0, names: ["a.test"])
        cluster.run(.seconds(8))
        #expect(cluster.nodes[0].published.certificates.count == 1)
    }

    /// Records come from files and other members, so any number may be in them.
    @Test(arguments: [Int.min, -1, .max - 1, .max]) func records_with_extreme_numbers_do_not_crash(number: Int) {
        let job = ACMEJob(acmeDirectoryURL: SimulatedCluster.authority, name: "a.test")
        let certificate = { (notBefore: Int, notAfter: Int) in
            """
            {"name":"a.test","chain":"","key":"","notBefore":\(notBefore),"notAfter":\(notAfter),"issuer":"",\
            "identifier":"","account":""}
            """
        }
        let texts = [
            (job.certificateRecordKey, certificate(number, 0)), (job.certificateRecordKey, certificate(0, number)),
            (job.orderStateRecordKey, #"{"failures":\#(number)}"#),
            (job.orderStateRecordKey, #"{"failures":0,"retryAt":\#(number)}"#),
            (job.orderStateRecordKey, #"{"failures":0,"renewAt":\#(number)}"#),
        ]
        for (subject, text) in texts {
            for generation in [1, UInt64.max] {
                var cluster = SimulatedCluster(count: 1, seed: 9, isShared: false)
                cluster.nodes[0].disk = [.init(subject: subject, generation: generation, tieBreaker: .max, text: text)]
                cluster.broken = ["a.test"]
                cluster.start(0, names: ["a.test"])
                cluster.run(.seconds(30))
                cluster.broken = []
                cluster.deliver(0, .renewalRequested("a.test"))
                cluster.run(.seconds(30))
                let now = SimulatedCluster.beginning
                #expect(cluster.nodes[0].published.certificates["a.test"]?.notAfter ?? 0 > now, "\(text)")
            }
        }
    }

    @Test func challenge_responses_reach_all_nodes_before_validation() {
        var cluster = started(7, names: ["a.test"])
        while cluster.nodes.allSatisfy({ $0.published.keyAuthorizations.isEmpty }) { cluster.run(.milliseconds(1)) }
        cluster.run(.milliseconds(200))
        #expect(cluster.nodes.allSatisfy { $0.published.keyAuthorizations == ["token a.test": "answer"] })
    }

    @Test(arguments: [true, false])
    func failure_of_an_order_that_another_member_finished_is_withdrawn(failsBeforeSync: Bool) throws {
        var cluster = SimulatedCluster(count: 2, seed: 5)
        cluster.usesDNS = true
        cluster.propagation = ["a.test": .seconds(100_000)]
        for node in 0..<2 { cluster.start(node, names: ["a.test"]) }
        cluster.run(.seconds(60))
        let job = ACMEJob(acmeDirectoryURL: SimulatedCluster.authority, name: "a.test")
        let paused = try #require(cluster.nodes.firstIndex { $0.machine.settingsHashByRunningJob[job] != nil })
        cluster.propagation = [:]
        cluster.partition([0, 1])
        cluster.run(.seconds(120))
        try #require(cluster.nodes[1 - paused].published.certificates["a.test"] != nil)
        cluster.partition([0, 0])
        if !failsBeforeSync { cluster.run(.seconds(60)) }
        cluster.deliver(paused, .ended(job, .failed(.init(text: "the order is already valid"))))
        cluster.run(.seconds(50))
        #expect(cluster.nodes.allSatisfy { $0.machine.domainsWithFailedOrder.isEmpty })
    }
}

@Suite struct RecordTests {
    private func record(_ subject: String, _ generation: UInt64, rank: UInt64 = 0, _ text: String = "{}")
        -> ReplicatedACMERecord
    {
        ReplicatedACMERecord(subject: subject, generation: generation, tieBreaker: rank, text: text)
    }

    @Test func records_converge_in_any_arrival_order() {
        let records = [
            record("a", 1, "x"), record("a", 2, rank: 5), record("a", 2, rank: 9), record("a", 2, rank: 9, "~"),
        ]
        var digests: Set<UInt64> = []
        for turn in records.indices {
            var store = CertificateRecordStore()
            for record in records[turn...] + records[..<turn] { _ = store.storeIfNewer(record) }
            #expect(store.records["a"] == records[3])
            digests.insert(store.digest)
        }
        #expect(digests.count == 1)
    }

    @Test func a_pull_returns_missing_records_up_to_the_size_limit() {
        var store = CertificateRecordStore()
        for number in 0..<5 { _ = store.storeIfNewer(record("s\(number)", 1, String(repeating: "x", count: 1_000))) }
        let request = CertificateSyncCodec.encodeRequest(knownHashes: [store.recordHashes[0]])
        let known = CertificateSyncCodec.decodeRequest(request)
        #expect(known == [store.recordHashes[0]])
        #expect(store.missingRecords(knownHashes: known, maxSize: 1 << 20).count == 4)
        #expect(store.missingRecords(knownHashes: known, maxSize: 2_500).count == 2)
        #expect(store.missingRecords(knownHashes: known, maxSize: 1).count == 1)
    }

    @Test func a_file_round_trips_and_keeps_unknown_lines() throws {
        let later = Array("something that only a later release writes".utf8)
        let text = CertificateStateFileContents(
            records: [record("a", 1), record("b", 7, "line\nline")],
            unknownLines: [later]
        )
        let read = try CertificateStateFileContents(text.serializedBytes)
        #expect(read == text)
        for index in text.serializedBytes.indices {
            var changed = text.serializedBytes
            changed[index] ^= 1
            #expect(throws: StateFile.FormatError.self) { try CertificateStateFileContents(changed) }
        }
        #expect(throws: StateFile.FormatError.damaged) { try CertificateStateFileContents([]) }
    }
}
