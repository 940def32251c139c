// swift-tools-version: 6.1
import PackageDescription

/// The dashboard's assets, which are embedded in the program.
let dashboardFiles = [
    "page.html", "page.css", "page.svg", "page.js", "parts.js", "charts.js", "pools.js", "side.js", "dialog.js",
    "notices.js", "clients.js", "rollout.js",
]

/// The C libraries that Apus uses: the module, the library's name for pkg-config, and Debian's package with its headers.
let libraries: [(module: String, pkgConfig: String?, debian: String)] = [
    ("CAres", "libcares", "libc-ares-dev"),
    ("CCrypt", nil, "libcrypt-dev"),
    ("CGnuTLS", "gnutls", "libgnutls28-dev"),
    ("CISAL", "libisal", "libisal-dev"),
    ("CNettle", "nettle", "nettle-dev"),
    ("CNGHTTP2", "libnghttp2", "libnghttp2-dev"),
    ("CPCRE2", "libpcre2-8", "libpcre2-dev"),
    ("CSystemd", "libsystemd", "libsystemd-dev"),
    ("CYAML", "yaml-0.1", "libyaml-dev"),
    ("CZlib", "zlib", "zlib1g-dev"),
    ("CZstd", "libzstd", "libzstd-dev"),
]

// Products of other packages.
let nio = products(["NIOCore", "NIOPosix", "NIOConcurrencyHelpers"], of: "swift-nio")
let nioHTTP = products(["NIOHTTP1"], of: "swift-nio")
let nioEmbedded = products(["NIOEmbedded"], of: "swift-nio")
let tls = products(["NIOTLS"], of: "swift-nio") + products(["NIOSSL"], of: "swift-nio-ssl")
let deque = products(["DequeModule"], of: "swift-collections")
let heap = products(["HeapModule"], of: "swift-collections")
let logging = products(["Logging"], of: "swift-log")
let lifecycle = products(["ServiceLifecycle", "UnixSignals"], of: "swift-service-lifecycle")
let arguments = products(["ArgumentParser"], of: "swift-argument-parser")

func products(_ names: [String], of package: String) -> [Target.Dependency] {
    names.map { .product(name: $0, package: package) }
}

/// Combines Apus modules and external products into one dependency list.
func modules(_ own: [Target.Dependency], and others: [Target.Dependency]) -> [Target.Dependency] {
    own + others
}

let systemLibraries: [Target] = libraries.map {
    .systemLibrary(name: $0.module, pkgConfig: $0.pkgConfig, providers: [.apt([$0.debian])])
}

