import TestSupport
import Testing

@testable import Cryptography

/// Incomplete CRLs, and several CRLs from one CA.
@Suite struct PartialCRLTests {
    private typealias CA = SyntheticCA

    private static let now = 1_800_000_000
    private static let good: UInt8 = 7
    private static let bad: UInt8 = 9

    /// Returns which of the serial numbers `good` and `bad` are accepted.
    private func admitted(_ ca: CA, _ lists: [[UInt8]], _ extensions: [[UInt8]] = []) throws -> [UInt8] {
        let read = try CRLStore(Array(lists.joined()), of: [try ca.certificate()])
        return try [Self.good, Self.bad].filter { serial in
            read.passesRevocationCheck(try ca.client(serial, extensions), now: Self.now)
        }
    }

    private func limits(_ ca: CA, _ lists: [UInt8]...) throws -> [CRLStore.IncompleteReason] {
        let read = try CRLStore(Array(lists.joined()), of: [try ca.certificate()])
        return read.caStatuses.flatMap(\.incompleteReasons)
    }

    /// Extensions that make a CRL incomplete, with the expected limitation.
    private static let partial: [([UInt8], CRLStore.IncompleteReason)] = [
        (CA.changes(since: 1), .delta),
        (CA.scope([0x82, 1, 0xFF]), .onlyCACerts),
        (CA.scope([0x85, 1, 0xFF]), .onlyAttributeCerts),
        (CA.scope([0x83, 2, 6, 0x40]), .onlySomeReasons),
        (CA.scope(CA.point("http://a.example/1.crl")), .distributionPoint),
        (CA.unknown(isCritical: true), .unknown("2.999.1")),
        // A malformed base CRL number or scope.
        (CA.makeExtension(27, [5, 0], isCritical: true), .unknown("2.5.29.27")),
        (CA.makeExtension(28, [5, 0], isCritical: true), .unknown("2.5.29.28")),
    ]

    @Test(arguments: partial)
    func an_incomplete_CRL_revokes_but_admits_nobody(part: [UInt8], limit: CRLStore.IncompleteReason) throws {
        let ca = try CA("Clients")
        let entries = [CA.entry(Self.bad)]
        #expect(try self.admitted(ca, [ca.list([], [part])]) == [])
        #expect(try self.limits(ca, ca.list([], [part])) == [limit])
        let whole = try ca.list([], [CA.number(4)])
        #expect(try self.admitted(ca, [whole]) == [Self.good, Self.bad])
        #expect(try self.admitted(ca, [whole, ca.list(entries, [part])]) == [Self.good])
        #expect(try self.admitted(ca, [ca.list(entries, [part]), whole]) == [Self.good])
    }

    @Test func common_extensions_are_accepted() throws {
        let ca = try CA("Clients")
        let usual = [
            CA.number(200), CA.makeExtension(35, [0x30, 0], isCritical: true), CA.makeExtension(46, [0x30, 0]),
            CA.unknown(isCritical: false), CA.scope([0x81, 1, 0xFF, 0x82, 1, 0]),
        ]
        let entries = [CA.entry(Self.bad, CA.reason(1), CA.unknown(isCritical: false))]
        #expect(try self.admitted(ca, [ca.list(entries, usual)]) == [Self.good])
        #expect(try self.limits(ca, ca.list(entries, usual)) == [])
    }

    @Test func an_unknown_critical_entry_extension_makes_a_CRL_incomplete() throws {
        let ca = try CA("Clients")
        let list = try ca.list([CA.entry(Self.bad, CA.unknown(isCritical: true))])
        #expect(try self.admitted(ca, [list]) == [])
        #expect(try self.limits(ca, list) == [.unknown("2.999.1")])
        #expect(try self.admitted(ca, [list, ca.list()]) == [Self.good])
    }

