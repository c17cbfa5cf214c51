"""The certificate authorities of this system, for libpq."""

import os

BUNDLES = (
    "/etc/ssl/certs/ca-certificates.crt",  # Debian, Ubuntu, Alpine, Arch
    "/etc/pki/tls/certs/ca-bundle.crt",  # Red Hat, Fedora
    "/etc/ssl/ca-bundle.pem",  # SUSE
    "/etc/ssl/cert.pem",
)


def root_certificates(given: str) -> str:
    """Returns the value of libpq's `sslrootcert`: the `given` file, or the system's authorities for "" and "system".

    psycopg's wheel has its own OpenSSL. With "system" that reads SSL_CERT_FILE and SSL_CERT_DIR, but
    otherwise looks in the directory of the machine that built it.
    """
    if given not in ("", "system"):
        return given
    if os.environ.get("SSL_CERT_DIR"):
        return "system"
    import ssl  # not above: the supervisor imports this module, and stays small

    files = (ssl.get_default_verify_paths().cafile, *BUNDLES)
    return next((file for file in files if file and os.path.isfile(file)), "system")
