/// A condition that must hold whenever a connection passes bytes to the kernel.
package final class WritePermit {
    /// The error of a connection that tried to write without a valid permit.
    package struct Denied: Error {}

    let isValid: () -> Bool

    package init(isValid: @escaping () -> Bool) { self.isValid = isValid }
}
