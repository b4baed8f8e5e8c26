"""Certificates, client contexts and listener options for the tests of mutual TLS."""

import ssl
import subprocess

import harness

P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551


def issue(cluster, name, subject, alternatives=None, issuer=None, days=90):
    """Returns a certificate, which is a self-signed CA unless it has an issuer."""
    files = harness.Certificate(cluster.directory / f"{name}.crt", cluster.directory / f"{name}.key")
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-utf8",
               "-days", str(days), "-subj", subject, "-out", files.chain, "-keyout", files.key]
    command += ["-addext", f"subjectAltName={alternatives}"] if alternatives else []
    command += ["-CA", issuer.chain, "-CAkey", issuer.key] if issuer else []
    subprocess.run(command, check=True, capture_output=True)
    return files


def fingerprint(certificate):
    """Returns the SHA-256 as `openssl` prints it."""
    command = ["openssl", "x509", "-in", certificate.chain, "-noout", "-fingerprint", "-sha256"]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def twin(pem):
    """Returns the certificate with the equivalent ECDSA signature (r, n - s), which needs no key."""
    def element(tag, contents):
        length = len(contents).to_bytes((len(contents).bit_length() + 7) // 8, "big")
        return bytes([tag, *([0x80 | len(length)] if len(contents) > 127 else [])]) + length + contents

    der = ssl.PEM_cert_to_DER_cert(pem)
    start = len(der) - max(size for size in range(60, 80) if der[-size:][:4] == bytes([3, size - 2, 0, 0x30]))
    pair = der[start + 5:]
    r, s = pair[:2 + pair[1]], P256_ORDER - int.from_bytes(pair[4 + pair[1]:], "big")
    signature = element(0x30, r + element(2, s.to_bytes(s.bit_length() // 8 + 1, "big")))
    return ssl.DER_cert_to_PEM_cert(element(0x30, der[4:start] + element(3, b"\0" + signature)))


def presenting(certificate, server):
    context = harness.trusting(server)
    context.load_cert_chain(certificate.chain, certificate.key)
    return context


def listener(name, server, **more):
    options = {"kind": "tls", "address": "127.0.0.1:0", "certificates": server.chain, "keys": server.key} | more
    return {f"listeners.{name}.{option}": value for option, value in options.items()}
