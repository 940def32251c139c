import Testing

@testable import Certificates

/// When certificates are renewed, and what must not prevent that.
@Suite struct RenewalTests {
    private let day: Int = 86_400
    private let job = ACMEJob(acmeDirectoryURL: SimulatedCluster.authority, name: "a.test")

    private func started(count: Int = 1, _ prepare: (inout SimulatedCluster) -> Void = { _ in }) -> SimulatedCluster {
        var cluster = SimulatedCluster(count: count, seed: 21)
        cluster.ca.life = 45 * day
        prepare(&cluster)
        for node in 0..<count { cluster.start(node, names: ["a.test"]) }
        cluster.run(.seconds(45))
        return cluster
    }

    private func secondsUntilOrder(_ cluster: SimulatedCluster) -> Int {
        (cluster.nodes[0].machine.dueTime(of: job) ?? 0) - cluster.time
    }

    private func served(_ cluster: SimulatedCluster) -> Set<String?> {
        Set(cluster.nodes.map { $0.published.certificates["a.test"]?.identifier })
    }

    /// A certificate record, with its validity in days from the start of the simulation.
    private func record(serial: Int, days: ClosedRange<Int>, generation: UInt64) -> ReplicatedACMERecord {
        let start: Int = SimulatedCluster.beginning
        let validity: ClosedRange<Int> = (start + days.lowerBound * day)...(start + days.upperBound * day)
        let json: [UInt8] = CanonicalJSON.encode(SimulatedCA.certificate("a.test", serial: serial, validity: validity))
        let text = String(decoding: json, as: UTF8.self)
        return .init(subject: job.certificateRecordKey, generation: generation, tieBreaker: 0, text: text)
    }

    private func orderState(_ text: String) -> ReplicatedACMERecord {
        .init(subject: job.orderStateRecordKey, generation: 99, tieBreaker: 0, text: text)
    }

    // MARK: Scheduling

    @Test(arguments: ["names", "CA", "ACME"]) func claims_end_with_their_configuration(removed: String) {
        var cluster = started(count: 2)
        cluster.hang(1, isDetected: false)
        cluster.reload(0, names: (0..<30).map { "n\($0).test" })
        cluster.run(.seconds(1))
        #expect(cluster.nodes[0].machine.claimTimeByJob.count == CertificateIssuanceStateMachine.maxConcurrentJobs)
        var desired = removed == "ACME" ? nil : cluster.nodes[0].machine.desired
        if removed == "CA" { desired?.acmeDirectoryURL = "https://other.test" } else { desired?.names = [] }
        cluster.deliver(0, .configured(desired))
        #expect(cluster.nodes[0].machine.orderStates.allSatisfy { $0.key.isAccountJob || $0.value.owner == nil })
    }

    @Test func members_that_were_paused_with_claims_order_once() {
        var cluster = started(count: 2)
        cluster.hang(1, isDetected: false)
        for node in 0..<2 {
            cluster.nodes[node].isHung = false
            cluster.reload(node, names: ["b.test"])
            while cluster.nodes[node].machine.claimTimeByJob.isEmpty { cluster.run(.seconds(1)) }
            cluster.hang(node, isDetected: false)
        }
        cluster.run(.seconds(600))
        for node in 0..<2 { cluster.resume(node) }
        cluster.run(.seconds(60))
        #expect(cluster.orders["b.test"] == 1)
    }

    @Test func names_that_keep_timing_out_starve_no_other() {
        var cluster = started()
        let slow: [String] = (0..<24).map { "n\($0).test" }
        cluster.stuck = Set(slow)
        for name in slow { cluster.propagation[name] = .seconds(3_600) }
        cluster.reload(0, names: slow + ["z.test"])
        cluster.run(.seconds(4 * 3_600))
        #expect(cluster.nodes[0].published.certificates["z.test"] != nil)
    }

    @Test(arguments: 0..<3) func one_member_that_reaches_the_ca_is_enough(connected: Int) {
        var cluster = started(count: 3) { for node in 0..<3 { $0.nodes[node].canReachCA = node == connected } }
        cluster.run(.seconds(3_600))
        #expect(served(cluster) == ["a.1"])
    }

    @Test(arguments: [true, false]) func only_an_order_without_an_attempt_is_overdue(isBlocked: Bool) {
        var (cluster, monitor) = (started(), OverdueOrderMonitor())
        let slow: [String] = (0..<(isBlocked ? 8 : 7)).map { "n\($0).test" }
        for name in slow { cluster.propagation[name] = .seconds(5_000) }
        cluster.broken = ["a.test"]
        cluster.reload(0, names: slow + ["a.test"])
        cluster.run(.seconds(5))
        cluster.deliver(0, .renewalRequested("a.test"))
        for minute in 0..<180 {
            let overdue: [String] = monitor.overdueNames(in: cluster.nodes[0].machine, at: cluster.moment(0))
            #expect(overdue == (isBlocked && (60...83).contains(minute) ? ["a.test"] : []), "minute \(minute)")
            cluster.run(.seconds(60))
        }
    }

