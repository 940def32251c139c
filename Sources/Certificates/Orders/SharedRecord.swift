import Base
import Cryptography

/// A record that all members share: an account, a certificate, or the state of an order.
///
/// Of two records about one subject the higher one wins, on every node and in whatever order they arrive. So members agree by
/// exchanging their records, even after a partition, and no clock is involved.
struct SharedRecord: Codable, Sendable, Hashable {
    /// What the record is about, such as `certificate AUTHORITY NAME`.
    var subject: String
    /// One more than the generation of the record that this one replaced.
    var generation: UInt64
    /// Decides between two records of one generation.
    ///
    /// For a certificate it is the expiry, so the one that is valid longer wins.
    var rank: UInt64
    /// The contents as JSON.
    var text: String

    private enum CodingKeys: String, CodingKey {
        case subject = "subject"
        case generation = "generation"
        case rank = "rank"
        case text = "text"
    }

    /// Whether it replaces another one about the same subject.
    func wins(over other: SharedRecord) -> Bool {
        (generation, rank, text) > (other.generation, other.rank, other.text)
    }

    /// A hash that is the same on every node.
    var hash: UInt64 {
        let bytes = Array("\(subject)\n\(generation) \(rank)\n\(text)".utf8)
        return SHA256.hash(bytes).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}

/// One member's copy of the shared records.
struct RecordStore: Sendable {
    /// Records at most.
    ///
    /// A name has two with each authority, so this is enough for 15,000 names.
    static let countMax = 30_000
    /// Bytes of a record's text, at most.
    static let textMax = 64 << 10
    /// The highest generation that is accepted, so that there is always a next one.
    static let generationMax: UInt64 = 1 << 62

    private(set) var records: [String: SharedRecord] = [:]
    private var hashes: [String: UInt64] = [:]
    /// A hash over all records that does not depend on their order.
    private(set) var digest: UInt64 = 0

    /// Stores a record, unless the present one about the subject wins, or a limit is reached.
    ///
    /// - Returns: Whether the record was stored.
    mutating func store(_ record: SharedRecord) -> Bool {
        guard record.subject.utf8.count <= 2_048, record.text.utf8.count <= Self.textMax,
            record.generation <= Self.generationMax
        else { return false }
        if let present = records[record.subject] {
            guard record.wins(over: present) else { return false }
        } else if records.count >= Self.countMax {
            return false
        }
        let hash = record.hash
        digest = digest &- (hashes[record.subject] ?? 0) &+ hash
        records[record.subject] = record
        hashes[record.subject] = hash
        return true
    }

    /// The hash of the record about a subject; nil when there is none.
    func hash(of subject: String) -> UInt64? { hashes[subject] }

    var fingerprints: [UInt64] { Array(hashes.values) }

    /// Records whose hashes are not among these, as many as fit into an answer.
    func missing(from known: Set<UInt64>, sizeMax: Int) -> [SharedRecord] {
        var (size, missing) = (0, [SharedRecord]())
        for (subject, hash) in hashes.sorted(by: { $0.key < $1.key }) where !known.contains(hash) {
            guard let record = records[subject] else { continue }
            size += record.text.utf8.count + subject.utf8.count + 100
            guard size <= sizeMax || missing.isEmpty else { return missing }
            missing.append(record)
        }
        return missing
    }
}

/// The messages by which members exchange records.
enum RecordExchange {
    /// Bytes of an answer at most, unless a single record is larger.
    static let sizeMax = 1 << 20

    /// The question: the hashes of the records that the asker has, eight bytes each.
    static func question(having hashes: [UInt64]) -> [UInt8] {
        hashes.flatMap { hash in (0..<8).map { UInt8(truncatingIfNeeded: hash >> ($0 * 8)) } }
    }

    static func hashes(of question: [UInt8]) -> Set<UInt64> {
        var hashes: Set<UInt64> = []
        for start in stride(from: 0, to: question.count - 7, by: 8) {
            var hash: UInt64 = 0
            for byte in question[start..<start + 8].reversed() { hash = hash << 8 | UInt64(byte) }
            hashes.insert(hash)
        }
        return hashes
    }

    /// The records in an answer; nil when it is not valid.
    static func records(of answer: [UInt8]) -> [SharedRecord]? {
        JSONText.decode([SharedRecord].self, from: answer)
    }
}

/// Something that one member does for the whole cluster: ordering a certificate, or creating the account.
struct CertificateJob: Hashable, Sendable, Comparable {
    /// The directory of the authority.
    var authority: String
    /// The name that gets a certificate, or several with spaces in between; empty for the account at the authority.
    var name: String

    /// By authority, then by name; an account goes first.
    static func < (one: Self, other: Self) -> Bool {
        (one.authority, one.name) < (other.authority, other.name)
    }

    var isAccount: Bool { name.isEmpty }
    var names: [String] { Self.names(of: name) }
    /// The names below which DNS records prove them: `example.com` for `*.example.com`, too.
    var places: Set<String> { Set(names.map { $0.hasPrefix("*.") ? String($0.dropFirst(2)) : $0 }) }

    static func names(of text: String) -> [String] { text.split(separator: " ").map(String.init) }

    var courseSubject: String { "course \(authority) \(name)" }
    var certificateSubject: String { "certificate \(authority) \(name)" }
}

/// The cluster's account at an authority.
struct SharedAccount: Codable, Sendable, Equatable {
    /// The private key in PEM.
    var key: String
    var url: String
    /// The email address that the authority has; nil for none, and where a member of an earlier release wrote the record.
    var email: String?

