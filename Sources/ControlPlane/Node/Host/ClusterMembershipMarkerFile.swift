import Base

/// A marker file showing that a state directory was used in a cluster, and so holds the cluster's backend overrides.
///
/// A node without the marker waits longer at startup for other members, or it could send traffic to backends that an
/// operator has drained.
struct ClusterMembershipMarkerFile {
    /// How long a restarted cluster member waits to hear from any other member.
    ///
    /// It is long enough for each of the others to make one attempt to reconnect.
    static let memberDiscoveryTimeout = Duration.seconds(2)

    private let file: FileBackedFlag

    init(in directory: String) {
        self.file = FileBackedFlag(directory: directory, name: "cluster-member")
    }

    var exists: Bool { self.file.exists }

    /// Creates the marker file in the background.
    ///
    /// If that fails, the only effect is that the next startup waits longer.
    func create() {
        BlockingQueue.stateDirectory.submit { try? self.file.setExists(true) }
    }
}
