"""Valid and damaged signatures of every algorithm, with keys in every form. PyJWT and cryptography make them.

Run this file with APUS_BINARY naming an earlier release to check that both agree.
"""

import base64
import hashlib
import json
import random
import unittest

import harness
import jwt
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils
from test_jwt import BAD_PASSWORD, EDWARDS, P256, P384, P521, RSA, SECRET, pem, token, web_key

ASYMMETRIC = {f"{family}{bits}": RSA for family in ("RS", "PS") for bits in (256, 384, 512)}
ASYMMETRIC |= {"ES256": P256, "ES384": P384, "ES512": P521, "EdDSA": EDWARDS}
KEYS = ASYMMETRIC | {f"HS{bits}": SECRET for bits in (256, 384, 512)}
ONE_OF_EACH = {"RS256": RSA, "ES256": P256, "ES384": P384, "ES512": P521, "EdDSA": EDWARDS}


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def split(text):
    signed, _, signature = text.rpartition(".")
    return signed, base64.urlsafe_b64decode(signature + "==")


def damaged(signature, generator):
    half, size = len(signature) // 2, len(signature)
    yield from [b"", signature[:-1], signature[1:], signature[:half], signature + b"\0", b"\0" + signature]
    yield from [bytes(size), b"\xff" * size, signature[half:] + signature[:half], signature * 2]
    yield b"\0" + signature[:half] + b"\0" + signature[half:]
    for bit in [0, size * 8 - 1, *generator.sample(range(size * 8), 20)]:
        yield (int.from_bytes(signature, "big") ^ 1 << bit).to_bytes(size, "big")


class PEMKeyTests(harness.ClusterTest):
    @classmethod
    def key_files(cls):
        return [pem(key) for key in ONE_OF_EACH.values()]

    @classmethod
    def options(cls):
        return {
            "authentication.order": ["jwt"],
            "authentication.jwt.audience": "apus",
            "authentication.jwt.secretFile": cls.cluster.write("secret", SECRET),
            "authentication.jwt.publicKeyFiles": [
                cls.cluster.write(f"key-{index}", content) for index, content in enumerate(cls.key_files())],
        }

    def login(self, signed, signature):
        return self.node.login(password=f"{signed}.{encode(signature)}")

    def test_only_the_intact_signature_is_accepted(self):
        generator = random.Random(1)
        for algorithm, key in KEYS.items():
            with self.subTest(algorithm):
                signed, signature = split(token(key, algorithm))
                self.assertEqual(self.login(signed, signature), 0)
                for bad in damaged(signature, generator):
                    self.assertEqual(self.login(signed, bad), BAD_PASSWORD, bad.hex())
                self.assertEqual(self.login(split(token(key, algorithm, sub="root"))[0], signature), BAD_PASSWORD)

    def test_signature_of_another_algorithm_is_refused(self):
        for stated in KEYS:
            signed, _ = split(token(KEYS[stated], stated))
            for used, key in KEYS.items():
                signer = jwt.get_algorithm_by_name(used)
                code = self.login(signed, signer.sign(signed.encode(), signer.prepare_key(key)))
                self.assertEqual(code, 0 if used == stated else BAD_PASSWORD, (stated, used))

    def test_pss_salt_must_be_as_long_as_the_hash(self):
        signed, _ = split(token(RSA, "PS256"))
        for length in (0, 31, 32, 33, 222):
            signature = RSA.sign(signed.encode(), padding.PSS(padding.MGF1(hashes.SHA256()), length), hashes.SHA256())
            self.assertEqual(self.login(signed, signature), 0 if length == 32 else BAD_PASSWORD, length)

    def test_ecdsa_signature_in_der_is_refused(self):
        signed, signature = split(token(P256, "ES256"))
        numbers = [int.from_bytes(half, "big") for half in (signature[:32], signature[32:])]
        self.assertEqual(self.login(signed, utils.encode_dss_signature(*numbers)), BAD_PASSWORD)

    def test_leading_zero_of_a_signature_is_required(self):
        for algorithm in ("RS256", "PS256", "ES256"):
            tokens = (split(token(KEYS[algorithm], algorithm, jti=str(number))) for number in range(20_000))
            signed, signature = next(pair for pair in tokens if pair[1][0] == 0)
            self.assertEqual((self.login(signed, signature), self.login(signed, signature[1:])), (0, BAD_PASSWORD))

    def test_stored_will_has_the_released_fingerprint_of_its_key(self):
        for algorithm, key in ONE_OF_EACH.items():
            self.connect(self.node, algorithm, password=token(key, algorithm), will=("gone", "x"), clean=False)
            fingerprint = hashlib.sha256(pem(key).rstrip()).digest()[:8]
            stored = (file.read_bytes() for file in self.node.data.rglob("*") if file.is_file())
            self.assertTrue(any(fingerprint in content for content in stored), algorithm)


class WebKeyTests(PEMKeyTests):
    @classmethod
    def key_files(cls):
        return [json.dumps({"keys": [web_key(key, name, name) for name, key in ONE_OF_EACH.items()]})]


class Base64KeyTests(PEMKeyTests):
    @classmethod
    def key_files(cls):
        forms = serialization.PublicFormat
        return [
            base64.b64encode(key.public_key().public_bytes(
                serialization.Encoding.DER, forms.PKCS1 if key is RSA else forms.SubjectPublicKeyInfo))
            for key in ONE_OF_EACH.values()]


class WeakKeyTests(unittest.TestCase):
    def test_unusable_keys_are_refused(self):
        point = web_key(P256, "ES256", "k")
        files = {
            "short modulus": pem(rsa.generate_private_key(65537, 1024)),
            "short modulus in a JWK": json.dumps(web_key(rsa.generate_private_key(65537, 1024), "RS256", "k")),
            "exponent 1": json.dumps(web_key(RSA, "RS256", "k") | {"e": "AQ"}),
            "other curve": pem(ec.generate_private_key(ec.SECP256K1())),
            "point off the curve": json.dumps(point | {"y": point["x"]}),
            "no point": json.dumps({"kty": "EC", "crv": "P-256"}),
            "short Ed25519 key": json.dumps(web_key(EDWARDS, "EdDSA", "k") | {"x": "AQ"}),
        }
        with harness.Cluster() as cluster:
            for name, content in files.items():
                with self.subTest(name):
                    done = harness.apus(
                        "check", "--set", "authentication.order=jwt", "--set", "authentication.jwt.audience=apus",
                        "--set", f"authentication.jwt.publicKeyFiles={cluster.write('key', content)}")
                    self.assertEqual(done.returncode, 1)
                    self.assertIn("is not a supported public key", done.stdout + done.stderr)
