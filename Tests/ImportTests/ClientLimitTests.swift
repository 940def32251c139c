import Testing

@testable import ApusConfiguration
@testable import Import

@Suite("Per-client concurrency limits") struct ClientLimitTests {
    @Test("imports nginx limit_conn for HTTP and streams")
    func nginxLimits() throws {
        let imported = try nginx(
            """
            http {
                limit_conn_zone $binary_remote_addr zone=addr:10m;
                limit_conn_zone $server_name zone=all:10m;
                limit_conn_zone $http_x_api_key zone=keys:10m;
                limit_conn addr 20;
                limit_conn_status 429;
                server {
                    listen 8080;
                    location / { proxy_pass http://10.0.0.1; }
                    location /download/ { limit_conn addr 1; limit_conn all 100; proxy_pass http://10.0.0.1; }
                    location /api/ { limit_conn keys 5; proxy_pass http://10.0.0.1; }
                }
            }
            stream {
                limit_conn_zone $binary_remote_addr zone=addr:10m;
                limit_conn addr 3;
                server { listen 5432; proxy_pass 10.0.0.2:5432; }
                server { listen 53 udp; proxy_pass 10.0.0.3:53; }
            }
            """
        )
        #expect(
            imported.remarks == [
                "10 unprotected limit_conn all 100", "10 unprotected limit_conn addr 1",
                "4 changed limit_conn_zone $http_x_api_key zone=keys:10m",
            ]
        )
        let listeners = imported.configuration.listeners
        let limits = listeners[0].routes.compactMap(\.clientLimit)
        #expect(limits.map(\.maxConnections) == [1, 5, 20], "\(imported.yaml)")
        #expect(limits[1].clientKey == .header("x-api-key"))
        #expect(listeners.dropFirst().map { $0.clientLimit?.maxConnections } == [3, 3])
    }

    @Test("imports HAProxy connection limits and their exemptions")
    func haproxyRules() throws {
        let imported = try haproxy(
            """
            frontend web
                mode http
                bind :8080
                stick-table type ip size 100k expire 30s store conn_cur
                http-request track-sc0 src
                http-request deny deny_status 429 if { sc_conn_cur(0) gt 20 }
                default_backend app
            frontend db
                mode tcp
                bind :5432
                stick-table type ip size 100k expire 30s store conn_cur,conn_rate(3s)
                tcp-request connection accept if { src 10.0.0.0/8 }
                tcp-request connection track-sc0 src
                tcp-request connection reject if { src_conn_cur ge 11 }
                tcp-request connection reject if { src_conn_rate gt 30 }
                default_backend app
            backend app
                server a 10.0.0.1:80
            """
        )
        #expect(imported.remarks == ["6 unprotected http-request deny deny_status 429 if { sc_conn_cur(0) gt 20 }"])
        let listeners = imported.configuration.listeners
        #expect(listeners[0].clientLimit == ClientConcurrencyLimit(maxConnections: 20))
        let office = [AddressRange.network(bytes: [10, 0, 0, 0], prefix: 8)]
        #expect(
            listeners[1].clientLimit == ClientConcurrencyLimit(maxConnections: 10, exemptAddresses: office),
            "\(imported.yaml)"
        )
        var rate = RateLimit(
            requestsPerPeriod: 30,
            period: .seconds(3),
            burst: 30,
            bucketKey: .clientIP,
            exemptAddresses: office
        )
        rate.name = listeners[1].name
        #expect(listeners[1].rateLimits == [rate])
    }
}
