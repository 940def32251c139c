// swift-tools-version: 6.1

import PackageDescription

// The Docker Compose suite, run by ../compose.sh. This is a separate package, because `swift test` in the repository
// root must pass without containers.
let package = Package(
    name: "compose",
    targets: [
        .target(name: "Scene"),
        .testTarget(name: "Scenarios", dependencies: ["Scene"]),
    ],
    swiftLanguageModes: [.v6]
)

for target in package.targets {
    target.swiftSettings = [
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .unsafeFlags(["-warnings-as-errors"]),
    ]
}
