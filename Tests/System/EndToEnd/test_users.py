"""Generated secrets, imports of users, files as people save them, and what `apus ctl` prints."""

import csv
import hashlib
import json
import subprocess

import harness

# The bcrypt hash of the password "U*U".
BCRYPT = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"


def saved_forms(text):
    windows = text.replace("\n", "\r\n") + "\r\n"
    return [windows.encode("utf-8-sig"), windows.encode("utf-16")]


class UserTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.tenant_key = cls.cluster.add_key("acme", "--tenant", "acme")
        cls.passwords = cls.cluster.write("passwords", f"legacy:{BCRYPT}\n")
        cls.file_secrets = {
            name: harness.apus("passwd", cls.passwords, name, "--generate").stdout.strip()
            for name in ("Karl", "\u212aarl", "jos\u00e9")}
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "authentication.order": "store,password",
                "authentication.passwordFile": cls.passwords}

    def ctl(self, *arguments, code=0, **options):
        done = self.node.ctl(*arguments, **options)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def assert_password(self, user, password):
        self.assertEqual(self.node.login(user=user, password=password), 0, user)
        self.assertEqual(self.node.login(user=user, password=password + "x"), 0x86, user)

    def test_a_secret_is_shown_once_and_replaced_only_on_request(self):
        secret = self.ctl("users", "generate", "acme/pump").stdout.strip()
        self.assertRegex(secret, "^apus_[0-9a-z]{32}$")
        self.assertIn("--replace", self.ctl("users", "generate", "acme/pump", code=1).stderr)
        client = self.connect(self.node, user="acme/pump", password=secret)
        self.assert_password("acme/pump", self.ctl("users", "generate", "acme/pump", "--replace").stdout.strip())
        self.assertEqual(client.wait_closed(), 0x87)
        self.assertEqual(self.node.login(user="acme/pump", password=secret), 0x86)
        self.assertNotIn("secret", self.node.api("GET", "/users/pump?tenant=acme").json)
        self.assertNotIn(secret, self.node.log)

    def test_a_fleet_keeps_its_secrets_when_it_grows_and_after_a_restart(self):
        rows = list(csv.DictReader(self.ctl("users", "generate", "fleet/d", "--count", 1001).stdout.splitlines()))
        self.assertEqual(len({row["secret"] for row in rows}), 1001)
        more = json.loads(self.ctl("users", "generate", "--file", "-", "--json", stdin="fleet/d1\nfleet/new\n").stdout)
        self.assertEqual((more["skipped"], [one["name"] for one in more["secrets"]]), (1, ["new"]))
        self.node.restart()
        self.assert_password("fleet/d1", rows[0]["secret"])
        self.assert_password("fleet/d1001", rows[-1]["secret"])

    def test_generated_csv_can_be_imported(self):
        text = self.ctl("users", "generate", "--file", "-", stdin='Device ID;Tenant\n"a,""b";first\n').stdout
        self.ctl("users", "import", "-", "--random-secrets", stdin=text.replace("first,", "second,"))
        self.assert_password('second/a,"b', text.strip().split(",")[-1])
        self.assertEqual(self.node.api("GET", "/users?tenant=second").json["items"][0]["algorithm"], "secret")

    def test_contradictory_requests_are_refused(self):
        for body in {"generate": True, "password": "x"}, {"generate": False}, {"generate": True, "algorithm": "scram"}:
            self.assertEqual(self.node.api("PUT", "/users/x", body).status, 422)
        twice = {"users": [{"name": "x", "generate": True}] * 2}
        self.assertEqual(self.node.api("POST", "/import/users", twice).status, 422)
        for arguments in [], ["x", "--file", "-"], ["x", "--count", 0], ["--file", "-"]:
            self.ctl("users", "generate", *arguments, code=64)

    def test_plain_passwords_are_imported_in_bulk(self):
        text = "".join(f"plain/u{number}:pä;ss{number}\n" for number in range(101))
        self.assertIn("--format plain", self.ctl("users", "import", "-", stdin=text, code=64).stderr)
        done = self.ctl("users", "import", "-", "--format", "plain", "--algorithm", "scram", stdin=text)
        self.assertNotIn("pä;ss", done.stdout + done.stderr)
        for number in 0, 1, 100:
            self.assert_password(f"plain/u{number}", f"pä;ss{number}")

    def test_users_of_emqx_keep_their_passwords(self):
        for digest, position, hashed in ("sha256", "prefix", b"0f3apw"), ("sha512", "suffix", b"pw0f3a"):
            text = (f"user_id,password_hash,salt,is_superuser\nb,{BCRYPT},{BCRYPT[:29]},true\n"
                    f"s,{hashlib.new(digest, hashed).hexdigest()},0f3a,false\n")
            done = self.ctl("users", "import", "-", "--digest", digest, "--salt-position", position, stdin=text)
            self.assertIn("superuser", done.stderr)
            self.assert_password("s", "pw")
        self.assert_password("b", "U*U")
        self.assert_password("legacy", "U*U")

    def test_a_tenant_cannot_store_a_slow_bcrypt_hash(self):
        for cost, key, status in (12, self.tenant_key, 201), (13, self.tenant_key, 403), (13, self.node.key, 200):
            body = {"passwordHash": BCRYPT.replace("$05$", f"${cost}$")}
            self.assertEqual(self.node.api("PUT", "/users/slow?tenant=acme", body, key=key).status, status)

    def test_each_spelling_of_a_name_is_another_user(self):
        for name, secret in self.file_secrets.items():
            self.assert_password(name, secret)
        self.assertEqual(self.node.login(user="\u212aarl", password=self.file_secrets["Karl"]), 0x86)
        self.assertEqual(self.node.login(user="jose\u0301", password=self.file_secrets["jos\u00e9"]), 0x86)

    def test_files_that_were_saved_on_windows_are_read(self):
        for text, *arguments in [
            (self.node.key + "\n", "whoami", "--key-file"), (f"saved/u:{BCRYPT}\n", "users", "import"),
            ("default allow\n", "rules", "import", "--tenant", "saved"), ("client gone\n", "bans", "import"),
            (f"saved:sha256:{'0f' * 32}\n", "keys", "import"), ("tenants:\n  saved: {}\n", "tenants", "import"),
            ("on\n", "publish", "saved", "--retain", "--lines", "--file"),
        ]:
            for form in saved_forms(text):
                self.ctl(*arguments, self.cluster.write("saved", form))
        self.assert_password("saved/u", "U*U")
        self.assertEqual(self.ctl("retained", "show", "saved", "--payload").stdout, "on")

    def test_a_piped_password_may_have_been_saved_on_windows(self):
        file = self.cluster.directory / "piped"
        for form in saved_forms("pä ss \n"):
            done = subprocess.run(
                [harness.BINARY, "passwd", file, "piped", "--algorithm", "scram"], input=form, check=True,
                capture_output=True, timeout=harness.PATIENCE_SECONDS)
            self.assertIn(b"outer space", done.stderr)
            self.ctl("users", "import", file)
            self.assert_password("piped", "pä ss ")

    def test_a_tenants_text_cannot_control_the_terminal(self):
        text = '# \x1b[2J \x9b \u202e \x7f\ndefault allow\ndeny publish a user="x\u202e"\n'
        self.ctl("rules", "import", "-", "--tenant", "escapes", stdin=text)
        shown, as_json, raw = (
            self.ctl("rules", "show", "--tenant", "escapes", *flags).stdout for flags in ([], ["--json"], ["--raw"]))
        self.assertRegex(shown + as_json, r"\A[ -~\n]+\Z")
        self.assertEqual((json.loads(as_json)["text"], raw), (text, text))
        # With the escape, the rule would deny another user.
        self.ctl("rules", "import", "-", "--tenant", "escapes", stdin=shown, code=64)

    def test_errors_do_not_repeat_credentials(self):
        for arguments in [
            ("whoami", "--url", self.node.url.replace("//", "//admin:hunter2@")),
            ("whoami", "--key-file", self.cluster.write("two", "hunter2\nhunter2\n")),
            ("users", "import", self.cluster.write("headless", "ann,hunter2:x\n")),
        ]:
            self.assertNotIn("hunter2", self.ctl(*arguments, code=64).stderr)
