extension ErrorMessageTests {
    static let listeners: [ErrorCase] = [
        ErrorCase(
            Sample.listener("protocol: https"),
            "8:15",
            #"listeners.web.protocol: must be http, tcp or udp, got https; did you mean "http"?"#
        ),
        ErrorCase(
            Sample.listener("socket: a b"),
            "8:13",
            "listeners.web.socket: must be the FileDescriptorName= of a socket unit, such as http, got \"a b\""
        ),
        ErrorCase(
            Sample.listener("timeout: {}"),
            "8:5",
            #"listeners.web.timeout: unknown key; did you mean "timeouts"?"#
        ),
        ErrorCase(
            Sample.listener("routes: [{pool: api}]"),
            "7:11",
            "listeners.web.pool: 'pool' and 'routes' are mutually exclusive; move the pool into a final route"
        ),
        ErrorCase(
            Sample.pools + "listeners:\n  web:\n    address: 0.0.0.0:8080\n",
            "6:5",
            "listeners.web: must have either 'pool' or 'routes'"
        ),
        ErrorCase(
            Sample.pools + "listeners:\n  web:\n    pool: api\n",
            "6:5",
            "listeners.web.address: required key is missing; the address to listen on, such as 0.0.0.0:8080"
        ),
        ErrorCase(
            Sample.pools + "listeners: {}\n",
            "4:12",
            "listeners: must be a mapping of listeners, got an empty mapping"
        ),
        ErrorCase(
            Sample.pools + "listeners:\n  we/b: {address: 0.0.0.0:80, pool: api}\n",
            "5:3",
            """
            listeners.we/b: a listener's name must be 1 to 64 letters, digits, ".", "_" and "-", beginning with \
            a letter or digit
            """
        ),
        ErrorCase(
            Sample.address("127.0.0.1:9901"),
            "6:14",
            """
            listeners.web.address: "127.0.0.1:9901" is taken by the default of admin.address; choose another \
            address or port
            """
        ),
        ErrorCase(
            Sample.address("0.0.0.0:80") + "  two: {address: 0.0.0.0:80, pool: api}\n",
            "8:18",
            #"listeners.two.address: "0.0.0.0:80" is taken by listeners.web.address; choose another address or port"#
        ),
        ErrorCase(
            Sample.address(#""[::1]:80""#) + "  two: {address: \"[0:0::0:1]:80\", pool: api}\n",
            "8:18",
            #"listeners.two.address: "[0:0::0:1]:80" is taken by listeners.web.address; choose another address or port"#
        ),
        ErrorCase(
            Sample.address("unix:/run/a") + "  two: {address: unix:/run/a, pool: api}\n",
            "8:18",
            #"listeners.two.address: "unix:/run/a" is taken by listeners.web.address; choose another address or port"#
        ),
        ErrorCase(
            Sample.address("0.0.0.0:80") + "  two: {address: \"[::]:80\", pool: api}\n",
            "8:18",
            #"listeners.two.address: "[::]:80" is taken by listeners.web.address; choose another address or port"#
        ),
        ErrorCase(
            Sample.address("10.0.0.1:80") + "  two: {address: 0.0.0.0:80, pool: api}\n",
            "8:18",
            #"listeners.two.address: "0.0.0.0:80" is taken by listeners.web.address; choose another address or port"#
        ),
        ErrorCase(
            Sample.address("0.0.0.0:9901"),
            "6:14",
            """
            listeners.web.address: "0.0.0.0:9901" is taken by the default of admin.address; choose another \
            address or port
            """
        ),
        ErrorCase(
            Sample.address("0.0.0.0:80\n    socket: http") + "  two: {socket: http, pool: api}\n",
            "9:17",
            """
            listeners.two.socket: http is taken by listeners.web.socket; each needs a separate socket unit with a \
            unique FileDescriptorName=
            """
        ),
    ]

    static let addresses: [ErrorCase] = [
        ErrorCase(
            Sample.address(":80800"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got ":80800"; the port must be 0 \
            to 65535
            """
        ),
        ErrorCase(
            Sample.address(#""*:8080""#),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "*:8080"; write \
            0.0.0.0:8080 for all IPv4 addresses or "[::]:8080" for all addresses
            """
        ),
        ErrorCase(
            Sample.address("8080"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got 8080; a host and a port \
            are needed, such as 0.0.0.0:8080
            """
        ),
        ErrorCase(
            Sample.address("localhost:8080"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "localhost:8080"; host \
            names are not resolved here; write an IP address
            """
        ),
        ErrorCase(
            Sample.address("0.0.0.0"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got 0.0.0.0; a host and a \
            port are needed, such as 0.0.0.0:8080
            """
        ),
        ErrorCase(
            Sample.address("0.0.0.0:65536"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "0.0.0.0:65536"; the \
            port must be 0 to 65535
            """
        ),
        ErrorCase(
            Sample.address("0.0.0.0:http"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "0.0.0.0:http"; the port\
             must be 0 to 65535
            """
        ),
        ErrorCase(
            Sample.address("10.0.0.256:80"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "10.0.0.256:80"; an \
            IPv4 address must be four numbers 0 to 255 without leading zeros
            """
        ),
        ErrorCase(
            Sample.address("10.0.0.01:80"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "10.0.0.01:80"; an IPv4 \
            address must be four numbers 0 to 255 without leading zeros
            """
        ),
        ErrorCase(
            Sample.address(#""::1:80""#),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "::1:80"; put an IPv6 \
            address in brackets, such as "[::1]:8080"
            """
        ),
        ErrorCase(
            Sample.address(#""[::1]""#),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "[::1]"; add a port, \
            such as [::1]:8080
            """
        ),
        ErrorCase(
            Sample.address(#""[::g]:80""#),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "[::g]:80"; the text in \
            brackets is not an IPv6 address
            """
        ),
        ErrorCase(
            Sample.address(#""[::1:80""#),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "[::1:80"; the closing ]\
             is missing
            """
        ),
        ErrorCase(
            Sample.address("http://0.0.0.0:80"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "http://0.0.0.0:80"; \
            remove the URL scheme and path
            """
        ),
        ErrorCase(
            Sample.address("/run/apus.sock"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "/run/apus.sock"; write \
            unix:PATH for a Unix socket
            """
        ),
        ErrorCase(
            Sample.address("unix:apus.sock"),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got "unix:apus.sock"; the \
            path of a Unix socket must be absolute, such as unix:/run/apus/app.sock
            """
        ),
        ErrorCase(
            Sample.address("unix:/" + String(repeating: "a", count: 107)),
            "6:14",
            """
            listeners.web.address: must be an IP address with a port, or unix:PATH, got \
            "unix:/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa..."; the path of a Unix socket \
            must be at most 107 bytes
            """
        ),
        ErrorCase(
            Sample.address("[1, 2]"),
            "6:14",
            "listeners.web.address: must be an IP address with a port, or unix:PATH, got a list"
        ),
        ErrorCase(
            Sample.address(""),
            "6:13",
            "listeners.web.address: must be an IP address with a port, or unix:PATH, got nothing"
        ),
    ]
}
