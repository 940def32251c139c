import Base
import Cryptography

/// A replicated record: an ACME account, a certificate or an order's state.
///
/// Of two records with the same subject, the higher one wins regardless of arrival order. Members therefore converge by
/// exchanging records, even after a partition, without relying on clocks.
struct SharedRecord: Codable, Sendable, Hashable {
    /// The record's key, such as `certificate DIRECTORY_URL NAME`.
    var subject: String
    /// One more than the generation of the record that this one replaced.
    var generation: UInt64
    /// Decides between two records of one generation.
    ///
    /// For a certificate it is the expiry, so the one that is valid longer wins.
    var tieBreaker: UInt64
    /// The contents as JSON.
    var text: String

    private enum CodingKeys: String, CodingKey {
        case subject = "subject"
        case generation = "generation"
        case tieBreaker = "rank"
        case text = "text"
    }

    /// Whether this record supersedes another with the same subject.
    func supersedes(over other: SharedRecord) -> Bool {
        (generation, tieBreaker, text) > (other.generation, other.tieBreaker, other.text)
    }

    /// A hash that is the same on every node.
    var hash: UInt64 {
        let bytes = Array("\(subject)\n\(generation) \(tieBreaker)\n\(text)".utf8)
        return SHA256.hash(bytes).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}

/// One member's copy of the shared records.
struct CertificateRecordStore: Sendable {
    /// The maximum number of records.
    ///
    /// A name needs two per CA, so this is enough for 15,000 names.
    static let maxRecordCount = 30_000
    /// The maximum size of a record's JSON in bytes.
    static let maxRecordSize = 64 << 10
    /// The highest record generation accepted, which leaves room to increment it without overflow.
    static let maxGeneration: UInt64 = 1 << 62

    private(set) var records: [String: SharedRecord] = [:]
    private var hashes: [String: UInt64] = [:]
    /// A hash over all records that does not depend on their order.
    private(set) var digest: UInt64 = 0

    /// Stores a record, unless a limit is reached or the stored record with the same subject supersedes it.
    ///
    /// - Returns: Whether the record was stored.
    mutating func store(_ record: SharedRecord) -> Bool {
        guard record.subject.utf8.count <= 2_048, record.text.utf8.count <= Self.maxRecordSize,
            record.generation <= Self.maxGeneration
        else { return false }
        if let present = records[record.subject] {
            guard record.supersedes(over: present) else { return false }
        } else if records.count >= Self.maxRecordCount {
            return false
        }
        let hash = record.hash
        digest = digest &- (hashes[record.subject] ?? 0) &+ hash
        records[record.subject] = record
        hashes[record.subject] = hash
        return true
    }

    /// Returns the hash of the record with the key `subject`, or nil if there is none.
    func hash(of subject: String) -> UInt64? { hashes[subject] }

    var recordHashes: [UInt64] { Array(hashes.values) }

    /// Returns the records whose hashes are not in `known`, up to the response size limit.
    func missingRecords(from known: Set<UInt64>, maxSize: Int) -> [SharedRecord] {
        var (size, missing) = (0, [SharedRecord]())
        for (subject, hash) in hashes.sorted(by: { $0.key < $1.key }) where !known.contains(hash) {
            guard let record = records[subject] else { continue }
            size += record.text.utf8.count + subject.utf8.count + 100
            guard size <= maxSize || missing.isEmpty else { return missing }
            missing.append(record)
        }
        return missing
    }
}

/// Encodes and decodes the messages with which members sync certificate records.
enum CertificateSyncCodec {
    /// The maximum response size in bytes, unless a single record is larger.
    static let maxSize = 1 << 20

    /// Encodes a pull request: the requester's record hashes, eight bytes each.
    static func encodeRequest(having hashes: [UInt64]) -> [UInt8] {
        hashes.flatMap { hash in (0..<8).map { UInt8(truncatingIfNeeded: hash >> ($0 * 8)) } }
    }

    static func decodeRequest(of request: [UInt8]) -> Set<UInt64> {
        var hashes: Set<UInt64> = []
        for start in stride(from: 0, to: request.count - 7, by: 8) {
            var hash: UInt64 = 0
            for byte in request[start..<start + 8].reversed() { hash = hash << 8 | UInt64(byte) }
            hashes.insert(hash)
        }
        return hashes
    }

    /// Decodes a pull response; returns nil if it is invalid.
    static func decodeResponse(of response: [UInt8]) -> [SharedRecord]? {
        CanonicalJSON.decode([SharedRecord].self, from: response)
    }
}

/// A task that one member performs for the whole cluster: ordering a certificate or registering the account.
struct CertificateJob: Hashable, Sendable, Comparable {
    /// The ACME directory URL.
    var authority: String
    /// The certificate's space-separated names; empty for the account job.
    var name: String

    /// Orders by ACME server and then by name, so the account job comes first.
    static func < (one: Self, other: Self) -> Bool {
        (one.authority, one.name) < (other.authority, other.name)
    }

    var isAccountJob: Bool { name.isEmpty }
    var names: [String] { Self.names(of: name) }
    /// The domains that hold the DNS-01 records, such as `example.com` for `*.example.com`.
    var challengeDomains: Set<String> { Set(names.map { $0.hasPrefix("*.") ? String($0.dropFirst(2)) : $0 }) }

    static func names(of text: String) -> [String] { text.split(separator: " ").map(String.init) }

    var orderStateRecordKey: String { "course \(authority) \(name)" }
    var certificateRecordKey: String { "certificate \(authority) \(name)" }
}

/// The cluster's ACME account.
struct SharedAccount: Codable, Sendable, Equatable {
    /// The private key in PEM.
    var key: String
    var url: String
    /// The registered email address; nil if there is none or an earlier release wrote the record.
    var email: String?