    // MARK: Old disks

    @Test(arguments: [-90 ... -45, -44...1, -3 ... -2] as [ClosedRange<Int>], [1, 2])
    func an_old_disk_displaces_nothing_and_causes_no_order(days: ClosedRange<Int>, count: Int) {
        let stale = orderState(#"{"failures":3,"error":"old","renewAt":\#(SimulatedCluster.beginning - 60 * day)}"#)
        let cluster = started(count: count) {
            $0.nodes[0].disk = [record(serial: 70, days: -5...40, generation: 1)]
            $0.nodes[count - 1].disk += [record(serial: 71, days: days, generation: 9), stale]
        }
        #expect(served(cluster) == ["a.70"] && cluster.orders["a.test"] == nil)
        // The record must also win by its generation alone.
        #expect(cluster.nodes[0].disk.contains { $0.subject == job.certificateRecordKey && $0.generation == 10 })
        #expect(cluster.nodes[0].machine.domainsWithFailedOrder == [])
    }

    @Test func an_expired_certificate_does_not_displace_a_valid_substitute() {
        var substitute = record(serial: 70, days: -5...40, generation: 1)
        substitute.subject = ACMEJob(acmeDirectoryURL: "https://other.test", name: "a.test").certificateRecordKey
        let cluster = started {
            $0.ca.fault = .down
            $0.nodes[0].disk = [substitute, record(serial: 71, days: -90 ... -45, generation: 1)]
        }
        #expect(served(cluster) == ["a.70"])
    }

    @Test(arguments: [0, 8], 0..<2) func a_shorter_lifetime_replaces_a_longer_one(daysAhead: Int, node: Int) {
        var cluster = started(count: 2) {
            $0.ca.life = 6 * day
            $0.nodes[node].clockError = daysAhead * day
            $0.nodes[0].disk = [record(serial: 70, days: -70...20, generation: 1)]
        }
        cluster.run(.seconds(600))
        #expect(served(cluster) == ["a.1"] || daysAhead > 0 && served(cluster) == ["a.2"])
    }

    @Test func a_backdated_and_shorter_successor_is_not_undone() {
        var cluster = started(count: 2)
        (cluster.ca.life, cluster.ca.backdating) = (day, 3_600)
        cluster.deliver(0, .renewalRequested("a.test"))
        cluster.run(.seconds(60))
        #expect(served(cluster) == ["a.2"])
    }

    @Test(arguments: [50, -1]) func an_expired_or_postdated_certificate_is_a_failure(ageInDays: Int) {
        var cluster = started()
        cluster.ca.backdating = ageInDays * day
        cluster.deliver(0, .renewalRequested("a.test"))
        cluster.run(.seconds(30))
        #expect(served(cluster) == ["a.1"] && cluster.nodes[0].machine.domainsWithFailedOrder == ["a.test"])
    }

    @Test func a_resumed_order_whose_certificate_has_expired_is_replaced_at_once() {
        var cluster = started { $0.ca.fault = .keyInChain }
        cluster.kill(0)
        cluster.run(.seconds(50 * day))
        cluster.ca.fault = nil
        cluster.start(0, names: ["a.test"])
        cluster.run(.seconds(30))
        #expect(served(cluster) == ["a.2"])
    }

    // MARK: Backoffs

    @Test(arguments: [true, false]) func a_backoff_of_0_4_0_lasts_until_the_settings_change(restarts: Bool) {
        let state = orderState(#"{"failures":1,"retryAt":\#(SimulatedCluster.beginning + 7_200),"tried":["1f"]}"#)
        var cluster = started(count: restarts ? 1 : 2) { $0.nodes[0].disk = [state] }
        cluster.reload(0, names: ["a.test", "b.test"])
        cluster.run(.seconds(600))
        #expect(cluster.orders["a.test"] == nil && cluster.orders["b.test"] == 1)
        if restarts {
            cluster.start(0, names: ["a.test"], settings: "new")
        } else {
            cluster.deliver(
                0,
                .configured(.init(acmeDirectoryURL: job.acmeDirectoryURL, names: ["a.test"], settingsHash: "new"))
            )
        }
        cluster.run(.seconds(60))
        #expect(cluster.orders["a.test"] == 1)
    }

    @Test(arguments: [(45, 2, 2), (45, 2_000, 168), (6, 2_000, 72), (1, 2_000, 24)])
    func retry_after_is_obeyed_within_limits(days: Int, requestedHours: Int, hours: Int) {
        var cluster = started { $0.ca.life = days * day }
        cluster.ca.fault = .rateLimited(seconds: requestedHours * 3_600)
        cluster.deliver(0, .renewalRequested("a.test"))
        cluster.run(.seconds(5))
        #expect(abs(secondsUntilOrder(cluster) - hours * 3_600) < 60)
    }

    @Test func a_backoff_from_a_wrong_clock_lasts_an_hour() {
        let state = orderState(#"{"failures":1,"retryAt":\#(SimulatedCluster.beginning + 400 * day)}"#)
        var cluster = started { $0.nodes[0].disk = [state] }
        #expect(served(cluster) == [nil])
        cluster.run(.seconds(3_600))
        #expect(served(cluster) == ["a.1"])
    }

    // MARK: Renewal information

    @Test func endless_recalls_back_off_across_restarts() {
        var cluster = started { $0.ca.renewalInfo = .recallAll }
        #expect(cluster.orders["a.test"] == 2)
        for _ in 0..<7 {
            cluster.start(0, names: ["a.test"])
            cluster.run(.seconds(day))
        }
        #expect(cluster.orders["a.test"] == 5)
        cluster.ca.renewalInfo = .normal
        cluster.run(.seconds(8 * day))
        cluster.ca.recalled = ["a.5", "a.6"]
        cluster.run(.seconds(7 * 3_600))
        #expect(served(cluster) == ["a.7"])
    }

    @Test func backdated_certificates_neither_loop_nor_expire() {
        var cluster = started { ($0.ca.life, $0.ca.backdating) = (4_200, 3_600) }
        for _ in 0..<30 {
            cluster.run(.seconds(60))
            #expect(cluster.nodes[0].published.certificates["a.test"]?.isValid(at: cluster.time) == true)
        }
        #expect(cluster.orders["a.test", default: 0] < 16)
    }

    @Test(
        arguments: [(.missing, 9, 44...50), (.empty, 10, 61...66), (.afterExpiry, 45, 89...90)]
            as [(SimulatedCA.RenewalInfo, Int, ClosedRange<Int>)]
    )
    func an_unusable_window_is_replaced(info: SimulatedCA.RenewalInfo, days: Int, percent: ClosedRange<Int>) {
        let cluster = started { ($0.ca.renewalInfo, $0.ca.life) = (info, days * day) }
        #expect(percent.contains(secondsUntilOrder(cluster) * 100 / (days * day)))
    }

    @Test func only_temporary_errors_are_polled_again_soon() {
        var cluster = started(count: 3) { $0.ca.renewalInfo = .unavailable }
        cluster.run(.seconds(7 * 3_600))
        let times: [Int] = cluster.ca.pollTimes
        let minutes: [Int] = zip(times, times.dropFirst()).map { ($1 - $0) / 60 }
        #expect(minutes == [1, 2, 4, 8, 16, 360])
        for status in [200, 404] {
            let info = ACMERenewalInfo(.init(status: status, retryAfter: .seconds(1)))
            #expect(info.pollDelay(afterRetries: 0) == .seconds(21_600))
        }
    }

    @Test func a_late_recall_of_the_previous_certificate_is_ignored() throws {
        var cluster = started()
        cluster.ca.recalled = ["a.0"]
        let previous = try #require(SimulatedCA.certificate("a.test", serial: 0, validity: 0...1))
        let info: ACMERenewalInfo = cluster.ca.poll(previous, at: cluster.time)
        cluster.deliver(0, .renewalInfoReceived(job, info, certificateID: "a.0"))
        #expect(secondsUntilOrder(cluster) > day)
    }

    // MARK: Chains

    @Test func a_chain_holds_only_certificates() {
        let (certificate, key) = (SimulatedCA.certificatePEM, SimulatedCA.keyPEM)
        #expect(ACMESyntax.validateChain(certificate + Array("\r\nIssuer: CN=ca\n".utf8) + certificate) == nil)
        let disguised: [UInt8] = key.replacing(Array("PRIVATE KEY".utf8), with: Array("CERTIFICATE".utf8))
        for block in [key, disguised, Array(certificate.prefix(100))] {
            #expect(ACMESyntax.validateChain(certificate + block) != nil)
            #expect(ACMESyntax.validateChain(block + certificate) != nil)
        }
    }

    @Test func a_rejected_chain_is_downloaded_again_without_a_duplicate() {
        var cluster = started { $0.ca.fault = .keyInChain }
        #expect(served(cluster) == [nil])
        cluster.ca.fault = nil
        cluster.run(.seconds(60))
        #expect(served(cluster) == ["a.1"])
    }
}
