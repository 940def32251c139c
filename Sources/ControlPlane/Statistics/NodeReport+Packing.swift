package import Base

/// The wire format in which cluster members exchange their statistics.
///
/// New fields must be appended.

extension NodeReport: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        traffic.pack(&packer)
        packer.packList(&pools)
        packer.packList(&listeners)
        packer.packList(&certificates)
        packer.packList(&recentLogMessages)
        packer.packList(&sourceDiagnostics)
        // Members read the fields by position, so this unused list keeps its place.
        var unused: [ConfigurationSourceDiagnostic] = []
        packer.packList(&unused)
        packer.packOptional(&cache)
        packer.packList(&problems)
    }
}

extension PoolReport: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&name)
        packer.packString(&algorithm)
        packer.packInteger(&queuedRequestCount)
        traffic.pack(&packer)
        packer.packList(&backends)
        packer.packString(&configurationSource)
        packer.packOptional(&active)
        packer.packOptional(&cacheRequests)
        packer.packOptional(&listShrinkage)
        packer.packBool(&isUnrouted)
        packer.packBool(&lacksHealthyContainers)
        failureWindow.pack(&packer)
        packer.packInteger(&maxConnections)
    }
}

extension ActiveBackendReport: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&backend)
        packer.packString(&reason)
        packer.packString(&decider)
        packer.packBool(&isSwitching)
        var (members, reasons): ([String], [String]) = (Array(disagreements.keys), Array(disagreements.values))
        packer.packStrings(&members)
        packer.packStrings(&reasons)
        disagreements = Dictionary(zip(members, reasons)) { $1 }
        packer.packStrings(&warnings)
        packer.packString(&quorum)
        packer.packStrings(&nonparticipants)
        packer.packStrings(&notes)
    }
}

extension BackendReport: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&name)
        packer.packString(&configuredEntryName)
        packer.packString(&address)
        packer.packString(&zone)
        packer.packEnum(&state, fallback: .down)
        packer.packString(&downReason)
        packer.packInteger(&downSeconds)
        packer.packInteger(&weight)
        packer.packInteger(&configuredWeight)
        packer.packInteger(&slowStartPercent)
        packer.packOptional(&weightOverride)
        packer.packOptional(&activeDrainOverride)
        packer.packBool(&servesStickySessions)
        traffic.pack(&packer)
        packer.packInteger(&lastSuccessUnixSeconds)
        packer.packOptional(&recentStickySessions)
        packer.packInteger(&weightPercent)
        packer.packString(&weightReason)
        packer.packString(&failing)
        packer.packBool(&isStandby)
        packer.packBool(&isDrainPending)
        packer.packString(&drainReason)
        packer.packOptional(&recentFailures)
        packer.packString(&idleReason)
        packer.packInteger(&maxConnections)
    }
}

extension BackendReport.ActiveOverride: BinaryPackable {
    /// Packs the override, encoding "never expires" as an expiry of 0 seconds.
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&originNode)
        var seconds = secondsUntilExpiry.map { max(1, UInt64(clamping: $0)) } ?? 0
        packer.packInteger(&seconds)
        secondsUntilExpiry = seconds == 0 ? nil : Double(seconds)
    }
}

extension ListenerReport: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&name)
        packer.packString(&address)
        packer.packString(&protocolName)
        packer.packBool(&usesTLS)
        traffic.pack(&packer)
        packer.packString(&clientLimitDescription)
        packer.packList(&routes)
        var counts = requestsByHTTPVersion ?? []
        packer.packList(&counts)
        requestsByHTTPVersion = counts.isEmpty ? nil : counts
    }
}

extension ListenerReport.HTTPVersionCount: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&version)
        packer.packInteger(&requests)
    }
}

extension RouteReport: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&matchDescription)
        packer.packString(&targetDescription)
        packer.packString(&rateLimitDescription)
        traffic.pack(&packer)
    }
}

extension CertificateInUse: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&presentedBy)
        packer.packString(&file)
        packer.packInteger(&expiryUnixSeconds)
        packer.packInteger(&warningSeconds)
    }
}

extension ConfigurationSourceDiagnostic: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&sourceName)
        packer.packEnum(&level, fallback: .warning)
        packer.packString(&text)
    }
}

extension LoggedMessage: BinaryPackable {
    /// Serializes the value without the member name, since the receiver knows the sender.
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&unixSeconds)
        packer.packString(&level)
        packer.packString(&text)
    }
}