    private enum CodingKeys: String, CodingKey {
        case key = "key"
        case url = "url"
        case email = "email"
    }

    /// The thumbprint of the account's public key; nil when the key is not valid.
    var thumbprint: String? { SigningKey(pem: Array(key.utf8)).map { ACMEAccountKey(key: $0, url: url).thumbprint } }

    static func recordKey(_ authority: String) -> String { "account \(authority)" }

    /// The tombstone for a closed account, which no release decodes as an account.
    ///
    /// Records are never removed.
    static let tombstone: [String: String] = [:]
}

struct IssuedCertificate: Codable, Sendable, Equatable {
    /// The space-separated names that the certificate was ordered for.
    var name: String
    /// The certificate and its intermediate certificates, in PEM.
    var chain: String
    /// The private key in PEM.
    var key: String
    /// The start of validity in Unix seconds.
    var notBefore: Int
    /// The expiry in Unix seconds.
    var notAfter: Int
    var issuer: String
    /// The certificate's identifier, which RFC 9773 defines.
    var identifier: String
    /// The URL of the account that ordered it.
    var account: String
    /// The ACME challenge type that succeeded, which the next order tries first.
    var challengeType: String?

    private enum CodingKeys: String, CodingKey {
        case name = "name"
        case chain = "chain"
        case key = "key"
        case notBefore = "notBefore"
        case notAfter = "notAfter"
        case issuer = "issuer"
        case identifier = "identifier"
        case account = "account"
        case challengeType = "proof"
    }

    /// Reads an issued certificate; nil when it does not match this name and this key.
    init?(name: String, chain: [UInt8], key: SigningKey, account: String) {
        guard let info = CertificateMetadata(pem: chain, key: key), info.notAfter > info.notBefore,
            Set(info.names.map(\.text)).isSuperset(of: CertificateJob.names(of: name))
        else { return nil }
        self.name = name
        self.chain = String(decoding: chain, as: UTF8.self)
        self.key = String(decoding: key.pem, as: UTF8.self)
        self.notBefore = info.notBefore
        self.notAfter = info.notAfter
        self.issuer = info.issuer
        self.identifier = "\(Base64.text(of: info.authorityKeyID, as: .url)).\(Base64.text(of: info.serial, as: .url))"
        self.account = account
    }

    /// The renewal time if the CA suggests none: after two thirds of the certificate's lifetime.
    ///
    /// A per-name jitter of up to 5% of the lifetime is subtracted to spread out renewals.
    var defaultRenewalTime: Int {
        let life = max(0, notAfter - notBefore)
        return notBefore + life * 2 / 3 - life / 20 * Int(StableHash.hash(name, notAfter) % 1_000) / 1_000
    }
}

/// The replicated state of a certificate's current or most recent ACME order.
struct ACMEOrderState: Codable, Sendable, Equatable {
    /// The member that has claimed the job; nil when none has.
    var owner: String?
    var order: String?
    /// The private key of the certificate being ordered.
    var key: String?
    /// The key authorizations by challenge token.
    var keyAuthorizations: [String: String]?
    /// The number of consecutive failed attempts.
    var failures = 0
    /// Why the last attempt failed.
    var error: String?
    /// The earliest time for the next attempt, in seconds since 1970.
    var retryAt: Int?
    /// The hashes of the settings that failed, most recent last.
    ///
    /// Nil if an earlier release wrote the record, in which case the backoff applies to any settings.
    var failedSettings: [String]?
    /// The renewal time chosen from the CA's suggested window.
    var renewAt: Int?
    /// Whether an operator has forced a renewal.
    var isRenewalRequested: Bool?

    private enum CodingKeys: String, CodingKey {
        case owner = "owner"
        case order = "order"
        case key = "key"
        case keyAuthorizations = "answers"
        case failures = "failures"
        case error = "error"
        case retryAt = "retryAt"
        case failedSettings = "tried"
        case renewAt = "renewAt"
        case isRenewalRequested = "isRequested"
    }
}

/// The range of Unix timestamps accepted in records, chosen so that time arithmetic cannot overflow.
private let validTimeRange = -(1 << 40)...(1 << 40)

extension IssuedCertificate {
    /// Decodes a certificate from a replicated record's JSON, or returns nil if it is invalid.
    init?(record text: [UInt8]) {
        guard let certificate = CanonicalJSON.decode(Self.self, from: text),
            validTimeRange.contains(certificate.notBefore), validTimeRange.contains(certificate.notAfter)
        else { return nil }
        self = certificate
    }
}

extension SharedAccount {
    /// Decodes a record; returns nil if it is invalid or a tombstone.
    init?(record text: [UInt8]) {
        guard let account = CanonicalJSON.decode(Self.self, from: text) else { return nil }
        self = account
    }
}

extension ACMEOrderState {
    /// Decodes an order state from a replicated record's JSON, or returns nil if it is invalid.
    init?(record text: [UInt8]) {
        guard let orderState = CanonicalJSON.decode(Self.self, from: text), (0...1 << 40).contains(orderState.failures),
            [orderState.retryAt, orderState.renewAt].allSatisfy({ $0.map(validTimeRange.contains) ?? true })
        else { return nil }
        self = orderState
    }
}

/// A uniformly distributed hash that is identical on every node.
enum StableHash {
    static func hash(_ text: String, _ number: Int = 0) -> UInt64 {
        SHA256.hash(Array("\(text) \(number)".utf8)).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