/// The modules, by their directory in `Sources`.
let groups: KeyValuePairs<String, [Target]> = [
    "Balancer": [
        .target(name: "Balancing", dependencies: ["Base"]),
        .target(name: "ClusterLimits", dependencies: ["Balancing", "Base", "Gossip"]),
        .target(name: "Health", dependencies: ["Base"]),
        .target(
            name: "Backends",
            dependencies: modules(
                [
                    "ApusConfiguration", "Balancing", "Base", "ClientLimits", "ClusterLimits", "Cryptography",
                    "EventLoops", "FastCGI", "Gossip", "Health", "HTTPClient", "HTTPWire", "Multiplexing", "Routing",
                    "TLS",
                ],
                and: nio + tls + logging
            )
        ),
    ],
    "Clustering": [
        .target(name: "Gossip", dependencies: ["Base", "Cryptography"]),
        .target(
            name: "Cluster",
            dependencies: modules(["Base", "CLinux", "Cryptography", "Gossip"], and: nio + logging + lifecycle)
        ),
        .target(name: "SharedTables", dependencies: ["Base"]),
        .target(name: "Rollouts", dependencies: ["Base", "Cryptography", "Statistics"]),
    ],
    "DataPlane": [
        .target(
            name: "Proxy",
            dependencies: modules(
                [
                    "ApusConfiguration", "Auth", "Backends", "Balancing", "Base", "Caching", "Certificates",
                    "ClientLimits", "CLinux", "Cryptography", "Encoders", "EventLoops", "FastCGI", "Files", "Gossip",
                    "Health", "HTTPClient", "HTTPWire", "Logs", "Multiplexing", "Routing", "SharedTables", "Statistics",
                    "Systemd", "TLS", "Tracing",
                ],
                and: nio + tls + logging
            )
        ),
        .target(name: "HTTPWire", dependencies: ["Base"]),
        .target(name: "FastCGI", dependencies: ["HTTPWire"]),
        .target(name: "Multiplexing", dependencies: ["Base", "CNGHTTP2", "CQUIC", "Cryptography", "HTTPWire"]),
        .target(
            name: "EventLoops",
            dependencies: modules(
                ["Base", "CLinux", "Files", "HTTPWire", "Systemd"],
                and: nio + tls
            )
        ),
        .target(
            name: "Routing",
            dependencies: ["ApusConfiguration", "Balancing", "Base", "CPCRE2", "FastCGI", "Files", "HTTPWire"]
        ),
        .target(
            name: "Auth",
            dependencies: ["ApusConfiguration", "Base", "CCrypt", "Cryptography", "HTTPWire"]
        ),
        .target(
            name: "ClientLimits",
            dependencies: ["ApusConfiguration", "Balancing", "Base", "HTTPWire", "Routing", "SharedTables"]
        ),
        .target(
            name: "Caching",
            dependencies: modules(["ApusConfiguration", "Base", "Cryptography", "FastCGI", "HTTPWire"], and: deque)
        ),
        .target(name: "Encoders", dependencies: ["CISAL", "CZlib", "CZstd", "HTTPWire"]),
        .target(name: "Files", dependencies: ["ApusConfiguration", "Base", "CLinux", "Cryptography", "HTTPWire"]),
        .target(
            name: "TLS",
            dependencies: modules(["ApusConfiguration", "Base", "Cryptography", "HTTPWire"], and: nio + tls + logging)
        ),
        .target(name: "Tracing", dependencies: ["Base"]),
    ],
    "ControlPlane": [
        .target(
            name: "Node",
            dependencies: modules(
                [
                    "ApusConfiguration", "Backends", "Base", "Caching", "Certificates", "ClientLimits", "Cluster",
                    "ConfigurationReader", "Containers", "Control", "Cryptography", "Discovery", "EventLoops", "Files",
                    "Gossip", "Health", "HTTPClient", "HTTPWire", "Kubernetes", "Logs", "Proxy", "Rollouts", "Routing",
                    "SharedTables", "Statistics", "Systemd", "TLS",
                ],
                and: nio + logging + lifecycle
            )
        ),
        .target(
            name: "Control",
            dependencies: modules(
                [
                    "ApusConfiguration", "Base", "Caching", "CVersion", "Gossip", "HTTPWire", "Dashboard", "Rollouts",
                    "Statistics", "Systemd",
                ],
                and: nio + nioHTTP + logging + lifecycle
            )
        ),
        .target(name: "Dashboard", resources: dashboardFiles.map { .embedInCode("Files/\($0)") }),
        // Not plain "Configuration": swift-configuration has a module of that name.
        .target(name: "ApusConfiguration", dependencies: ["Base", "CPCRE2", "FastCGI"]),
        .target(
            name: "ConfigurationReader",
            dependencies: ["ApusConfiguration", "Base", "CPCRE2", "CYAML", "FastCGI", "HTTPWire"]
        ),
        .target(
            name: "Discovery",
            dependencies: modules(
                ["ApusConfiguration", "Base", "CAres", "CLinux", "ConfigurationReader"],
                and: logging
            )
        ),
        .target(
            name: "Certificates",
            dependencies: modules(
                [
                    "ApusConfiguration", "Base", "Cryptography", "EventLoops", "HTTPClient", "HTTPWire", "SharedTables",
                    "TLS",
                ],
                and: nio + tls + deque + heap + logging
            )
        ),
        .target(name: "Statistics", dependencies: ["Base"]),
    ],
    "Translators": [
        .target(name: "Import", dependencies: ["ApusConfiguration", "Base", "ConfigurationReader"]),
        .target(name: "Kubernetes", dependencies: ["ApusConfiguration", "Base", "ConfigurationReader", "Import"]),
        .target(name: "Containers", dependencies: ["ApusConfiguration", "Base", "ConfigurationReader", "Discovery"]),
    ],
    "CLI": [
        .executableTarget(
            name: "apus",
            dependencies: modules(
                [
                    "ApusConfiguration", "Auth", "Base", "CCrash", "ConfigurationReader", "Control", "Demo", "Gossip",
                    "HTTPWire", "Import", "Kubernetes", "Node", "Rollouts", "Statistics", "Terminal",
                ],
                and: nio + logging + arguments
            )
        ),
        .target(
            name: "Demo",
            dependencies: modules(
                ["ApusConfiguration", "Base", "Control", "HTTPWire", "Statistics", "Terminal"],
                and: nio
            )
        ),
        .target(name: "Terminal", dependencies: ["Base"]),
    ],
    "Support": [
        .target(name: "Base"),
        .target(name: "Cryptography", dependencies: ["CGnuTLS", "CNettle"]),
        .target(
            name: "HTTPClient",
            dependencies: modules(
                ["ApusConfiguration", "Base", "EventLoops", "HTTPWire", "TLS"],
                and: nio + tls + logging
            )
        ),
        .target(name: "Logs", dependencies: modules(["Base", "CLinux"], and: logging)),
        .target(name: "Systemd", dependencies: ["Base", "CLinux", "CSystemd"]),
    ],
    "Support/C": [
        .systemLibrary(name: "CLinux"),
        .target(name: "CVersion"),
        .target(name: "CCrash", dependencies: ["CVersion"]),
        // Linked statically, so that the package installs on Debian 12 without backports.
        .target(
            name: "CQUIC",
            linkerSettings: [":libngtcp2_crypto_gnutls.a", ":libngtcp2.a", ":libnghttp3.a", "gnutls"].map {
                .linkedLibrary($0)
            }
        ),
    ] + systemLibraries,
]

