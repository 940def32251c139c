import FoundationEssentials
import TestSupport

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Containers
@testable import Kubernetes
@testable import Routing

/// The parsers of input that tenants write.
extension FuzzTarget {
    /// The input is a regex and a subject on two lines; rewriting a search as a full match must not change the result.
    static let regex = Self(name: "regex") {
        utf8([#"^/a\.(b|c)+$"#, "(?i)a[^/]{1,2}|b.*", #"\Qa\E(?=\.)[[:punct:]]"#].map { "\($0)\n/a.b" })
    } parse: { input in
        let lines = input.split(separator: 10).map { String(decoding: $0, as: UTF8.self) }
        guard lines.count == 2 else { return false }
        _ = (
            PatternConverter.suggestedMatch(forGlobPath: lines[0]),
            PatternConverter.regex(forGlobValue: lines[0])
        )
        let rewritten = StringMatchPattern(kind: .regexSearch, text: lines[0]).regex
        guard let search = try? RegularExpression(lines[0], isUnanchored: true),
            let full = try? RegularExpression(rewritten)
        else { return false }
        // Verbs and recursion depend on where the match starts.
        if ["(*", "(?R", "(?0", "\\G", "\\g"].contains(where: { input.contains($0.utf8) }) { return true }
        let results = withBytes(lines[1]) { subject in
            [search, full].compactMap { $0.matches(subject, within: RuleMatchingCPUBudget()) }
        }
        precondition(Set(results).count <= 1, "\(lines) matches differently as \(rewritten)")
        return true
    }

    /// Parses lines of the form `NAME=VALUE`.
    private static func pairs(_ input: [UInt8], prefix: String = "") -> [String: String] {
        var pairs: [String: String] = [:]
        for line in input.split(separator: 10) {
            let sides = line.split(separator: UInt8(ascii: "="), maxSplits: 1).map {
                String(decoding: $0, as: UTF8.self)
            }
            if let name = sides.first { pairs[prefix + name] = sides.dropFirst().joined() }
        }
        return pairs
    }

    private static let nodeFile = try? Configuration.load(
        yaml: "{listeners: {web: {address: '0.0.0.0:80'}}, docker: {listener: web}, kubernetes: {listener: web}}",
        file: "apus.yaml"
    ) { _ in nil }

    /// Merges and compiles a tenant's routes, and returns whether there are any.
    private static func compile(_ fragments: ConfigurationFragmentTable) -> Bool {
        guard let nodeFile else { return false }
        var merger = ConfigFragmentMerger()
        let (merged, _) = merger.merge(fragments, into: nodeFile, checkRegex: RegularExpression.compilationError)
        let routes = Array(merged.listeners[0].routeGroups.joined())
        precondition((try? Router(routes)) != nil, "one tenant's routes would block all updates of the listener")
        return !routes.isEmpty
    }

    static let labels = Self(name: "labels") {
        let (router, middleware) = ("traefik.http.routers.a", "traefik.http.middlewares.m")
        let rules = [
            "Host(`a.test`) && (PathPrefix(`/a`) || !Header(`A`, `b`))",
            "HostRegexp(`{a:[a-z]+}.test`) && Query(`a`, `b`)",
            "PathRegexp(`^/a.*`) && Path(`/ab`) && Header(`A`, `b`) && ClientIP(`10.0.0.0/8`)",
        ]
        let middlewares = [
            "stripprefix.prefixes=/a,/b", "ratelimit.average=9\n\(middleware).ratelimit.period=1m",
            "chain.middlewares=n", "ipallowlist.sourcerange=10.0.0.0/8", "forwardauth.address=http://web:80/a",
            "headers.customrequestheaders.a=b", "headers.stsseconds=9", "basicauth.users=a:b",
            "redirectregex.regex=^https?://www\\.(.*)\n\(middleware).redirectregex.replacement=https://${1}",
        ]
        let keys = [
            "route.rewrite.path=/${path}", "route.rate_limit.requests=9", "route.match.path_regex=/(a|b)",
            "pool.timeouts.connect=5s", "backend.weight=2", "route.cors.origins=https://*.a.test",
        ]
        return utf8(rules.map { "\(router).rule=\($0)\n\(router).priority=7" })
            + utf8(middlewares.map { "\(router).rule=Host(`a.test`)\n\(router).middlewares=m\n\(middleware).\($0)" })
            + utf8(keys.map { "apus.route.match.host=a.test\napus.\($0)" })
    } parse: { input in
        let network = Container.Network(name: "default", address: "10.0.0.2", isSharedWithNode: true)
        let container = Container(
            name: "web",
            labels: pairs(input),
            networks: [network],
            exposedTCPPorts: [80],
            isReady: true,
            creationTime: 0
        )
        let reader = ContainerLabelParser(listeners: ["web"], exposesByDefault: true) {
            RegularExpression.compilationError(for: $0)
        }
        return compile(ConfigurationFragmentTable(reader.configurationFragments(of: [container]).parts))
    }

    /// Annotates an Ingress next to a plain one; the extra names `host` and `path` set its rule.
    static let annotations = Self(name: "annotations") {
        utf8(
            IngressAnnotationSupportTable.supportByName.filter { $0.value == .applied }.keys.sorted().map {
                "\($0)=9223372036854775807"
            }
        )
            + utf8([
                "host=*.b.test\npath=/a(/|$)(.*)\nuse-regex=true\nrewrite-target=/$2?a=$host",
                "path=/\ncanary=true\ncanary-weight=5\ncanary-weight-total=9\ncanary-by-header=a",
                "auth-url=http://web.shop.svc:80/a\nauth-signin=https://$host/in?rd=$request_uri",
                "configuration-snippet=more_set_headers \"A: $host\"; if ($uri ~ ^/a) { return 301 /b; }",
                "server-snippet=location /b { deny all; } rewrite ^/a(.*) /$1 break;",
                "limit-rps=5\nlimit-burst-multiplier=2\nproxy-body-size=8m\nproxy-read-timeout=5",
                "affinity=cookie\nsession-cookie-max-age=9\nenable-cors=true\ncors-allow-origin=https://*.a.test",
            ])
    } parse: { input in
        guard let nodeFile, let source = nodeFile.kubernetes else { return false }
        var objects = KubernetesObjects()
        let service = #"{"metadata": {"name": "web", "namespace": "shop"}, "spec": {"ports": [{"port": 80}]}}"#
        objects.set(try? JSONDecoder().decode(KubernetesService.self, from: Data(service.utf8)), forKey: "shop/web")
        objects.set(try? ingress("a", Array("path=/".utf8)), forKey: "shop/a")
        objects.set(try? ingress("b", input), forKey: "shop/b")
        var translator = KubernetesObjectTranslator(
            source,
            checks: .init(
                checkRegex: { RegularExpression.compilationError(for: $0) },
                certificateHostnames: { _ in [] },
                isCABundleUsable: { _ in true },
                nextCRLExpiry: { _ in nil },
                nextValidityChange: { _ in nil }
            )
        )
        let changes = objects.takeChanges()
        return compile(
            translator.translate(
                objects,
                after: changes,
                for: IngressRouteBuilder.Listener.ingressListeners(in: nodeFile)
            )
            .fragmentsAndDiagnostics
            .fragments
        )
    }

    private static func ingress(_ name: String, _ input: [UInt8]) throws -> Ingress {
        func encode(_ value: some Encodable) throws -> String {
            String(decoding: try JSONEncoder().encode(value), as: UTF8.self)
        }
        var annotations = pairs(input, prefix: IngressAnnotations.annotationPrefix)
        let host = annotations.removeValue(forKey: IngressAnnotations.annotationPrefix + "host") ?? "a.test"
        let path = annotations.removeValue(forKey: IngressAnnotations.annotationPrefix + "path") ?? "/b"
        let document = try """
        {"metadata": {"name": "\(name)", "namespace": "shop", "annotations": \(encode(annotations))},
         "spec": {"ingressClassName": "nginx", "rules": [{"host": \(encode(host)), "http": {"paths": [{
           "path": \(encode(path)), "pathType": "ImplementationSpecific",
           "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}]}}
        """
        return try JSONDecoder().decode(Ingress.self, from: Data(document.utf8))
    }
}
