import ApusConfiguration
import Glibc
import HTTPWire
import NIOCore
import TestTraits
import Testing

@testable import Backends
@testable import Routing

@Suite(.sockets) struct ResponseReasonTests {
    /// The error types that RFC 9209, section 2.3, registers.
    private static let registered: Set<String> = [
        "dns_timeout", "dns_error", "destination_not_found", "destination_unavailable", "destination_ip_prohibited",
        "destination_ip_unroutable", "connection_refused", "connection_terminated", "connection_timeout",
        "connection_read_timeout", "connection_write_timeout", "connection_limit_reached", "tls_protocol_error",
        "tls_certificate_error", "tls_alert_received", "http_request_error", "http_request_denied",
        "http_response_incomplete", "http_response_header_section_size", "http_response_header_size",
        "http_response_body_size", "http_response_trailer_section_size", "http_response_trailer_size",
        "http_response_transfer_coding", "http_response_content_coding", "http_response_timeout", "http_upgrade_failed",
        "http_protocol_error", "proxy_internal_response", "proxy_internal_error", "proxy_configuration_error",
        "proxy_loop_detected",
    ]

    /// The phrases of RFC 9110, section 15, and of RFC 6585 for 429 and 431.
    private static let phrases = [
        400: "Bad Request", 401: "Unauthorized", 403: "Forbidden", 404: "Not Found", 408: "Request Timeout",
        413: "Content Too Large", 414: "URI Too Long",
        421: "Misdirected Request", 429: "Too Many Requests", 431: "Request Header Fields Too Large",
        500: "Internal Server Error",
        501: "Not Implemented",
        502: "Bad Gateway", 503: "Service Unavailable", 504: "Gateway Timeout", 505: "HTTP Version Not Supported",
    ]

    @Test(arguments: LocalResponseReason.allCases)
    func each_reason_has_a_registered_error_type_and_reason_phrase(reason: LocalResponseReason) {
        #expect(Self.registered.contains("\(reason.proxyStatusErrorType)"))
        if reason.status != 0 { #expect(Self.phrases[reason.status] == "\(reason.reasonPhrase)") }
    }

    @Test func every_status_has_a_reason() {
        #expect(Set(LocalResponseReason.allCases.map(\.status)) == Set(Self.phrases.keys).union([0]))
    }

    @Test func names_are_distinct_and_fit_for_labels() {
        let names = LocalResponseReason.allCases.map { "\($0.name)" }
        #expect(Set(names).count == names.count)
        let letters = Set("abcdefghijklmnopqrstuvwxyz_")
        #expect(names.allSatisfy { !$0.isEmpty && $0.allSatisfy(letters.contains) })
    }

    @Test func raw_values_are_indices_of_the_counters() {
        #expect(LocalResponseReason.allCases.map { Int($0.rawValue) } == Array(LocalResponseReason.allCases.indices))
    }

    @Test func a_client_error_is_not_a_backend_failure() {
        for reason in LocalResponseReason.allCases where (400..<500).contains(reason.status) {
            #expect(!reason.isBackendFailure)
        }
        for reason in LocalResponseReason.allCases where [502, 504].contains(reason.status) {
            #expect(reason.isBackendFailure != (reason == .proxyLoopDetected))
        }
        for reason in [
            LocalResponseReason.clientGone, .clientStalled, .queueFull, .queueTimeout, .noBackend, .internalError,
        ] {
            #expect(!reason.isBackendFailure)
        }
    }

    @Test func the_connection_closes_when_request_framing_is_lost() {
        for reason in LocalResponseReason.allCases
        where ![401, 403, 404, 421, 429, 502, 503, 504, 0].contains(reason.status) {
            #expect(reason.closesConnection)
        }
        for reason in LocalResponseReason.allCases
        where [401, 403, 404, 421, 429, 502, 503, 504].contains(reason.status) {
            #expect(!reason.closesConnection)
        }
    }

    @Test(arguments: [
        (HeadParseError.headTooLarge, LocalResponseReason.headTooLarge), (.targetTooLong, .targetTooLong),
        (.tooManyHeaders, .headTooLarge),
        (.connectUnsupported, .notImplemented), (.transferCodingUnsupported, .notImplemented),
        (.versionUnsupported, .versionNotSupported), (.duplicateHost, .malformedRequest),
    ])
    func head_errors_map_to_reasons(error: HeadParseError, reason: LocalResponseReason) {
        #expect(LocalResponseReason(error) == reason)
    }

    @Test func each_head_error_keeps_its_status() {
        for error in HeadParseError.allCases { #expect(LocalResponseReason(error).status == error.status) }
    }

    @Test(arguments: [
        (ECONNREFUSED, LocalResponseReason.connectionRefused), (ECONNRESET, .connectionRefused),
        (ENOENT, .connectionRefused),
        (ETIMEDOUT, .connectTimeout), (ENETUNREACH, .backendUnreachable), (EHOSTUNREACH, .backendUnreachable),
    ])
    func connect_errors_map_to_reasons(code: CInt, reason: LocalResponseReason) {
        #expect(LocalResponseReason(connectError: IOError(errnoCode: code, reason: "connect")) == reason)
    }

    @Test func a_connect_timeout_maps_to_its_reason() {
        #expect(LocalResponseReason(connectError: ChannelError.connectTimeout(.seconds(1))) == .connectTimeout)
    }

    @Test(arguments: [EMFILE, ENFILE, ENOBUFS, ENOMEM, EADDRNOTAVAIL])
    func local_resource_exhaustion_is_not_a_backend_failure(code: CInt) {
        let reason = LocalResponseReason(connectError: IOError(errnoCode: code, reason: "connect"))
        #expect(reason.status == 503 && !reason.isBackendFailure)
    }
}
