"""Builds CAs, certificates and revocation lists in memory, and draws whole PKIs as companies have them."""

import dataclasses
import datetime
import functools
import random

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

PEM = serialization.Encoding.PEM
HOLD, RELEASE = x509.ReasonFlags.certificate_hold, x509.ReasonFlags.remove_from_crl
VALID, EXPIRED, EARLY = (-10, 10), (-20, -5), (5, 20)
# All devices share a key, which saves time.
DEVICE_KEY = ec.generate_private_key(ec.SECP256R1())
DEVICE_KEY_PEM = DEVICE_KEY.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())

# Why Apus refuses a device. Docs/Reference/LISTENERS.md states each reason.
REVOKED, NO_LIST, OTHER_SCOPE = "revoked", "no full list", "no list for its distribution point"
OUT_OF_DATE, EXPIRED_LIST = "a certificate is not valid now", "the full list has expired"
OLDER_LIST = "an older list, or one for another point, names it"
# The reasons that also close an open connection.
TIMELESS = {REVOKED, NO_LIST, OTHER_SCOPE, OLDER_LIST}


def day(offset):
    return datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=offset)


def pem(items):
    return b"".join(item.public_bytes(PEM) for item in items)


def sha256(certificate):
    return certificate.fingerprint(hashes.SHA256()).hex()


def is_current(certificate):
    return certificate.not_valid_before_utc < day(0) < certificate.not_valid_after_utc


def address(point):
    return [x509.UniformResourceIdentifier(f"http://ca.test/{point}.crl")]


def scope(point=None, users=False, authorities=False, reasons=None, indirect=False):
    return x509.IssuingDistributionPoint(point and address(point), None, users, authorities, reasons, indirect, False)


def entry(serial, reason=None):
    builder = x509.RevokedCertificateBuilder(serial, datetime.datetime(2020, 1, 1))
    return (builder.add_extension(x509.CRLReason(reason), False) if reason else builder).build()


@functools.cache
def filler(count):
    """Entries for certificates that nobody presents, in no order."""
    numbers = random.Random(count)
    return [entry(numbers.getrandbits(127) | 1 << 64) for _ in range(count)]


class Authority:
    """A name and a key. Serial numbers count from 1, so those of different CAs collide."""

    def __init__(self, name, has_key_ids=True):
        self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        self.key, self.has_key_ids, self.serial = ec.generate_private_key(ec.SECP256R1()), has_key_ids, 0
        self.key_id = x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key())

    def sign(self, name, key, days, extensions):
        self.serial += 1
        builder = x509.CertificateBuilder(self.name, name, key.public_key(), self.serial, *map(day, days))
        for extension in extensions + [self.key_id] * self.has_key_ids:
            builder = builder.add_extension(extension, isinstance(extension, x509.BasicConstraints))
        return builder.sign(self.key, hashes.SHA256())

    def certify(self, other, days=VALID):
        """A certificate for a CA, which may be this one."""
        usage = x509.KeyUsage(False, False, False, False, False, True, True, False, False)
        own_id = [x509.SubjectKeyIdentifier(other.key_id.key_identifier)] * other.has_key_ids
        return self.sign(other.name, other.key, days, [x509.BasicConstraints(True, None), usage, *own_id])

    def issue(self, name, days=VALID, point=None):
        """A certificate for a device."""
        points = [x509.CRLDistributionPoints([x509.DistributionPoint(address(point), None, None, None)])]
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        return self.sign(subject, DEVICE_KEY, days, points if point else [])

    def revoke(self, entries=(), number=1, base=None, days=(-3, 20), critical=(), has_key_id=True, padding=0):
        """A list, which is a delta if it has a `base`. `entries` are pairs of certificate and reason."""
        rows = filler(padding) + [entry(one.serial_number, reason) for one, reason in entries]
        builder = x509.CertificateRevocationListBuilder(self.name, *map(day, days), [], rows)
        freshest = x509.FreshestCRL([x509.DistributionPoint(address("delta"), None, None, None)])
        for extension in [x509.CRLNumber(number)] + [self.key_id] * has_key_id + [freshest] * (base is None):
            builder = builder.add_extension(extension, False)
        for extension in [*critical] + ([] if base is None else [x509.DeltaCRLIndicator(base)]):
            builder = builder.add_extension(extension, True)
        return builder.sign(self.key, hashes.SHA256())


@dataclasses.dataclass
class Branch:
    """A CA in a drawn PKI, and what holds for every device below it."""

    authority: Authority
    # Its certificates and those of all CAs above it, as far as `openssl verify` must trust them.
    trusted: list
    above: list
    tenant: str
    is_listed: bool = True
    sent: list = dataclasses.field(default_factory=list)
    reasons: set = dataclasses.field(default_factory=set)
    lists: list = dataclasses.field(default_factory=list)
    devices: list = dataclasses.field(default_factory=list)
    # The certificates of its subordinate CAs that it revokes.
    revoked: list = dataclasses.field(default_factory=list)
    has_expired_list: bool = False


@dataclasses.dataclass
class Device:
    name: str
    certificate: x509.Certificate
    branch: Branch
    reasons: set