for (group, targets) in groups {
    for target in targets {
        target.path = "Sources/\(group)/\(target.name == "ApusConfiguration" ? "Configuration" : target.name)"
    }
}

let package = Package(
    name: "apus",
    platforms: [.macOS(.v15)],
    products: [
        .executable(name: "apus", targets: ["apus"])
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.0"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.1.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.5.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.6.0"),
        // TLSBufferReclaimer relies on the buffer layout of this minor version.
        .package(url: "https://github.com/apple/swift-nio-ssl", .upToNextMinor(from: "2.37.0")),
    ],
    targets: [
        // Shared test support: random inputs, samples, HTTP/2 frames, a virtual network, and
        // recorded output of releases.
        .target(
            name: "TestSupport",
            dependencies: ["Base", "CNGHTTP2", "Gossip", "HTTPWire"],
            path: "Tests/Support"
        ),
        // Random configurations, and requests and responses for them.
        .target(
            name: "TestGenerators",
            dependencies: ["ApusConfiguration", "Base", "ConfigurationReader", "HTTPWire", "TestSupport"],
            path: "Tests/Generators"
        ),
        // Separate from TestSupport, because the fuzzer links that module without the testing library.
        .target(name: "TestTraits", dependencies: ["Base"], path: "Tests/TestTraits"),
        .testTarget(name: "SystemdTests", dependencies: ["Systemd", "TestTraits"]),
        .testTarget(
            name: "LogsTests",
            dependencies: modules(["Base", "Logs", "TestSupport", "TestTraits"], and: logging)
        ),
        .testTarget(name: "BaseTests", dependencies: ["Base", "TestSupport", "TestTraits"]),
        .testTarget(name: "HTTPWireTests", dependencies: ["Base", "HTTPWire", "TestSupport"]),
        .testTarget(name: "FastCGITests", dependencies: ["FastCGI", "HTTPWire", "TestSupport"]),
        .target(name: "CQUICClient", dependencies: ["CQUIC"], path: "Tests/CQUICClient"),
        .testTarget(
            name: "MultiplexingTests",
            dependencies: ["Base", "CQUICClient", "Cryptography", "HTTPWire", "Multiplexing", "TestSupport"]
        ),
        .testTarget(
            name: "CachingTests",
            dependencies: ["ApusConfiguration", "Base", "Caching", "HTTPWire"]
        ),
        .testTarget(name: "EncodersTests", dependencies: ["CZlib", "CZstd", "Encoders", "HTTPWire"]),
        .testTarget(name: "BalancingTests", dependencies: ["Balancing", "Base", "TestTraits"], exclude: ["Fixtures"]),
        .testTarget(name: "HealthTests", dependencies: ["Base", "Health", "TestTraits"]),
        .testTarget(name: "TracingTests", dependencies: ["TestSupport", "Tracing"]),
        .testTarget(name: "StatisticsTests", dependencies: ["Base", "Statistics"]),
        .testTarget(name: "SharedTablesTests", dependencies: ["Base", "SharedTables"]),
        .testTarget(name: "RolloutsTests", dependencies: ["Base", "Rollouts", "Statistics"]),
        .testTarget(name: "CryptographyTests", dependencies: ["Cryptography", "TestSupport"]),
        .testTarget(
            name: "AuthTests",
            dependencies: ["ApusConfiguration", "Auth", "Base", "Cryptography", "HTTPWire"]
        ),
        .testTarget(
            name: "GossipTests",
            dependencies: ["Base", "Gossip", "TestSupport", "TestTraits"],
            exclude: ["Sealing/Fixtures"]
        ),
        .testTarget(
            name: "ConfigurationReaderTests",
            dependencies: ["ApusConfiguration", "Base", "ConfigurationReader", "Rollouts", "TestSupport"]
        ),
        .testTarget(name: "FilesTests", dependencies: ["ApusConfiguration", "Base", "Files", "HTTPWire"]),
        .testTarget(
            name: "KubernetesTests",
            dependencies: [
                "ApusConfiguration", "Base", "ClientLimits", "ConfigurationReader", "HTTPWire", "Kubernetes", "Proxy",
                "Routing", "TestSupport", "TestTraits",
            ]
        ),
        .testTarget(
            name: "ImportTests",
            dependencies: ["ApusConfiguration", "Base", "ConfigurationReader", "Import", "TestSupport"]
        ),
        .testTarget(
            name: "DiscoveryTests",
            dependencies: modules(
                ["ApusConfiguration", "Base", "ConfigurationReader", "Discovery", "TestTraits"],
                and: logging
            )
        ),
        .testTarget(
            name: "ControlTests",
            dependencies: modules(
                ["ApusConfiguration", "Base", "Control", "Rollouts", "Statistics", "TestSupport", "TestTraits"],
                and: nio + nioHTTP + nioEmbedded + logging + lifecycle
            )
        ),
        .testTarget(
            name: "ContainersTests",
            dependencies: [
                "ApusConfiguration", "ConfigurationReader", "Containers", "Discovery", "TestSupport", "TestTraits",
            ]
        ),
        .testTarget(
            name: "EventLoopsTests",
            dependencies: modules(
                [
                    "ApusConfiguration", "Balancing", "Base", "CLinux", "EventLoops", "HTTPWire", "TestSupport",
                    "TestTraits",
                ],
                and: nio + nioEmbedded + tls
            )
        ),
        .testTarget(name: "TLSTests", dependencies: ["ApusConfiguration", "TestSupport", "TLS"]),
        .testTarget(
            name: "CertificatesTests",
            dependencies: modules(
                [
                    "ApusConfiguration", "Base", "Certificates", "Cryptography", "HTTPWire", "SharedTables",
                    "TestSupport", "TestTraits", "TLS",
                ],
                and: nio
            )
        ),
        .testTarget(
            name: "RoutingTests",
            dependencies: [
                "ApusConfiguration", "Balancing", "Base", "ClientLimits", "ConfigurationReader", "HTTPWire", "Routing",
                "TestSupport",
            ]
        ),
        .testTarget(
            name: "ClientLimitsTests",
            dependencies: [
                "ApusConfiguration", "Balancing", "Base", "ClientLimits", "ConfigurationReader", "HTTPWire", "Routing",
                "SharedTables", "TestSupport",
            ]
        ),
        .testTarget(
            name: "BackendsTests",
            dependencies: modules(
                [
                    "ApusConfiguration", "Backends", "Balancing", "Base", "ClientLimits", "ClusterLimits",
                    "ConfigurationReader", "Cryptography", "EventLoops", "Gossip", "Health", "HTTPClient", "HTTPWire",
                    "Logs", "Routing", "TestSupport", "TestTraits", "TLS",
                ],
                and: nio + nioEmbedded + tls + logging
            )
        ),
        .testTarget(
            name: "ProxyTests",
            dependencies: modules(
                [
                    "ApusConfiguration", "Backends", "Balancing", "Base", "Caching", "Certificates", "ClientLimits",
                    "ConfigurationReader", "Cryptography", "CZlib", "EventLoops", "FastCGI", "Gossip", "Health",
                    "HTTPWire", "Logs", "Multiplexing", "Proxy", "Routing", "SharedTables", "Statistics", "Systemd",
                    "TestGenerators", "TestSupport", "TestTraits", "TLS", "Tracing",
                ],
                and: nio + nioEmbedded + tls + logging
            )
        ),
        .testTarget(
            name: "ClusterTests",
            dependencies: modules(
                ["Base", "Cluster", "Gossip", "TestSupport", "TestTraits"],
                and: nio + logging + lifecycle
            )
        ),
        // Runs whole nodes and clusters, with their peers, for end-to-end tests.
        .target(
            name: "Harness",
            dependencies: modules(
                [
                    "ApusConfiguration", "Base", "ConfigurationReader", "Control", "Cryptography", "Discovery", "Node",
                    "TestSupport",
                ],
                and: nio + logging + lifecycle
            ),
            path: "Tests/Harness"
        ),
        .testTarget(
            name: "NodeTests",
            dependencies: modules(
                [
                    "ApusConfiguration", "Auth", "Backends", "Base", "Certificates", "ClientLimits", "Cluster",
                    "ConfigurationReader", "Control", "Cryptography", "EventLoops", "Gossip", "Harness", "Node",
                    "Proxy", "Rollouts", "Routing", "SharedTables", "Statistics", "Systemd", "TestGenerators",
                    "TestSupport", "TestTraits",
                ],
                and: nio + logging
            )
        ),
        .testTarget(
            name: "ProtocolTests",
            dependencies: modules(
                [
                    "ApusConfiguration", "Backends", "Base", "Certificates", "ConfigurationReader", "CQUICClient",
                    "Cryptography", "Harness", "HTTPClient", "Node", "SharedTables", "TestSupport", "TestTraits", "TLS",
                ],
                and: nio + tls
            )
        ),
        .testTarget(
            name: "DemoTests",
            dependencies: modules(
                ["ApusConfiguration", "Base", "ConfigurationReader", "Control", "Demo", "Statistics", "Terminal"],
                and: nio
            )
        ),
        .testTarget(
            name: "apusTests",
            dependencies: modules(
                [
                    "apus", "ApusConfiguration", "Base", "ConfigurationReader", "Control", "Demo", "Node", "Statistics",
                    "Terminal", "TestGenerators", "TestSupport", "TestTraits",
                ],
                and: nio + arguments
            )
        ),
        .testTarget(
            name: "Simulation",
            dependencies: modules(
                [
                    "ApusConfiguration", "Backends", "Balancing", "Base", "ClientLimits", "ClusterLimits",
                    "ConfigurationReader", "Gossip", "Health", "HTTPWire", "Routing", "SharedTables", "Statistics",
                    "TestTraits",
                ],
                and: nio + nioEmbedded + logging
            )
        ),
        .testTarget(name: "TidyTests"),
        .testTarget(
            name: "Fuzz",
            dependencies: [
                "ApusConfiguration", "Auth", "Base", "Certificates", "Cluster", "ConfigurationReader", "Containers",
                "Cryptography", "FastCGI", "Gossip", "HTTPWire", "Import", "Kubernetes", "Rollouts", "Routing",
                "SharedTables", "Statistics", "TestSupport", "TLS",
            ]
        ),
    ],
    swiftLanguageModes: [.v6]
)
package.targets.insert(contentsOf: groups.flatMap(\.value), at: 0)