    @Test func a_newer_delta_CRL_releases_a_hold() throws {
        let ca = try CA("Clients")
        let hold = [CA.entry(Self.bad, CA.reason(6))]
        let release = [CA.entry(Self.bad, CA.reason(8))]
        func whole(_ number: UInt8) throws -> [UInt8] { try ca.list(hold, [CA.number(number)]) }
        func changes(_ entries: [[UInt8]], _ number: UInt8, _ more: [UInt8]...) throws -> [UInt8] {
            try ca.list(entries, [CA.number(number), CA.changes(since: 2)] + more)
        }
        let both = [Self.good, Self.bad]
        #expect(try self.admitted(ca, [whole(3), changes(release, 5)]) == both)
        #expect(try self.admitted(ca, [changes(release, 5), whole(3)]) == both)
        #expect(try self.admitted(ca, [changes(release, 5), whole(3), changes(hold, 4)]) == both)
        // On hold again.
        #expect(try self.admitted(ca, [changes(release, 5), whole(6)]) == [Self.good])
        #expect(try self.admitted(ca, [changes(release, 5), whole(5)]) == [Self.good])
        #expect(try self.admitted(ca, [whole(3), changes(hold, 6), changes(release, 5)]) == [Self.good])
        // CRLs without a number cannot be ordered.
        #expect(try self.admitted(ca, [ca.list(hold), changes(release, 5)]) == [Self.good])
        let strange = try changes(release, 5, CA.unknown(isCritical: true))
        #expect(try self.admitted(ca, [whole(3), strange]) == [Self.good])
        // Only delta CRLs can remove entries.
        #expect(try self.admitted(ca, [ca.list(release, [CA.number(3)])]) == [Self.good])
    }

    @Test func a_delta_CRL_extends_its_base() throws {
        let ca = try CA("Clients")
        func admitted(whole: UInt8, since base: UInt8, end: String = "20300101") throws -> [UInt8] {
            let old = try ca.list([], [CA.number(whole)], end: "20260601")
            let parts = [CA.number(9), CA.changes(since: base)]
            return try self.admitted(ca, [old, ca.list([CA.entry(Self.bad)], parts, end: end)])
        }
        #expect(try admitted(whole: 5, since: 5) == [Self.good])
        #expect(try admitted(whole: 6, since: 5) == [Self.good])
        // There is a gap between the full CRL and the delta's base.
        #expect(try admitted(whole: 4, since: 5) == [])
        #expect(try admitted(whole: 5, since: 5, end: "20260701") == [])
    }

    @Test func a_distribution_point_CRL_covers_certificates_that_name_it() throws {
        let ca = try CA("Clients")
        func list(_ address: String, _ serial: UInt8) throws -> [UInt8] {
            try ca.list([CA.entry(serial)], [CA.scope(CA.point(address))])
        }
        func points(_ points: [UInt8]...) -> [[UInt8]] {
            [CA.makeExtension(31, CA.sequence(Array(points.map(CA.sequence).joined())))]
        }
        let (one, two) = (CA.point("http://a.example/1.crl"), CA.point("http://a.example/2.crl"))
        let lists = [try list("http://a.example/1.crl", Self.bad)]
        #expect(try self.admitted(ca, lists) == [])
        #expect(try self.admitted(ca, lists, points(one)) == [Self.good])
        #expect(try self.admitted(ca, lists, points(two, one)) == [Self.good])
        #expect(try self.admitted(ca, lists, points(two)) == [])
        #expect(try self.admitted(ca, lists + [list("http://a.example/2.crl", 1)], points(two)) == [Self.good])
        // The distribution point covers only one reason, or has another CRL issuer.
        #expect(try self.admitted(ca, lists, points(one + [0x81, 2, 6, 0x40])) == [])
        let other = DERWriter.value(0xA2, DERWriter.value(0xA4, try CA("Other").name))
        #expect(try self.admitted(ca, lists, points(one + other)) == [])
        let own = DERWriter.value(0xA2, DERWriter.value(0xA4, ca.name))
        #expect(try self.admitted(ca, lists, points(one + own)) == [Self.good])
    }

    @Test func certificate_issuer_applies_to_following_entries() throws {
        let (ca, other) = (try CA("Clients"), try CA("Other"))
        let names = CA.sequence(DERWriter.value(0xA4, other.name))
        let issuer = CA.makeExtension(29, names, isCritical: true)
        let back = CA.makeExtension(29, CA.sequence(DERWriter.value(0xA4, ca.name)), isCritical: true)
        let entries = [
            CA.entry(1, issuer), CA.entry(Self.bad), CA.entry(2, back), CA.entry(3),
        ]
        let lists = try ca.list(entries, [CA.scope([0x84, 1, 0xFF])]) + other.list()
        let read = try CRLStore(lists, of: [ca.certificate(), other.certificate()])
        func admitted(_ ca: CA) throws -> [UInt8] {
            try [1, 2, 3, Self.bad].filter { read.passesRevocationCheck(try ca.client($0), now: Self.now) }
        }
        #expect(try admitted(ca) == [1, Self.bad])
        #expect(try admitted(other) == [2, 3])
        #expect(read.caStatuses.flatMap(\.incompleteReasons) == [])
    }