class PKI:
    """One or two companies. The seed decides everything except the keys."""

    def __init__(self, seed, padding=0):
        self.random, self.padding = random.Random(seed), padding
        self.authorities, self.tenants, self.branches = [], {}, []
        for number in range(self.random.randint(1, 2)):
            self.add_company(number)
        for branch in self.branches:
            self.add_devices(branch)
        self.lists = [one for branch in self.branches for one in branch.lists]
        self.devices = [one for branch in self.branches for one in branch.devices]
        self.random.shuffle(self.lists)
        self.random.shuffle(self.authorities)

    def chance(self, probability):
        return self.random.random() < probability

    def add_root(self, name, has_key_ids=True, is_listed=True):
        root = Authority(name, has_key_ids)
        certificates = [root.certify(root)] + [root.certify(root, EXPIRED)] * self.chance(0.2)
        branch = Branch(root, certificates, [], f"t{len(self.branches)}", is_listed)
        if is_listed:
            self.authorities += certificates
            self.tenants[sha256(self.random.choice(certificates))] = branch.tenant
        self.branches.append(branch)
        return branch

    def add_company(self, number):
        # Only key identifiers tell the certificates of namesakes apart.
        has_key_ids = self.chance(0.8)
        suffix = "" if has_key_ids and self.chance(0.7) else f" {number}"
        root = self.add_root("Root CA" + suffix, has_key_ids, is_listed=number > 0 or self.chance(0.8))
        root.has_expired_list = root.is_listed and self.chance(0.05)
        for index in range(self.random.randint(not root.is_listed, 2)):
            issuing = self.add_subordinate(root, f"Issuing CA {index}{suffix}")
            if self.chance(0.2):
                self.add_subordinate(issuing, f"Plant CA {index}{suffix}")

    def add_subordinate(self, parent, name):
        own = Authority(name, parent.authority.has_key_ids)
        is_anchor = not parent.is_listed and not parent.above
        is_listed = is_anchor or parent.is_listed and self.chance(0.65)
        kind = self.random.choice(["plain"] * 3 + ["renewed", "overlapping", "crossed", "superseded", "expired"])
        reasons = parent.reasons | ({EXPIRED_LIST} if parent.has_expired_list else set())
        certificates = [parent.authority.certify(own, EXPIRED if kind == "expired" else VALID)]
        branch = Branch(own, list(parent.trusted), [parent, *parent.above], parent.tenant, is_listed, reasons=reasons)
        # Which of a cross-signed CA's paths counts is OpenSSL's choice, so both must have the same outcome.
        is_crossed = kind == "crossed" and is_listed and not reasons
        if is_crossed:
            partner = self.add_root(f"Partner CA {len(self.branches)}", own.has_key_ids)
            certificates.append(partner.authority.certify(own))
            branch.trusted += partner.trusted
            branch.above.append(partner)
        elif kind in ("renewed", "superseded", "overlapping"):
            certificates.append(parent.authority.certify(own, VALID if kind == "overlapping" else EXPIRED))
        if kind == "superseded":
            parent.revoked.append((certificates[1], x509.ReasonFlags.superseded))
        elif not is_crossed and self.chance(0.15):
            parent.revoked += [(one, x509.ReasonFlags.ca_compromise) for one in certificates]
            reasons.add(REVOKED)
        sent = self.random.choice(certificates) if is_listed else certificates[0]
        branch.sent = [] if is_listed and self.chance(0.5) else [sent, *parent.sent]
        if kind == "expired":
            reasons.add(OUT_OF_DATE)
        if is_listed:
            self.authorities += certificates
            branch.trusted += certificates
        if is_anchor or is_crossed or is_listed and self.chance(0.7):
            branch.tenant = f"t{len(self.branches)}"
            self.tenants[sha256(self.random.choice(certificates))] = branch.tenant
        self.branches.append(branch)
        return branch

    def add_devices(self, branch):
        """Draws the CA's lists, and devices that tell whether they are read correctly."""
        kind = self.random.choice(["full", "delta", "delta", "points", "older", "missing", "expired"])
        is_parent = any(branch is above for other in self.branches for above in other.above)
        if branch.has_expired_list:
            kind = "expired"
        elif kind == "expired" and is_parent or kind == "missing" and (branch.revoked or branch is self.branches[0]):
            kind = "full"
        admits = branch.is_listed or branch.above
        has_key_id = branch.authority.has_key_ids and self.chance(0.5)

        def device(*reasons, **options):
            name = f"d{self.branches.index(branch)}-{branch.authority.serial}"
            certificate = branch.authority.issue(name, **options)
            if admits:
                branch.devices.append(Device(name, certificate, branch, branch.reasons | set(reasons)))
            return certificate

        def publish(entries, **options):
            padding, self.padding = (self.padding, 0) if admits else (0, self.padding)
            branch.lists.append(branch.authority.revoke(entries, has_key_id=has_key_id, padding=padding, **options))

        if self.chance(0.3):
            device(OUT_OF_DATE, days=self.random.choice([EXPIRED, EXPIRED, EARLY]))
        if kind == "missing":
            device(NO_LIST)
        elif kind == "expired":
            device(EXPIRED_LIST)
            publish([(device(REVOKED), None), *branch.revoked], days=EXPIRED)
        elif kind == "points":
            device(point="a")
            device(OTHER_SCOPE, point=self.random.choice([None, "c"]))
            publish([(device(REVOKED, point="a"), None)], critical=[scope("a", users=self.chance(0.5))])
            publish([(device(REVOKED, point="b"), None), (device(OLDER_LIST, point="a"), None)], critical=[scope("b")])
            publish(branch.revoked, critical=[scope(authorities=True)])
        else:
            device()
            revoked = [(device(REVOKED), self.random.choice([None, HOLD])), *branch.revoked]
            if kind == "older":
                publish([(device(OLDER_LIST), HOLD)], number=255, days=self.random.choice([(-9, 9), EXPIRED]))
            if kind == "delta":
                released, held_again = device(), device(REVOKED)
                revoked += [(released, HOLD), (held_again, HOLD)]
                publish([(held_again, RELEASE)], number=255, base=250, days=(-4, 20))
                publish([(device(REVOKED), None), (released, RELEASE)], number=257, base=256, days=(-1, 20))
            publish(revoked, number=256)