// Build options for Apus developers. A normal build needs none of them.

/// Whether an environment variable is set to 1.
func isOn(_ name: String) -> Bool {
    Context.environment[name] == "1"
}

/// The targets that compiler settings apply to.
let swiftTargets = package.targets.filter { $0.type != .system }

for target in swiftTargets {
    target.swiftSettings = [
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InternalImportsByDefault"),
    ]
    // In tests, the module that seems to define a C struct such as `sockaddr_in` depends on how files are batched.
    if target.type != .test { target.swiftSettings?.insert(.enableUpcomingFeature("MemberImportVisibility"), at: 1) }
}

// The release version, which Integration/lib.sh takes from the tag being built.
if let version = Context.environment["APUS_VERSION"], !version.isEmpty {
    for target in package.targets where target.name == "CVersion" {
        target.cSettings = [.define("APUS_VERSION", to: "\"\(version)\"")]
    }
}

// Treating warnings as errors is opt-in, because a later compiler may add warnings.
if isOn("APUS_STRICT") {
    for target in swiftTargets { target.swiftSettings?.append(.unsafeFlags(["-warnings-as-errors"])) }
}

// Optimizes the modules that run long simulations, but keeps assertions. See Integration/simulate.sh.
if isOn("APUS_SIMULATE") {
    let simulating = [
        "Balancing", "Base", "Certificates", "CertificatesTests", "ClusterLimits", "Gossip", "Multiplexing", "HTTPWire",
        "Health", "Simulation", "TestSupport",
    ]
    for target in swiftTargets where simulating.contains(target.name) {
        target.swiftSettings?.append(.unsafeFlags(["-O", "-assert-config", "Debug"], .when(configuration: .debug)))
        // The code under test keeps its exclusivity checks.
        if target.name == "Simulation" {
            target.swiftSettings?.append(.unsafeFlags(["-enforce-exclusivity=unchecked"]))
        }
    }
}

