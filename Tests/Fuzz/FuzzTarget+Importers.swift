import ApusConfiguration
import ConfigurationReader
import Import
import Routing

extension FuzzTarget {
    /// A file system in which every path has the same contents, so that includes are cyclic.
    private struct SingleFile: ConfigurationEnvironment {
        let contents: [UInt8]

        func readFile(at path: String) -> [UInt8] { contents }
        func paths(matching pattern: String) -> [String] { [] }
        func canonicalPath(of path: String) -> String { path }
        func environmentVariable(_ name: String) -> String? { nil }
    }

    static let importers = Self(name: "importers") {
        let locations = [
            "rewrite ^/a/(.*)$ /$1 break;", "if ($http_a ~* b) { return 301 https://$host$request_uri; }",
            "allow 10.0.0.0/8; deny all;", "client_max_body_size 8m; proxy_read_timeout 1m5s; expires 1d;",
            "set $v $m; add_header A $v;", "location ~ \\.x$ { root /srv; try_files $uri =404; }",
            "limit_req zone=z burst=5; error_page 404 =200 /e; auth_request /a;",
        ]
        let rules = [
            "acl a path_beg -i /x\n http-request deny if !a or { src 10.0.0.0/8 }", "timeout server 5s\n retries 3",
            "http-request set-header A %[src,lower]", "http-request replace-path /x/(.*) /\\1",
            "cookie S insert\n balance hdr(a)", "option httpchk GET /\n http-check expect status 200",
            "redirect scheme https code 301 if !{ ssl_fc }",
        ]
        let nginx = locations.map {
            """
            http { upstream u { server 10.0.0.1:80 weight=2; } map $uri $m { ~a 1; }
            limit_req_zone $binary_remote_addr zone=z:1m rate=5r/s;
            server { listen 80; server_name *.a; location / { proxy_pass http://u/x/; \($0) } } }
            """
        }
        let haproxy = rules.map { "listen l\n mode http\n bind :80\n server a 10.0.0.1:80 check inter 2s\n \($0)\n" }
        let envoy = """
            static_resources:
              listeners:
              - address: &a {socket_address: {address: 10.0.0.1, port_value: 80}}
                filter_chains:
                - filters:
                  - name: envoy.filters.network.http_connection_manager
                    typed_config:
                      route_config:
                        virtual_hosts: [{domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: c, timeout: 1.5s}}]}]
              clusters: [{name: c, load_assignment: {endpoints: [{lb_endpoints: [{endpoint: {address: *a}}]}]}}]
            """
        return utf8(nginx + haproxy + [envoy])
    } parse: { input in
        let importer = Importer(
            environment: SingleFile(contents: input),
            checkRegex: RegularExpression.compilationError
        )
        return (try? importer.importFiles(at: ["input"])) != nil
    }
}
