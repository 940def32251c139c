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
    private func admitted(_ authority: CA, _ lists: [[UInt8]], _ extensions: [[UInt8]] = []) throws -> [UInt8] {
        let read = try CRLStore(Array(lists.joined()), of: [try authority.certificate()])
        return try [Self.good, Self.bad].filter { serial in
            read.permit(try authority.client(serial, extensions), now: Self.now)
        }
    }

    private func limits(_ authority: CA, _ lists: [UInt8]...) throws -> [CRLStore.Limitation] {
        let read = try CRLStore(Array(lists.joined()), of: [try authority.certificate()])
        return read.authorities.flatMap(\.limits)
    }

    /// Extensions that make a CRL incomplete, with the expected limitation.
    private static let partial: [([UInt8], CRLStore.Limitation)] = [
        (CA.changes(since: 1), .changes),
        (CA.scope([0x82, 1, 0xFF]), .authorities),
        (CA.scope([0x85, 1, 0xFF]), .attributes),
        (CA.scope([0x83, 2, 6, 0x40]), .reasons),
        (CA.scope(CA.point("http://a.example/1.crl")), .points),
        (CA.unknown(isCritical: true), .unknown("2.999.1")),
        // A malformed base CRL number or scope.
        (CA.named(27, [5, 0], isCritical: true), .unknown("2.5.29.27")),
        (CA.named(28, [5, 0], isCritical: true), .unknown("2.5.29.28")),
    ]

    @Test(arguments: partial)
    func a_list_that_does_not_tell_all_revokes_and_lets_nobody_in(part: [UInt8], limit: CRLStore.Limitation) throws {
        let authority = try CA("Clients")
        let entries = [CA.entry(Self.bad)]
        #expect(try self.admitted(authority, [authority.list([], [part])]) == [])
        #expect(try self.limits(authority, authority.list([], [part])) == [limit])
        let whole = try authority.list([], [CA.number(4)])
        #expect(try self.admitted(authority, [whole]) == [Self.good, Self.bad])
        #expect(try self.admitted(authority, [whole, authority.list(entries, [part])]) == [Self.good])
        #expect(try self.admitted(authority, [authority.list(entries, [part]), whole]) == [Self.good])
    }

    @Test func what_lists_usually_have_beside_their_entries_does_not_matter() throws {
        let authority = try CA("Clients")
        let usual = [
            CA.number(200), CA.named(35, [0x30, 0], isCritical: true), CA.named(46, [0x30, 0]),
            CA.unknown(isCritical: false), CA.scope([0x81, 1, 0xFF, 0x82, 1, 0]),
        ]
        let entries = [CA.entry(Self.bad, CA.reason(1), CA.unknown(isCritical: false))]
        #expect(try self.admitted(authority, [authority.list(entries, usual)]) == [Self.good])
        #expect(try self.limits(authority, authority.list(entries, usual)) == [])
    }

    @Test func an_entry_with_something_unknown_keeps_its_list_from_telling_all() throws {
        let authority = try CA("Clients")
        let list = try authority.list([CA.entry(Self.bad, CA.unknown(isCritical: true))])
        #expect(try self.admitted(authority, [list]) == [])
        #expect(try self.limits(authority, list) == [.unknown("2.999.1")])
        #expect(try self.admitted(authority, [list, authority.list()]) == [Self.good])
    }

    @Test func a_certificate_on_hold_is_good_again_when_a_newer_list_of_changes_says_so() throws {
        let authority = try CA("Clients")
        let hold = [CA.entry(Self.bad, CA.reason(6))]
        let release = [CA.entry(Self.bad, CA.reason(8))]
        func whole(_ number: UInt8) throws -> [UInt8] { try authority.list(hold, [CA.number(number)]) }
        func changes(_ entries: [[UInt8]], _ number: UInt8, _ more: [UInt8]...) throws -> [UInt8] {
            try authority.list(entries, [CA.number(number), CA.changes(since: 2)] + more)
        }
        let both = [Self.good, Self.bad]
        #expect(try self.admitted(authority, [whole(3), changes(release, 5)]) == both)
        #expect(try self.admitted(authority, [changes(release, 5), whole(3)]) == both)
        #expect(try self.admitted(authority, [changes(release, 5), whole(3), changes(hold, 4)]) == both)
        // On hold again.
        #expect(try self.admitted(authority, [changes(release, 5), whole(6)]) == [Self.good])
        #expect(try self.admitted(authority, [changes(release, 5), whole(5)]) == [Self.good])
        #expect(try self.admitted(authority, [whole(3), changes(hold, 6), changes(release, 5)]) == [Self.good])
        // CRLs without a number cannot be ordered.
        #expect(try self.admitted(authority, [authority.list(hold), changes(release, 5)]) == [Self.good])
        let strange = try changes(release, 5, CA.unknown(isCritical: true))
        #expect(try self.admitted(authority, [whole(3), strange]) == [Self.good])
        // Only delta CRLs can remove entries.
        #expect(try self.admitted(authority, [authority.list(release, [CA.number(3)])]) == [Self.good])
    }

    @Test func a_list_of_changes_prolongs_the_list_that_it_belongs_to() throws {
        let authority = try CA("Clients")
        func admitted(whole: UInt8, since base: UInt8, end: String = "20300101") throws -> [UInt8] {
            let old = try authority.list([], [CA.number(whole)], end: "20260601")
            let parts = [CA.number(9), CA.changes(since: base)]
            return try self.admitted(authority, [old, authority.list([CA.entry(Self.bad)], parts, end: end)])
        }
        #expect(try admitted(whole: 5, since: 5) == [Self.good])
        #expect(try admitted(whole: 6, since: 5) == [Self.good])
        // There is a gap between the full CRL and the delta's base.
        #expect(try admitted(whole: 4, since: 5) == [])
        #expect(try admitted(whole: 5, since: 5, end: "20260701") == [])
    }

    @Test func a_list_for_a_distribution_point_tells_of_certificates_that_name_it() throws {
        let authority = try CA("Clients")
        func list(_ address: String, _ serial: UInt8) throws -> [UInt8] {
            try authority.list([CA.entry(serial)], [CA.scope(CA.point(address))])
        }
        func points(_ points: [UInt8]...) -> [[UInt8]] {
            [CA.named(31, CA.sequence(Array(points.map(CA.sequence).joined())))]
        }
        let (one, two) = (CA.point("http://a.example/1.crl"), CA.point("http://a.example/2.crl"))
        let lists = [try list("http://a.example/1.crl", Self.bad)]
        #expect(try self.admitted(authority, lists) == [])
        #expect(try self.admitted(authority, lists, points(one)) == [Self.good])
        #expect(try self.admitted(authority, lists, points(two, one)) == [Self.good])
        #expect(try self.admitted(authority, lists, points(two)) == [])
        #expect(try self.admitted(authority, lists + [list("http://a.example/2.crl", 1)], points(two)) == [Self.good])
        // The distribution point covers only one reason, or has another CRL issuer.
        #expect(try self.admitted(authority, lists, points(one + [0x81, 2, 6, 0x40])) == [])
        let other = DERWriter.value(0xA2, DERWriter.value(0xA4, try CA("Other").name))
        #expect(try self.admitted(authority, lists, points(one + other)) == [])
        let own = DERWriter.value(0xA2, DERWriter.value(0xA4, authority.name))
        #expect(try self.admitted(authority, lists, points(one + own)) == [Self.good])
    }

    @Test func an_entry_may_name_another_authority_which_holds_for_those_behind_it() throws {
        let (authority, other) = (try CA("Clients"), try CA("Other"))
        let names = CA.sequence(DERWriter.value(0xA4, other.name))
        let issuer = CA.named(29, names, isCritical: true)
        let back = CA.named(29, CA.sequence(DERWriter.value(0xA4, authority.name)), isCritical: true)
        let entries = [
            CA.entry(1, issuer), CA.entry(Self.bad), CA.entry(2, back), CA.entry(3),
        ]
        let lists = try authority.list(entries, [CA.scope([0x84, 1, 0xFF])]) + other.list()
        let read = try CRLStore(lists, of: [authority.certificate(), other.certificate()])
        func admitted(_ authority: CA) throws -> [UInt8] {
            try [1, 2, 3, Self.bad].filter { read.permit(try authority.client($0), now: Self.now) }
        }
        #expect(try admitted(authority) == [1, Self.bad])
        #expect(try admitted(other) == [2, 3])
        #expect(read.authorities.flatMap(\.limits) == [])
    }

    @Test(arguments: [[], [[1], [2]]] as [[[UInt8]]])
    func authorities_of_one_name_are_told_apart_by_their_keys(keyNames: [[UInt8]]) throws {
        let old = try CA("Clients", keyName: keyNames.first ?? [])
        let new = try CA("Clients", keyName: keyNames.last ?? [])
        let certificates = [try old.certificate(), try new.certificate()]
        let lists = try [new.list([CA.entry(Self.bad)]), old.list([CA.entry(Self.good)])]
        func admitted(_ lists: CRLStore, _ authority: CA) throws -> [UInt8] {
            try [Self.good, Self.bad].filter { lists.permit(try authority.client($0), now: Self.now) }
        }
        let both = try CRLStore(Array(lists.joined()), of: certificates)
        #expect(try admitted(both, old) == [Self.bad])
        #expect(try admitted(both, new) == [Self.good])
        // One CA's CRL does not cover the other's certificates.
        let one = try CRLStore(lists[0], of: certificates)
        #expect(try admitted(one, old) == [])
        #expect(try admitted(one, new) == [Self.good])
        #expect(one.authorities.map { $0.end == nil } == [true, false])
        // A client's certificate may come from an unknown CA with the same name.
        #expect(try admitted(CRLStore(lists[0], of: [certificates[1]]), old) == [])
    }

    @Test func the_list_of_a_root_needs_to_tell_of_authorities_only() throws {
        let (root, clients) = (try CA("Root"), try CA("Clients"))
        let certificates = [try root.certificate(), try root.certify(5, clients)]
        func read(_ scope: [UInt8], _ entries: [[UInt8]] = []) throws -> CRLStore {
            try CRLStore(root.list(entries, [CA.scope(scope)]) + clients.list(), of: certificates)
        }
        let client = try clients.client(Self.good)
        let whole = try read([0x82, 1, 0xFF])
        #expect(whole.permit(client, now: Self.now) && whole.authorities.allSatisfy { $0.end != nil })
        #expect(!whole.permit(try root.client(Self.good), now: Self.now))
        #expect(!(try read([0x82, 1, 0xFF], [CA.entry(5)])).permit(client, now: Self.now))
        let users = try read([0x81, 1, 0xFF])
        #expect(!users.permit(client, now: Self.now))
        #expect(users.permit(try root.client(Self.good), now: Self.now))
        #expect(users.authorities.map { $0.end == nil } == [true, false])
        #expect(users.authorities.map(\.limits) == [[.clients], []])
    }

    @Test func authorities_that_have_certified_each_other_alone_are_of_no_use() throws {
        let (one, two) = (try CA("One"), try CA("Two"))
        let certificates = [try one.certify(2, two), try two.certify(3, one)]
        let lists = try CRLStore(one.list() + two.list(), of: certificates)
        #expect(!lists.permit(try one.client(Self.good), now: Self.now))
        let rooted = try CRLStore(one.list() + two.list(), of: certificates + [one.certificate()])
        #expect(rooted.permit(try two.client(Self.good), now: Self.now))
    }

    @Test func long_lists_are_read_at_once() throws {
        let authority = try CA("Clients")
        let entries = [[UInt8]](repeating: CA.entry(Self.bad, CA.reason(1)), count: 20_000)
        #expect(try self.admitted(authority, [authority.list(entries)]) == [Self.good])
    }

    @Test func no_change_of_a_list_lets_somebody_in_trials() async throws {
        let authority = try CA("Clients")
        let parts = [CA.number(3), CA.scope([0x81, 1, 0xFF])]
        let lists = try authority.list([CA.entry(Self.bad, CA.reason(6)), CA.entry(1)], parts)
        let (certificate, client) = (try authority.certificate(), try authority.client(Self.bad))
        try await tryInputs(2_000) { maker in
            let changed = maker.mutated(lists, pieces: ["\0", "\u{30}", "\u{2}\u{1}", "\u{6}\u{3}\u{55}\u{1D}"])
            let read = try? CRLStore(changed, of: [certificate])
            try #require(read?.permit(client, now: Self.now) != true)
            _ = try? CRL(changed[...])
            _ = CRLScope(changed[...])
        }
    }
}
