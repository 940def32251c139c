import ApusConfiguration
import Testing

@testable import Import

@Suite("Maps and keys") struct MapTests {
    private func site(withGeo entries: String) throws -> Imported {
        try nginx("geo $m { \(entries) } server { if ($m) { return 403; } return 302 /$m; }")
    }

    @Test(
        "a later geo entry replaces or deletes an earlier one",
        arguments: [
            ("10.0.0.2 0; 10.0.0.2/32 1;", "10.0.0.2/32 1;"),
            ("2001:DB8:0::/32 0; 2001:db8::/32 1;", "2001:db8::/32 1;"),
            ("10.0.0.0/8 1; 10.0.0.2 0; delete 10.0.0.2/32;", "10.0.0.0/8 1;"),
            ("0.0.0.0/0 0; default 1; 10.0.0.2 0;", "default 1; 10.0.0.2 0;"),
        ]
    )
    func geoOverrides(entries: String, effective: String) throws {
        #expect(try site(withGeo: entries).yaml == site(withGeo: effective).yaml)
    }

    @Test("reports the trusted proxies of a geo block")
    func geoProxies() throws {
        #expect(try site(withGeo: "proxy 10.0.0.1; 10.0.0.2 1;").remarks.contains("1 notImported proxy 10.0.0.1"))
    }

    @Test("imports the nginx map and geo blocks that are referenced")
    func nginxMaps() throws {
        let imported = try nginx(
            """
            map $uri $moved { default ""; /old /new; ~^/item-(\\d+)$ /items/$1; ~*\\.PHP$ https://old.example/; }
            geo $inside { default 0; 10.0.0.0/8 1; }
            map $inside $counted { 0 $binary_remote_addr; 1 ""; }
            map $http_accept_language $unused { default en; ~^de de; }
            limit_req_zone $counted zone=a:10m rate=5r/s;
            server {
                listen 8080;
                if ($moved) { return 301 $moved; }
                location / {
                    limit_req zone=a burst=9;
                    limit_req_status 429;
                    proxy_set_header X-Inside $inside;
                    proxy_pass http://10.0.0.1;
                }
            }
            """
        )
        #expect(imported.remarks == [])
        let maps = Dictionary(uniqueKeysWithValues: imported.configuration.maps.map { ($0.name, $0) })
        #expect(Set(maps.keys) == ["moved", "inside", "counted"])
        #expect(maps["moved"]?.keyTemplate == "${path}")
        let expressions = [
            VariableMapDefinition.Entry(key: "^/item-(\\d+)$", value: "/items/${1}"),
            VariableMapDefinition.Entry(key: "(?i)\\.PHP$", value: "https://old.example/"),
        ]
        #expect(maps["moved"]?.tables.last?.source == .entries(expressions))
        #expect(maps["counted"]?.keyTemplate == "${map:inside}" && maps["inside"]?.keyTemplate == "${client_ip}")
        let limit = #"rate_limit: {name: a, requests: 5, key: "${map:counted}", burst: 10, max_delay: 2s}"#
        #expect(imported.yaml.contains(limit), "\(imported.yaml)")
        #expect(imported.yaml.contains(#"location: "${map:moved}""#))
        #expect(imported.yaml.contains(#"X-Inside: "${map:inside}""#))
    }

    @Test("a large nginx map is evaluated at run time")
    func longMap() throws {
        let entries = (0..<100).map { "agent-\($0) 1;" }.joined(separator: " ")
        let imported = try nginx(
            """
            map $http_user_agent $bad { default 0; \(entries) }
            server { listen 8080; if ($bad) { return 403; } location / { proxy_pass http://10.0.0.1; } }
            """
        )
        #expect(imported.remarks == [])
        let route = imported.configuration.listeners.first?.routes.first
        #expect(route?.match.mapConditions.map(\.name) == ["bad"], "\(imported.yaml)")
        #expect(imported.configuration.maps.first?.ignoresCase == true)
    }

    @Test("imports composite hash keys")
    func keys() throws {
        let imported = try nginx(
            """
            upstream web { hash $host$arg_id consistent; server 10.0.0.1; server 10.0.0.2; }
            server { listen 8080; location / { proxy_pass http://web; } }
            """
        )
        #expect(imported.remarks == [])
        #expect(imported.configuration.pools.first?.hashKey == .template("${host}${query:id}"))
        let other = try haproxy(
            """
            frontend web
                mode http
                bind :8080
                http-request track-sc0 req.hdr(x-key) table rates
                http-request deny deny_status 429 if { sc_http_req_rate(0,rates) gt 20 }
                default_backend app
            backend rates
                stick-table type string size 1m expire 10s store http_req_rate(10s)
            backend app
                balance url_param id
                server a 10.0.0.1:80
                server b 10.0.0.2:80
            """
        )
        #expect(
            other.yaml.contains("rate_limit: {name: rates, requests: 20, per: 10s, key: {header: x-key}}"),
            "\(other.yaml)"
        )
        #expect(
            other.configuration.pools.first { $0.name == "app" }?.hashKeyCandidates == [.head(.template("${query:id}"))]
        )
    }

    @Test("imports HAProxy maps in templates and conditions")
    func haproxyMaps() throws {
        let others = [
            "/etc/haproxy/blocked.map": "192.0.2.0/24 spam\n", "/etc/haproxy/tenants.map": "/a/ one\n/b/ two\n",
            "/etc/haproxy/hosts.map": "a.example app\n",
        ]
        let imported = try haproxy(
            """
            frontend web
                mode http
                bind :8080
                http-request deny if { src,map_ip(/etc/haproxy/blocked.map) -m found }
                http-request set-header X-Tenant %[path,map_beg(/etc/haproxy/tenants.map,none)]
                use_backend %[req.hdr(host),lower,map(/etc/haproxy/hosts.map)]
                default_backend other
            backend app
                server a 10.0.0.1:80
            backend other
                server a 10.0.0.2:80
            """,
            others: others
        )
        #expect(imported.remarks == [])
        #expect(imported.yaml.contains("match: {maps: {blocked: {present: true}}}"), "\(imported.yaml)")
        #expect(imported.yaml.contains(#"X-Tenant: "${map:tenants}""#))
        #expect(imported.configuration.maps.count == 3)
        let routes = imported.configuration.listeners.first?.routes
        #expect(routes?.last?.target == .pool(1) && routes?.count == 3, "\(imported.yaml)")
    }
}
