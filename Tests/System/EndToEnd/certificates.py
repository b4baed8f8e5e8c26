"""Certificates, client contexts and listener options for the tests of mutual TLS."""

import subprocess

import harness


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


def presenting(certificate, server):
    context = harness.trusting(server)
    context.load_cert_chain(certificate.chain, certificate.key)
    return context


def listener(name, server, **more):
    options = {"kind": "tls", "address": "127.0.0.1:0", "certificates": server.chain, "keys": server.key} | more
    return {f"listeners.{name}.{option}": value for option, value in options.items()}