// SwiftPM discovers XCTest tests through the index store, so index only the test modules. Indexing the rest serves
// only editors and takes a tenth of the build time.
if let index = Context.environment["APUS_TEST_INDEX"], !index.isEmpty {
    for target in swiftTargets where target.type == .test {
        target.swiftSettings?.append(.unsafeFlags(["-index-store-path", index]))
    }
}

// Link the Swift runtime statically to avoid indirect calls through the dynamic linker's tables. This is opt-in,
// because tests cannot be linked this way.
if isOn("APUS_STATIC") {
    // The importers and the CLI run only briefly, and optimizing them takes a tenth of the build time.
    for target in swiftTargets where ["Import", "apus"].contains(target.name) {
        target.swiftSettings?.append(
            .unsafeFlags(["-Onone", "-assert-config", "Release"], .when(configuration: .release))
        )
    }
    // These modules handle no requests. Optimizing them for size compiles about a quarter faster.
    let controlPlane = ["Containers", "Control", "Demo", "Discovery", "Kubernetes", "Node", "Dashboard", "Rollouts"]
    for target in swiftTargets where controlPlane.contains(target.name) {
        target.swiftSettings?.append(.unsafeFlags(["-Osize"], .when(configuration: .release)))
    }
    for target in package.targets where target.name == "apus" {
        target.linkerSettings = [
            .unsafeFlags(["-static-stdlib", "-l_FoundationCShims", "-l_FoundationCollections"]),
            // Packed relocations, which gold lacks, take 2.5 MB less on disk and in memory. They need glibc 2.36.
            .unsafeFlags(["-use-ld=lld", "-Xlinker", "-z", "-Xlinker", "pack-relative-relocs"]),
        ]
    }
}

