/// A condition that must hold whenever a connection passes bytes to the kernel.
package final class WritePermit {
    /// The error of a connection that tried to write without a valid permit.
    package struct Denied: Error {}

    let isValid: () -> Bool
    /// Whether the connection keeps its bytes while the permit is invalid, instead of resetting itself.
    let isResumable: () -> Bool
    /// Whether the connection has a timer for its next attempt.
    var isAwaited: Bool = false

    package init(isValid: @escaping () -> Bool, isResumable: @escaping () -> Bool = { false }) {
        (self.isValid, self.isResumable) = (isValid, isResumable)
    }
}
