import Base

/// The wire format of reports between members.
///
/// New fields must be appended.

extension NodeReport: Packable {
    package mutating func pack(_ packer: inout Packer) {
        traffic.pack(&packer)
        packer.list(&pools)
        packer.list(&listeners)
        packer.list(&certificates)
        packer.list(&messages)
        packer.list(&faults)
    }
}

extension PoolReport: Packable {
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&name)
        packer.text(&algorithm)
        packer.number(&waiting)
        traffic.pack(&packer)
        packer.list(&backends)
        packer.text(&origin)
    }
}

extension BackendReport: Packable {
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&name)
        packer.text(&entry)
        packer.text(&address)
        packer.text(&zone)
        packer.name(&state, unknown: .down)
        packer.text(&reason)
        packer.number(&downSeconds)
        packer.number(&weight)
        packer.number(&configuredWeight)
        packer.number(&warmth)
        packer.optional(&weightDecision)
        packer.optional(&drainInForce)
        packer.flag(&keepsSessions)
        traffic.pack(&packer)
        packer.number(&lastSuccess)
        packer.optional(&sessions)
    }
}

extension BackendReport.ActiveOverride: Packable {
    /// An expiry of 0 seconds encodes "never".
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&origin)
        var seconds = expiresSeconds.map { max(1, UInt64(clamping: $0)) } ?? 0
        packer.number(&seconds)
        expiresSeconds = seconds == 0 ? nil : Double(seconds)
    }
}

extension ListenerReport: Packable {
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&name)
        packer.text(&address)
        packer.text(&kind)
        packer.flag(&isSecure)
        traffic.pack(&packer)
        packer.text(&limit)
        packer.list(&routes)
        var counts = versions ?? []
        packer.list(&counts)
        versions = counts.isEmpty ? nil : counts
    }
}

extension ListenerReport.VersionCount: Packable {
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&version)
        packer.number(&requests)
    }
}

extension RouteReport: Packable {
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&match)
        packer.text(&target)
        packer.text(&limit)
        traffic.pack(&packer)
    }
}

extension CertificateInUse: Packable {
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&user)
        packer.text(&file)
        packer.number(&expiry)
    }
}

extension OriginDiagnostic: Packable {
    package mutating func pack(_ packer: inout Packer) {
        packer.text(&origin)
        packer.text(&level)
        packer.text(&text)
    }
}

extension LoggedMessage: Packable {
    /// The member name is not packed, since the sender is known.
    package mutating func pack(_ packer: inout Packer) {
        packer.number(&time)
        packer.text(&level)
        packer.text(&text)
    }
}
