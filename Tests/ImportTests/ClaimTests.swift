import FoundationEssentials
import Testing

@testable import Import

/// "Nothing to do" is a claim: `check-import.sh` proves it, by running the files `*-unneeded.*` beside the original programs.
@Suite("Claims that there is nothing to do") struct ClaimTests {
    private static func text(of name: String) throws -> String {
        let root = (0..<3).reduce(URL(filePath: #filePath)) { url, _ in url.deletingLastPathComponent() }
        let text = try String(contentsOf: root.appending(path: "Integration/support/import/\(name)"), encoding: .utf8)
        return text.replacing("@work@", with: "/work").replacing(#/@[\w-]+@/#, with: "81")
    }

    /// Expects each entry that may claim so to claim it of a directive that is run, or else to be excused, and never both.
    private func expectProof(
        of entries: [String: Rule],
        families: [(String, Rule)] = [],
        by directives: [(name: String, words: [String])],
        but excused: [String],
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let all = entries.merging(families.map { ($0.0 + "*", $0.1) }) { first, _ in first }
        let claims = all.filter { _, rule in
            switch rule {
            case .unneeded, .by: true
            default: false
            }
        }
        let proved = directives.compactMap { name, words -> String? in
            let key = entries[name] != nil ? name : families.first { name.hasPrefix($0.0) }.map { $0.0 + "*" }
            guard let key, case .unneeded? = all[key]?.chosen(for: words) else { return nil }
            return key
        }
        let open = Set(claims.keys).subtracting(proved)
        let excused = excused.flatMap { $0.split(whereSeparator: { ",\n".contains($0) }) }
            .map { String($0.trimmingPrefix(" ")) }
        #expect(open.subtracting(excused).sorted() == [], "in no case that is run", sourceLocation: sourceLocation)
        #expect(excused.filter { !open.contains($0) } == [], "need no excuse", sourceLocation: sourceLocation)
    }

    @Test("those for nginx are proved")
    func ofNginx() throws {
        let all = try NginxParser.directives(of: Self.text(of: "nginx-unneeded.conf"), file: "").flatMap {
            [$0] + $0.flat
        }
        let upstreams = all.filter { $0.name == "upstream" }.flatMap { $0.block ?? [] }
        expectProof(
            of: NginxTable.rules,
            families: NginxTable.families,
            by: all.filter { !upstreams.contains($0) }.map { ($0.name, $0.arguments) },
            but: [Unproved.processOfNginx, Unproved.unknownToNginx]
        )
        expectProof(
            of: NginxTable.upstream,
            by: upstreams.map { ($0.name, $0.arguments) },
            but: [Unproved.unknownUpstream]
        )
    }

    @Test("those for HAProxy are proved")
    func ofHAProxy() throws {
        let lines = try HAProxySection.sections(of: Self.text(of: "haproxy-unneeded.cfg"), file: "").flatMap(\.lines)
        expectProof(
            of: HAProxyTable.rules,
            families: HAProxyTable.families,
            by: lines.map { ($0.name, $0.arguments) },
            but: [Unproved.processOfHAProxy, Unproved.statisticsOfHAProxy, Unproved.unknownToHAProxy]
        )
        let options = [
            ("server", HAProxyTable.server, Unproved.unknownServer), ("bind", HAProxyTable.bind, Unproved.unknownBind),
        ]
        for (keyword, table, excused) in options {
            let words = lines.filter { $0.name == keyword }.flatMap(\.arguments)
            let used = zip(words, words.dropFirst() + [""]).map { (name: $0, words: [$1]) }
            expectProof(of: table.mapValues(\.rule), by: used, but: [excused])
        }
    }

    @Test("those for Envoy are proved")
    func ofEnvoy() throws {
        let imported = try Imported(Self.text(of: "envoy-unneeded.yaml"), "envoy.yaml")
        #expect(imported.remarks == [])
        // A remark has the name of a field without its message, and that of a filter with its beginning.
        func name(_ text: String) -> String { String(text.split(separator: ".").last ?? "") }
        let claims = EnvoyTable.different.merging(EnvoyTable.filters) { first, _ in first }.compactMap { key, rule in
            switch rule {
            case .unneeded, .by: name(key)
            default: nil
            }
        }
        let entries = EnvoyTable.unneeded.union(claims).map { ($0, Rule.unneeded("")) }
        expectProof(
            of: Dictionary(uniqueKeysWithValues: entries),
            by: imported.outcome.remarks.map { (name($0.directive), []) },
            but: [Unproved.besideOthersOfEnvoy]
        )
    }
}

/// Entries of the tables that no case can prove, by the reason why; `*` stands for a family.
private enum Unproved {
    /// They say how the program runs as a process, which the check has to decide itself, or need privileges or other files.
    static let processOfNginx = """
        daemon, debug_connection, debug_points, env, load_module, lock_file, master_process, ssl_engine, user
        worker_cpu_affinity, worker_rlimit_core, working_directory
        """
    static let processOfHAProxy = """
        busy-polling, chroot, cpu-map, daemon, gid, group, insecure-fork-wanted, insecure-setuid-wanted, master-worker
        mworker-max-reloads, noreuseport, numa-cpu-mapping, pidfile, quiet, set-dumpable, strict-limits, thread-group
        thread-groups, uid, ulimit-n, user, zero-warning
        """

    /// They are for the page with statistics, whose requests import says are answered 501.
    static let statisticsOfHAProxy = """
        stats admin, stats auth, stats hide-version, stats http-request, stats realm, stats refresh, stats scope
        stats show-desc, stats show-legends, stats show-modules, stats show-node
        """

    /// Debian's nginx 1.22 does not take them: they are of other versions, of NGINX Plus, or of modules that it has not.
    static let unknownToNginx = """
        auth_jwt_type, brotli*, brotli_static, google_perftools_profiles, http2, http3, http3_*, keepalive_min_timeout
        modsecurity, preread_buffer_size, quic_*, session_log, session_log_format, session_log_zone, status_format
        status_zone, zone_sync, zstd*
        """
    static let unknownUpstream = "ntlm"

    /// Debian's HAProxy 2.6 does not take them: they are of older and newer versions.
    static let unknownToHAProxy = """
        debug, limited-quic, log-steps, nbproc, option forceclose, option http-use-htx, prealloc-fd, redispatch
        """
    static let unknownServer = """
        cc, check-pool-conn-name, check-reuse-pool, guid, idle-ping, log-bufsize, no-renegotiate, pool-conn-name, shard
        """
    static let unknownBind = """
        cc, guid, guid-prefix, idle-ping, ktls, label, no-strict-sni, quic-cc-algo, quic-force-retry, quic-socket
        """

    /// Envoy refuses it beside `watchdogs`, which has taken its place.
    static let besideOthersOfEnvoy = "watchdog"
}
