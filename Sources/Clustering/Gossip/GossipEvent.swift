/// The current time as passed to the gossip state machine: monotonic for intervals, wall clock for persisted
/// timestamps.
package struct GossipTime: Sendable, Equatable {
    /// Time since an arbitrary origin; never goes back.
    package var monotonic: Duration
    /// Milliseconds since 1970; may jump either way.
    package var wallMilliseconds: UInt64

    package init(monotonic: Duration, wallMilliseconds: UInt64) {
        self.monotonic = monotonic
        self.wallMilliseconds = wallMilliseconds
    }
}

/// An input to the gossip state machine.
package enum GossipEvent: Sendable {
    /// The node starts: it asks the seeds for the cluster's state, and knows no other members yet.
    case start(seeds: [PeerAddress])
    /// The seeds were resolved again.
    ///
    /// The list is replaced, but members found through the old seeds stay known.
    case seeds([PeerAddress])
    /// The node is still looking for the cluster's state, so it contacts the seeds at which it knows no member.
    case searchSeeds
    /// Exchange the full state with the member of this name.
    case copyState(from: String)
    /// The timer requested by ``GossipEffect/wake(at:)`` fired.
    ///
    /// Firing early or late is harmless.
    case timer
    /// A packet arrived.
    ///
    /// It passed authentication and replay checks, unless the cluster is insecure.
    case packet(payload: [UInt8], sender: MemberIdentity, source: PeerAddress)
    /// The kernel rejected a send to this address, which suggests a local problem.
    case sendFailed(to: PeerAddress)
    /// A TCP exchange requested by ``GossipEffect/exchange(id:to:request:)`` ended.
    ///
    /// The response and sender are nil if the peer was unreachable or timed out.
    case exchangeEnded(id: UInt64, response: [UInt8]?, sender: MemberIdentity?)
    case metadata(MemberMetadata)
    /// This node's advertised addresses, the primary first.
    case addresses([PeerAddress])
    /// This node's current load report.
    ///
    /// The event occurs once per gossip interval and makes the state machine send the report to the other members.
    case load(LoadReport)
    /// All of this node's health reports.
    ///
    /// Delivered on each change and at least every second.
    case healthReports([HealthReport])
    /// An operator overrode a backend's weight, drain state or pool membership through this node.
    ///
    /// A nil value clears the override.
    case setOverride(BackendOverride.Subject, value: UInt32?, expiry: UInt64?, targets: [BackendOverride.Target] = [])
    /// This node found new targets for these overrides.
    case setOverrideTargets([BackendOverride])
    /// Overrides that this node saved before its restart, to be shared with the cluster again.
    case restoreOverrides([BackendOverride])
    /// An operator permanently removed a member that is dead or has left.
    case forgetMember(String)
    /// An operator requested a connectivity check between all members.
    case surveyConnectivity
    /// A local DNS lookup failed, so other members should be queried.
    case resolveName(PeerServiceDiscoveryResult.Query)
    /// The hash of this node's certificates.
    ///
    /// The first such event enables certificate sharing.
    case certificates(digest: UInt64)
    /// Ask the member of this name for its certificates.
    case requestCertificates(of: String, request: [UInt8])
    /// The node is shutting down and should announce its departure.
    case leave
}

/// An action that the gossip state machine requests from its runner.
package enum GossipEffect: Sendable, Equatable {
    /// Encrypt the payload and send it as one UDP packet.
    case send(payload: [UInt8], to: PeerAddress)
    /// Encrypt the request and send it as one frame on a new TCP connection.
    ///
    /// Report the response frame, or a timeout after ``GossipSettings/tcpRequestTimeout``, with an `exchangeEnded`
    /// event.
    case exchange(id: UInt64, to: PeerAddress, request: [UInt8])
    /// Deliver a ``GossipEvent/timer`` at this monotonic time, replacing any pending timer.
    case wake(at: Duration)
    /// Publish the updated cluster view.
    case publish(ClusterView)
    /// Another member's load; contains only the backends and pools that the packet named.
    case load(from: MemberIdentity, LoadReport)
    /// Another member's health reports; contains only the backends that the packet named.
    case healthReports(from: MemberIdentity, [HealthReport])
    /// The member is dead, has left, has restarted or is outdated.
    ///
    /// Discard its load and health reports.
    case memberGone(MemberIdentity)
    /// Save these overrides to disk.
    ///
    /// The list is complete and includes tombstones.
    case persistOverrides([BackendOverride])
    /// The cluster's state was fetched from a member for the first time.
    case joined
    /// The result of ``GossipEvent/copyState(from:)``.
    case stateCopied(from: String, isComplete: Bool)
    /// No other node was found at any seed address; discovery continues.
    case noPeersFound
    /// Another live node has this node's name and the same or a later epoch (process start time).
    ///
    /// One of them needs a different name or epoch, and an operator must be notified.
    case nameConflict(by: MemberIdentity, at: PeerAddress)
    /// The cluster knows this node's name under a later epoch (start time), from a process that is no longer running.
    ///
    /// This happens if the wall clock was set back between starts, or a node that took over the name has stopped. Peers
    /// ignore this node's packets until its gossip state machine is restarted with a higher epoch.
    case staleEpoch(by: MemberIdentity)
    /// The result of ``GossipEvent/surveyConnectivity``.
    case surveyCompleted(ConnectivitySurveyResult)
    /// The result of ``GossipEvent/resolveName(_:)``, or nil if no member could resolve the name.
    case resolved(PeerServiceDiscoveryResult.Query, PeerServiceDiscoveryResult?)
    /// Another member announces the hash of its certificates.
    case certificateDigest(UInt64, of: MemberIdentity)
    /// The result of a `requestCertificates` event, or nil if the member did not respond.
    case certificates([UInt8]?, of: String)
    /// Log an event.
    ///
    /// Rate limiting has already been applied.
    case log(GossipLogEvent)
}

/// A gossip event to log for the operator.
package enum GossipLogEvent: Sendable, Equatable {
    /// A member came up or came back.
    case memberUp(MemberIdentity)
    case memberSuspect(MemberIdentity, accuser: String)
    case memberDead(MemberIdentity)
    /// A member announced that it leaves.
    case memberLeft(MemberIdentity)
    case outdated(OutdatedMember)
    /// This node was suspected or declared dead, and refutes that.
    case refuted(accuser: String)
    /// A member is reachable over TCP but not over UDP.
    case tcpOnly(MemberIdentity)
    /// Members reply to this node's packets, but their unsolicited packets do not arrive at its advertised address.
    case unreachable(at: PeerAddress)
    /// One type of traffic is blocked between this node and a member, or all members if `isEverywhere` is set.
    case blocked(PartialConnectivityFailure, with: MemberIdentity, isEverywhere: Bool)
    /// Traffic that was logged as blocked reaches the member again.
    case unblocked(PartialConnectivityFailure, with: MemberIdentity)
    /// A member reports that its TCP connections to this node fail.
    case inboundTCPBlocked(to: MemberIdentity)
    /// This node and a member cannot reach each other, though other members reach both.
    case linkDown(from: MemberIdentity)
    /// The link to a member works again after ``linkDown(from:)``.
    case linkRestored(with: MemberIdentity)
    /// An authentic payload is invalid, because of a version mismatch or a bug in the sender.
    case malformed(sender: MemberIdentity)
    /// Data was dropped because a limit was reached.
    case limitReached(GossipProtocolLimit)
    /// An override from the named member has a timestamp far ahead of this node's clock.
    case clockSkew(member: String)
}