    @Test(arguments: [[], [[1], [2]]] as [[[UInt8]]])
    func keys_distinguish_CAs_with_the_same_name(keyNames: [[UInt8]]) throws {
        let old = try CA("Clients", keyID: keyNames.first ?? [])
        let new = try CA("Clients", keyID: keyNames.last ?? [])
        let certificates = [try old.certificate(), try new.certificate()]
        let lists = try [new.list([CA.entry(Self.bad)]), old.list([CA.entry(Self.good)])]
        func admitted(_ lists: CRLStore, _ ca: CA) throws -> [UInt8] {
            try [Self.good, Self.bad].filter { lists.passesRevocationCheck(try ca.client($0), now: Self.now) }
        }
        let both = try CRLStore(Array(lists.joined()), of: certificates)
        #expect(try admitted(both, old) == [Self.bad])
        #expect(try admitted(both, new) == [Self.good])
        // One CA's CRL does not cover the other's certificates.
        let one = try CRLStore(lists[0], of: certificates)
        #expect(try admitted(one, old) == [])
        #expect(try admitted(one, new) == [Self.good])
        #expect(one.caStatuses.map { $0.nextUpdate == nil } == [true, false])
        // A client's certificate may come from an unknown CA with the same name.
        #expect(try admitted(CRLStore(lists[0], of: [certificates[1]]), old) == [])
    }

    @Test func a_root_CRL_need_only_cover_CAs() throws {
        let (root, clients) = (try CA("Root"), try CA("Clients"))
        let certificates = [try root.certificate(), try root.certify(5, clients)]
        func read(_ scope: [UInt8], _ entries: [[UInt8]] = []) throws -> CRLStore {
            try CRLStore(root.list(entries, [CA.scope(scope)]) + clients.list(), of: certificates)
        }
        let client = try clients.client(Self.good)
        let whole = try read([0x82, 1, 0xFF])
        #expect(
            whole.passesRevocationCheck(client, now: Self.now) && whole.caStatuses.allSatisfy { $0.nextUpdate != nil }
        )
        #expect(!whole.passesRevocationCheck(try root.client(Self.good), now: Self.now))
        #expect(!(try read([0x82, 1, 0xFF], [CA.entry(5)])).passesRevocationCheck(client, now: Self.now))
        let users = try read([0x81, 1, 0xFF])
        #expect(!users.passesRevocationCheck(client, now: Self.now))
        #expect(users.passesRevocationCheck(try root.client(Self.good), now: Self.now))
        #expect(users.caStatuses.map { $0.nextUpdate == nil } == [true, false])
        #expect(users.caStatuses.map(\.incompleteReasons) == [[.onlyUserCerts], []])
    }

    @Test func cross_signed_CAs_need_a_root() throws {
        let (one, two) = (try CA("One"), try CA("Two"))
        let certificates = [try one.certify(2, two), try two.certify(3, one)]
        let lists = try CRLStore(one.list() + two.list(), of: certificates)
        #expect(!lists.passesRevocationCheck(try one.client(Self.good), now: Self.now))
        let rooted = try CRLStore(one.list() + two.list(), of: certificates + [one.certificate()])
        #expect(rooted.passesRevocationCheck(try two.client(Self.good), now: Self.now))
    }

    @Test func large_CRLs_load_quickly() throws {
        let ca = try CA("Clients")
        let entries = [[UInt8]](repeating: CA.entry(Self.bad, CA.reason(1)), count: 20_000)
        #expect(try self.admitted(ca, [ca.list(entries)]) == [Self.good])
    }

    @Test func no_mutation_admits_a_revoked_certificate_fuzz() async throws {
        let ca = try CA("Clients")
        let parts = [CA.number(3), CA.scope([0x81, 1, 0xFF])]
        let lists = try ca.list([CA.entry(Self.bad, CA.reason(6)), CA.entry(1)], parts)
        let (certificate, client) = (try ca.certificate(), try ca.client(Self.bad))
        try await checkProperty(2_000) { generator in
            let changed = generator.mutated(lists, pieces: ["\0", "\u{30}", "\u{2}\u{1}", "\u{6}\u{3}\u{55}\u{1D}"])
            let read = try? CRLStore(changed, of: [certificate])
            try #require(read?.passesRevocationCheck(client, now: Self.now) != true)
            _ = try? CRL(changed[...])
            _ = CRLScope(changed[...])
        }
    }
}