// Turns the fuzz targets into a program, and instruments the modules of Apus. See Integration/checks/fuzzers/check.sh.
if isOn("APUS_FUZZ"), let index = package.targets.firstIndex(where: { $0.name == "Fuzz" }) {
    package.targets[index] = .executableTarget(
        name: "Fuzz",
        dependencies: package.targets[index].dependencies,
        path: "Tests/Fuzz",
        swiftSettings: [.define("APUS_FUZZ"), .enableExperimentalFeature("Extern")],
        linkerSettings: [.unsafeFlags(["-sanitize=address"])]
    )
    for target in package.targets { target.swiftSettings?.append(.unsafeFlags(["-sanitize=fuzzer,address"])) }
}

// Instruments the modules that pass connections between threads. See Integration/checks/handover.
if isOn("APUS_TSAN") {
    for target in swiftTargets where ["EventLoops", "Proxy"].contains(target.name) {
        target.swiftSettings?.append(.unsafeFlags(["-sanitize=thread"]))
    }
    for target in swiftTargets where target.name == "apus" {
        target.linkerSettings = [.unsafeFlags(["-sanitize=thread"])]
    }
    // This turns off the crash reports, whose `pthread_create` would replace the sanitizer's.
    package.targets.first { $0.name == "CCrash" }?.cSettings = [.unsafeFlags(["-fsanitize=thread"])]
}

