// TLS 1.3 within QUIC, by GnuTLS.

#include <pthread.h>

#include "libraries.h"

struct quic_identity {
    gnutls_privkey_t key;
    unsigned int count;
    gnutls_pcert_st chain[];
};

static gnutls_datum_t datum_of(quic_bytes bytes) {
    return (gnutls_datum_t){(unsigned char *)bytes.start, (unsigned int)bytes.count};
}

quic_identity *quic_identity_make(const quic_bytes *chain, unsigned long count, quic_bytes key) {
    quic_identity *identity = calloc(1, sizeof *identity + count * sizeof(gnutls_pcert_st));
    if (!identity) return NULL;
    gnutls_datum_t bytes = datum_of(key);
    bool is_good = count > 0 && gnutls_privkey_init(&identity->key) == 0
        && gnutls_privkey_import_x509_raw(identity->key, &bytes, GNUTLS_X509_FMT_DER, NULL, 0) == 0;
    while (is_good && identity->count < count) {
        bytes = datum_of(chain[identity->count]);
        is_good = gnutls_pcert_import_x509_raw(&identity->chain[identity->count], &bytes, GNUTLS_X509_FMT_DER, 0) == 0;
        if (is_good) identity->count++;
    }
    if (is_good) return identity;
    quic_identity_free(identity);
    return NULL;
}

void quic_identity_free(quic_identity *identity) {
    for (unsigned int index = 0; index < identity->count; index++) gnutls_pcert_deinit(&identity->chain[index]);
    if (identity->key) gnutls_privkey_deinit(identity->key);
    free(identity);
}

static int choose_identity(
    gnutls_session_t tls, const gnutls_datum_t *authorities, int authority_count, const gnutls_pk_algorithm_t *algorithms,
    int algorithm_count, gnutls_pcert_st **chain, unsigned int *count, gnutls_privkey_t *key) {
    quic_connection *connection = gnutls_session_get_ptr(tls);
    const quic_identity *identity = connection->events->identity_wanted(connection->owner);
    if (!identity) return GNUTLS_E_UNRECOGNIZED_NAME;
    *chain = (gnutls_pcert_st *)identity->chain;
    *count = identity->count;
    *key = identity->key;
    return 0;
}

// All sessions share these, and never change them.
static gnutls_certificate_credentials_t credentials;
static gnutls_priority_t priorities;
static pthread_once_t shared_once = PTHREAD_ONCE_INIT;

static void make_shared(void) {
    // QUIC has only TLS 1.3, and none of its disguise as TLS 1.2 (RFC 9001 section 8.4).
    const char *allowed = "NORMAL:-VERS-ALL:+VERS-TLS1.3:%DISABLE_TLS13_COMPAT_MODE"
                          ":-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305"
                          ":-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-SECP384R1";
    if (gnutls_priority_init(&priorities, allowed, NULL) != 0) priorities = NULL;
    if (gnutls_certificate_allocate_credentials(&credentials) == 0) {
        gnutls_certificate_set_retrieve_function2(credentials, choose_identity);
    }
}

static ngtcp2_conn *quic_of(ngtcp2_crypto_conn_ref *reference) { return ((quic_connection *)reference)->quic; }

bool quic_begin_tls(quic_connection *connection, const quic_settings *settings) {
    pthread_once(&shared_once, make_shared);
    const unsigned int flags = GNUTLS_SERVER | GNUTLS_NO_END_OF_EARLY_DATA | GNUTLS_NO_AUTO_SEND_TICKET;
    if (!priorities || !credentials || gnutls_init(&connection->tls, flags) != 0) return false;
    gnutls_session_t tls = connection->tls;
    connection->reference.get_conn = quic_of;
    gnutls_session_set_ptr(tls, &connection->reference);
    ngtcp2_conn_set_tls_native_handle(connection->quic, tls);
    if (settings->asks_for_certificate) gnutls_certificate_server_set_request(tls, GNUTLS_CERT_REQUEST);
    const gnutls_datum_t protocol = {(unsigned char *)"h3", 2}, ticket_key = datum_of(settings->ticket_key);
    return gnutls_priority_set(tls, priorities) == 0 && ngtcp2_crypto_gnutls_configure_server_session(tls) == 0
        && gnutls_credentials_set(tls, GNUTLS_CRD_CERTIFICATE, credentials) == 0
        && gnutls_session_ticket_enable_server(tls, &ticket_key) == 0
        && gnutls_alpn_set_protocols(tls, &protocol, 1, GNUTLS_ALPN_MANDATORY) == 0;
}

unsigned long quic_server_name(quic_connection *connection, char *target, unsigned long room) {
    unsigned int kind;
    size_t count = room;
    return gnutls_server_name_get(connection->tls, target, &count, &kind, 0) == 0 ? count : 0;
}

quic_bytes quic_client_certificate(quic_connection *connection, unsigned int index) {
    unsigned int count = 0;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(connection->tls, &count);
    return chain && index < count ? (quic_bytes){chain[index].data, chain[index].size} : (quic_bytes){NULL, 0};
}

void quic_random(void *target, unsigned long count) {
    // The generator fails only where the library could not start.
    if (gnutls_rnd(GNUTLS_RND_NONCE, target, count) != 0) abort();
}