    private enum CodingKeys: String, CodingKey {
        case key = "key"
        case url = "url"
        case email = "email"
    }

    /// The thumbprint of the account's public key; nil when the key is not valid.
    var thumbprint: String? { SigningKey(pem: Array(key.utf8)).map { AccountKey(key: $0, url: url).thumbprint } }

    static func subject(_ authority: String) -> String { "account \(authority)" }

    /// The contents of the record after the authority has closed the account: no release reads them as an account.
    ///
    /// Records are never removed.
    static let closed: [String: String] = [:]
}

struct IssuedCertificate: Codable, Sendable, Equatable {
    /// The name that it was ordered for, or several with spaces in between.
    var name: String
    /// The certificate and its intermediate certificates, in PEM.
    var chain: String
    /// The private key in PEM.
    var key: String
    /// From when it is valid, in seconds since 1970.
    var notBefore: Int
    /// Until when it is valid, in seconds since 1970.
    var notAfter: Int
    var issuer: String
    /// The certificate's identifier, which RFC 9773 defines.
    var identifier: String
    /// The URL of the account that ordered it.
    var account: String
    /// The way in which the name was proved, as ACME calls it; the next order begins with it.
    var proof: String?

    private enum CodingKeys: String, CodingKey {
        case name = "name"
        case chain = "chain"
        case key = "key"
        case notBefore = "notBefore"
        case notAfter = "notAfter"
        case issuer = "issuer"
        case identifier = "identifier"
        case account = "account"
        case proof = "proof"
    }

    /// Reads an issued certificate; nil when it does not match this name and this key.
    init?(name: String, chain: [UInt8], key: SigningKey, account: String) {
        guard let facts = CertificateFacts(pem: chain, key: key), facts.notAfter > facts.notBefore,
            Set(facts.names.map(\.text)).isSuperset(of: CertificateJob.names(of: name))
        else { return nil }
        self.name = name
        self.chain = String(decoding: chain, as: UTF8.self)
        self.key = String(decoding: key.pem, as: UTF8.self)
        self.notBefore = facts.notBefore
        self.notAfter = facts.notAfter
        self.issuer = facts.issuer
        self.identifier = "\(Base64.text(of: facts.authorityKey, as: .url)).\(Base64.text(of: facts.serial, as: .url))"
        self.account = account
    }

    /// When to renew if the authority suggests no time: after two thirds of the certificate's life.
    ///
    /// Up to a twentieth of its life is subtracted, a different part for each name, so that many certificates are not renewed at
    /// once.
    var renewal: Int {
        let life = max(0, notAfter - notBefore)
        return notBefore + life * 2 / 3 - life / 20 * Int(Spread.number(name, notAfter) % 1_000) / 1_000
    }
}

/// The state of the current order for a name, or of the last one.
struct Course: Codable, Sendable, Equatable {
    /// The member that has claimed the job; nil when none has.
    var owner: String?
    var order: String?
    /// The key that the certificate will have.
    var key: String?
    /// The tokens that the authority will ask for, with the responses.
    var answers: [String: String]?
    /// Attempts that failed in a row.
    var failures = 0
    /// Why the last attempt failed.
    var error: String?
    /// The earliest time for the next attempt, in seconds since 1970.
    var retryAt: Int?
    /// The settings (``CertificateMachine/Wish/settings``) with which attempts failed, the last ones at the end.
    ///
    /// nil where a member of an earlier release wrote the record: then the pause holds whatever the settings are.
    var tried: [String]?
    /// When the authority wants the certificate to be renewed.
    var renewAt: Int?
    /// Whether an operator wants a new certificate at once.
    var isRequested: Bool?

    private enum CodingKeys: String, CodingKey {
        case owner = "owner"
        case order = "order"
        case key = "key"
        case answers = "answers"
        case failures = "failures"
        case error = "error"
        case retryAt = "retryAt"
        case tried = "tried"
        case renewAt = "renewAt"
        case isRequested = "isRequested"
    }
}

/// Times in a record, in seconds since 1970, that can be added and subtracted without an overflow.
private let usableTimes = -(1 << 40)...(1 << 40)

extension IssuedCertificate {
    /// Reads the contents of a record; nil when they are not valid.
    init?(record text: [UInt8]) {
        guard let certificate = JSONText.decode(Self.self, from: text),
            usableTimes.contains(certificate.notBefore), usableTimes.contains(certificate.notAfter)
        else { return nil }
        self = certificate
    }
}

extension SharedAccount {
    /// Reads the contents of a record; nil when they are not valid, or stand for no account.
    init?(record text: [UInt8]) {
        guard let account = JSONText.decode(Self.self, from: text) else { return nil }
        self = account
    }
}

extension Course {
    /// Reads the contents of a record; nil when they are not valid.
    init?(record text: [UInt8]) {
        guard let course = JSONText.decode(Self.self, from: text), (0...1 << 40).contains(course.failures),
            [course.retryAt, course.renewAt].allSatisfy({ $0.map(usableTimes.contains) ?? true })
        else { return nil }
        self = course
    }
}

/// Evenly distributed numbers that are the same on every node.
enum Spread {
    static func number(_ text: String, _ number: Int = 0) -> UInt64 {
        SHA256.hash(Array("\(text) \(number)".utf8)).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