// Microbenchmarks are opt-in, so that other builds skip their dependencies. See Integration/benchmarks/parts/bench.sh.
if isOn("APUS_BENCHMARKS") {
    // The benchmarks use internal declarations.
    for target in package.targets where target.type == .regular {
        target.swiftSettings?.append(.unsafeFlags(["-enable-testing"]))
    }
    // Disabling the traits removes the dependency on jemalloc.
    package.dependencies.append(.package(url: "https://github.com/ordo-one/benchmark", exact: "1.38.1", traits: []))
    package.targets.append(
        .executableTarget(
            name: "PartBenchmarks",
            dependencies: [
                "HTTPWire", "Balancing", "Base", "Gossip", "ApusConfiguration", "Routing",
                .product(name: "Benchmark", package: "benchmark"),
            ],
            path: "Integration/benchmarks/parts/Benchmarks/PartBenchmarks",
            plugins: [.plugin(name: "BenchmarkPlugin", package: "benchmark")]
        )
    )
}

// APUS_ONLY=Gossip,Health keeps only those modules, their tests and their dependencies. A module without external
// dependencies is then built and tested within a minute. See Integration/test.sh.
if let names = Context.environment["APUS_ONLY"], !names.isEmpty {
    package.keep(only: names.split(separator: ",").flatMap { [String($0), "\($0)Tests"] })
}

extension Package {
    /// Removes every target, product and package that the named targets do not need.
    func keep(only names: [String]) {
        var wanted: Set<String> = []
        var needed: Set<String> = []
        var waiting = names
        while let name = waiting.popLast() {
            guard let target = targets.first(where: { $0.name == name }), wanted.insert(name).inserted else { continue }
            for dependency in target.dependencies {
                switch dependency {
                case .targetItem(let name, _), .byNameItem(let name, _): waiting.append(name)
                case .productItem(_, let package, _, _): needed.insert(package ?? "")
                @unknown default: break
                }
            }
        }
        targets.removeAll { !wanted.contains($0.name) }
        products.removeAll { !wanted.contains($0.name) }
        dependencies.removeAll { dependency in
            guard case .sourceControl(_, let location, _) = dependency.kind else { return false }
            return !needed.contains { location.hasSuffix("/\($0)") }
        }
    }
}
