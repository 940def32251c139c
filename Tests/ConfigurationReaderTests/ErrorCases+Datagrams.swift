extension ErrorMessageTests {
    static let datagrams: [ErrorCase] = [
        ErrorCase(
            Sample.listener("sessions: {}"),
            "8:15",
            "listeners.web.sessions: applies only to listeners with protocol: udp; remove it"
        ),
        ErrorCase(
            Sample.listener("protocol: udp", "limits: {}"),
            "9:13",
            "listeners.web.limits: is not supported with protocol: udp; remove it"
        ),
        ErrorCase(
            Sample.listener("protocol: udp", "timeouts: {head: 1s}"),
            "9:16",
            "listeners.web.timeouts.head: unknown key; known keys are idle"
        ),
        ErrorCase(
            Sample.listener("protocol: udp", "sessions: {limit: 0}"),
            "9:23",
            "listeners.web.sessions.limit: must be 1 to 1000000, got 0"
        ),
        ErrorCase(
            Sample.listener("protocol: udp", "socket: dns"),
            "9:13",
            """
            listeners.web.socket: is shared by all instances, which would each get some of a client's datagrams; set \
            sessions.responses if datagrams are independent, or use 'address' without 'socket'
            """
        ),
        ErrorCase(
            Sample.pools + "listeners:\n  web: {address: unix:/run/a, protocol: udp, pool: api}\n",
            "5:18",
            """
            listeners.web.address: must be an IP address with a port, got "unix:/run/a"; a UDP listener cannot use a Unix socket
            """
        ),
        ErrorCase(
            """
            pools:
              api: {backends: [10.0.0.1:8000], tls: {verify: false}, send_proxy: v2}
            listeners:
              dns: {address: 0.0.0.0:53, protocol: udp, pool: api}
            """,
            "4:51",
            "listeners.dns.pool: api has tls and send_proxy, which UDP does not support; use another pool"
        ),
        ErrorCase(
            """
            pools:
              api: {backends: [10.0.0.1:8000], sticky: {cookie: {}}}
            listeners:
              dns: {address: 0.0.0.0:53, protocol: udp, pool: api}
            """,
            "4:51",
            "listeners.dns.pool: api has sticky.cookie, which UDP does not support; use another pool"
        ),
        ErrorCase(
            """
            pools:
              api: {backends: [unix:/run/a]}
            listeners:
              dns: {address: 0.0.0.0:53, protocol: udp, pool: api}
            """,
            "4:51",
            "listeners.dns.pool: api has a backend on a Unix socket, which datagrams cannot reach; use another pool"
        ),
        ErrorCase(
            Sample.pool("health_check: {type: udp}"),
            "8:19",
            "pools.api.health_check.send: required key is missing; the datagram to send"
        ),
        ErrorCase(
            Sample.pool("health_check: {send: a}"),
            "8:26",
            "pools.api.health_check.send: applies only to checks of type tcp and udp; remove it or change 'type'"
        ),
        ErrorCase(
            Sample.pool("health_check: {type: udp, send: {hex: 0a1}}"),
            "8:43",
            #"pools.api.health_check.send.hex: must be pairs of hexadecimal digits such as "0a 1b", got 0a1"#
        ),
        ErrorCase(
            Sample.pool(#"health_check: {type: udp, send: ""}"#),
            "8:37",
            "pools.api.health_check.send: must be 1 to 1024 bytes long, got 0"
        ),
    ]
}
