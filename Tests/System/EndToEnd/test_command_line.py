"""Near misses, durations, completions, first steps, and commands that change nothing."""

import contextlib
import json
import re
import socket
import ssl
import subprocess
import unittest

import harness
from harness import apus

UNCHANGED = "Nothing was changed."


class WithoutNodeTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())
        self.nowhere = {"APUSCTL_URL": f"unix:{self.cluster.directory}/nowhere"}

    def test_a_near_miss_names_the_command_or_option(self):
        for line, meant in {
            "ctl client list": "apus ctl clients list", "ctl users add bob": "apus ctl users set",
            "ctl status": "apus ctl cluster status", "users list": "apus ctl users list",
            "backup create x": "apus ctl backup create", "ctl backup verify x": "apus backup verify",
            "ctl backup restore x": "apus restore", "ctl --json sinks rm x": "apus ctl sinks delete",
            "ctl node list": "apus ctl cluster status", "ctl clients list --ofline": "--offline",
            "ctl keys create a --rol=admin": "--role", "ctl --ulr x whoami": "--url", "check --conf x": "--config",
            "ctl cluster rebalance status": "--status",
        }.items():
            with self.subTest(line):
                done = apus(*line.split(), environment=self.nowhere)
                self.assertEqual(done.returncode, 64)
                self.assertIn(f"Did you mean '{meant}'", done.stderr)

    def test_serve_mentions_a_configuration_in_its_folder_that_it_does_not_read(self):
        self.cluster.write("apus.yaml", "loops: 1\n")
        for arguments in [], ["--config", "apus.yaml"]:
            done = subprocess.run([harness.BINARY, "serve", "--print-config", *arguments], cwd=self.cluster.directory,
                                  env=harness.ENVIRONMENT, capture_output=True, text=True, timeout=30, check=True)
            self.assertEqual("apus.yaml is not read" in done.stderr, not arguments)

    def test_a_password_as_an_argument_is_explained_and_not_repeated(self):
        file = self.cluster.directory / "passwords"
        for line in ["ctl users set bob hunter2", "ctl users set bob --password=hunter2", f"passwd {file} bob hunter2"]:
            done = apus(*line.split(), environment=self.nowhere)
            self.assertEqual(done.returncode, 64)
            self.assertIn("standard input", done.stderr)
            self.assertNotIn("hunter2", done.stderr)

    def test_check_names_what_it_checked(self):
        file = self.cluster.write("apus.yaml", "loops: 1\n")
        self.assertIn("No file was given; the defaults are valid.", apus("check").stdout)
        for arguments in ([file], ["-c", file], ["--config", file]):
            self.assertEqual(apus("check", *arguments).stdout, f"The configuration in {file} is valid.\n")
        self.assertIn(str(file), apus("serve", "-c", file, "--print-config").stdout)
        self.assertEqual(apus("check", file, "-c", file).returncode, 64)

    def test_only_a_restart_in_place_closes_inherited_descriptors(self):
        # The kernel names the process after this link, as it does after /proc/self/exe.
        link = self.cluster.directory / "exe"
        link.symlink_to(harness.BINARY)
        file = self.enterContext(open(self.cluster.write("apus.yaml", "loops: 1\n"))).fileno()
        for program, name, status in [(harness.BINARY, "apus", 0), (link, "exe", 0), (link, "apus", 1)]:
            done = subprocess.run([name, "check", f"/dev/fd/{file}"], executable=program, pass_fds=[file],
                                  env={}, capture_output=True, check=False)
            self.assertEqual(done.returncode, status, done.stderr)

    def test_an_empty_password_file_is_normal_beside_stored_users(self):
        file = f"--set=authentication.passwordFile={self.cluster.write('passwords', '')}"
        self.assertEqual(apus("check", file, "--set=authentication.order=store,password").stderr, "")
        self.assertIn("has no users", apus("check", file, "--set=authentication.order=password").stderr)

    def test_a_secret_that_cannot_be_printed_leaves_the_file_unchanged(self):
        for command, *flags in (["apikey"], ["passwd", "--generate"]):
            file = self.cluster.directory / command
            apus(command, file, "ops", *flags)
            self.assertIn("reload", apus(command, file, "other", *flags).stderr)
            before = file.read_bytes()
            with open("/dev/full", "w") as full:
                done = subprocess.run([harness.BINARY, command, file, "ops", *flags], stdout=full,
                                      stderr=subprocess.PIPE, timeout=harness.PATIENCE_SECONDS)
            self.assertEqual((done.returncode, file.read_bytes()), (1, before))

    def test_every_argument_that_is_a_path_has_a_completion(self):
        commands = [json.loads(apus("--experimental-dump-help").stdout)["command"]]
        for command in commands:
            commands += command.get("subcommands", [])
            for argument in command.get("arguments", []):
                if argument["kind"] != "flag" and re.search("(file|dir|directory|config|data)$", argument["valueName"]):
                    self.assertIn("completionKind", argument, command["commandName"])

    def test_bash_completes_files_and_values(self):
        script = self.cluster.write("completion", apus("--generate-completion-script", "bash").stdout)
        complete = 'source "$0"; COMP_WORDS=(apus "$@"); COMP_CWORD=$#; ' \
                   '_apus apus "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[@]}"'
        for line, word in {
            "serve --config comp": "completion", "ctl users import comp": "completion",
            "ctl keys create a --role v": "viewer", "ctl tenants set a MaximumQ": "MaximumQoS",
            "serve --set log.l": "log.level",
        }.items():
            done = subprocess.run(["bash", "-c", complete, script, *line.split()], cwd=self.cluster.directory,
                                  capture_output=True, text=True, timeout=harness.PATIENCE_SECONDS)
            self.assertIn(word, done.stdout.split(), line)

    def test_a_node_without_an_http_listener_says_so(self):
        node = self.cluster.add_node({"listeners.http": None})
        node.launch()
        harness.wait_until(lambda: "no HTTP listener" in node.log)
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            done = apus("health", "--url", f"127.0.0.1:{closed.getsockname()[1]}", "--wait", "--wait-timeout", "200ms")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "after 200 ms, .*: Connection refused; check .*listeners.http")

    def test_health_waits_for_a_node_that_is_starting(self):
        url = f"unix:{self.cluster.directory}/http"
        self.cluster.add_node({"listeners.http": url}).launch()
        self.assertEqual(apus("health", "--wait", "--url", url).stdout, "The node is ready.\n")

    def test_users_of_mosquitto_keep_their_slashes_and_their_tenant(self):
        passwords = self.cluster.directory / "passwords"
        for name in ("site/dev", "app"):
            apus("passwd", passwords, name, stdin="x\n")
        acl = self.cluster.write("acl", "user site/dev\ntopic readwrite plant/#\nuser app\ntopic readwrite plant/#\n")
        (node,) = self.cluster.start(1, {"authentication.order": "store", "authorisation.format": "mosquitto"})
        done = node.ctl("users", "import", passwords)
        self.assertIn("Users by tenant: default 2.", done.stdout)
        self.assertIn("tenancy.fromUsername: false", done.stderr)
        self.assertEqual(node.ctl("rules", "import", acl, "--format", "mosquitto").returncode, 0)
        with node.connect(user="app", password="x") as app, node.connect(user="site/dev", password="x") as device:
            app.subscribe("plant/#")
            device.publish("plant/a", "hi")
            self.assertEqual(app.receive().payload, b"hi")
        self.assertEqual(node.ctl("users", "delete", "site/dev").returncode, 0)


class WithNodeTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        certificate = cls.cluster.certificate()
        return {
            "node.name": "first", "authentication.order": "store,anonymous", "tenants.filed.MaximumQoS": 1,
            "listeners.tls": "127.0.0.1:0", "listeners.tls.certificates": certificate.chain,
            "listeners.tls.keys": certificate.key,
        }

    def ctl(self, line, *more, code=0, stdin=""):
        done = self.node.ctl(*line.split(), *more, stdin=stdin)
        self.assertEqual(done.returncode, code, f"{line}: {done.stderr}")
        return done.stdout + done.stderr

    def test_the_log_names_the_console_and_explains_tls_failures(self):
        harness.wait_until(lambda: f"web console on {self.node.url}/\n" in self.node.log)
        host, port = self.node.listeners["tls"].split(":")
        with socket.create_connection((host, port)) as plain:
            plain.sendall(b"\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00")
            harness.wait_until(lambda: "the client does not use TLS" in self.node.log)
        with socket.create_connection((host, port)) as wary, contextlib.suppress(ssl.SSLError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(wary, server_hostname=host)
        harness.wait_until(lambda: "unknown ca: the client does not trust" in self.node.log)

    def test_options_may_precede_the_command(self):
        for line in [f"--url {self.node.url} --json cluster status", "--tenant users --json clients --limit=1 list"]:
            self.assertIsInstance(json.loads(self.node.ctl(*line.split()).stdout), dict)

    def test_every_duration_has_the_same_forms(self):
        for form in ["90", "90s", "1.5m", "1m30s", "90000ms", "2 min"]:
            self.ctl("whoami --timeout", form)
        for form in ["", "0", "-1", "nan", "1e30", "1M", "1m30", "s"]:
            self.ctl("whoami", f"--timeout={form}", code=64)
        self.assertIn("Tracing for 1 s", self.ctl("trace --client none --duration 1"))
        for line in ["clients expire --idle 7", "retained expire # --age 7"]:
            self.assertIn("needs a unit", self.ctl(line, code=64))

    def test_only_the_repetition_of_a_change_says_that_nothing_changed(self):
        self.connect(self.node, "twice")
        sink = json.dumps({"topics": ["unused/#"], "http": {"url": self.node.url}})
        for line, stdin in {
            "tenants set twice MaximumQoS=1": "", "tenants import -": "tenants: {again: {}}",
            "rules import - --tenant twice": "default allow", "users generate twice/d --count 1": "",
            "bans import -": "client imported until=2999-01-01T00:00:00.000+01:00",
            "subscriptions add twice a": "", "balancer pause": "", "range presplit --store retain --count 5 --wait": "",
            "balancer resume": "", "node log-level notice": "", "node log-level info": "",
            "publish twice a --retain --idempotency-key k": "", "retained expire twice --age 0": "",
            "sinks import - --name twice": sink, "sinks pause twice": "", "sinks resume twice": "",
        }.items():
            with self.subTest(line):
                self.assertEqual([UNCHANGED in self.ctl(line, stdin=stdin) for _ in range(2)], [False, True])
        for line in [
            "node undrain first", "cluster finalize", "range transfer inbox-1 first", "clients expire --idle 1d",
            "clients disconnect --prefix none", "sinks dead-letters twice --purge", "sinks dead-letters twice --replay",
            "tenants import -", "users import -", "keys import -", "publish a --file - --lines --json",
        ]:
            with self.subTest(line):
                self.assertIn(UNCHANGED, self.ctl(line))

    def test_a_reload_names_the_changes_that_it_cannot_apply(self):
        self.node.config.write_text("poller: epoll\n")
        self.assertIn("warning: changes that require a restart: poller", self.ctl("node reload"))

    def test_a_command_that_misses_its_target_says_so(self):
        self.assertIn("'nosuch' is not connected", self.ctl("clients disconnect nosuch", code=1))
        self.assertIn("retained expire 'a/#' --age 0s --tenant b", self.ctl("retained delete a/# --tenant b", code=1))
        self.assertIn("one exact name", self.ctl("bans add client sensor-*"))
        self.assertIn("already banned", self.ctl("bans add client sensor-*"))

    def test_a_mistyped_tenant_gets_a_warning(self):
        for line in ["users list --tenant efault", "bans add user a --tenant defualt", "tenants set defaults",
                     "rules import - --tenant dfault", "keys create a --role viewer --tenant defaul"]:
            self.assertIn("did you mean 'default'?", self.ctl(line, stdin="default allow"))
        self.assertNotIn("warning", self.ctl("bans add user a --tenant filed"))

    def test_a_wrong_rule_file_keeps_the_rules_and_gets_advice_for_the_command(self):
        self.ctl("rules import - --tenant kept", stdin="default allow\n")
        for content, form, advice in [
            ("", "apus", "export has no rules"), ("\ufeff# none\r\n\r\n", "apus", "export has no rules"),
            ("user ann\n", "mosquitto", "export has no rules"), ("topic a\n", "apus", "export:1: .*--format mosquitto"),
            ("default deny\n", "mosquitto", "export:1: .*--format apus"),
        ]:
            file = self.cluster.write("export", content)
            self.assertRegex(self.ctl("rules import --tenant kept --format", form, file, code=64), advice)
        self.assertEqual(self.ctl("rules show --tenant kept"), "default allow\n")

    def test_plain_passwords_are_imported_and_found_in_any_tenant(self):
        for name, text in [("ann", "acem/ann:pw\n"), ("bob", "user_id,password,is_superuser\nacem/bob,pw,false\n")]:
            self.assertIn("Users by tenant: acem 1.", self.ctl("users import - --plain", stdin=text))
            self.assertEqual(self.node.login(user=f"acem/{name}", password="pw"), 0)
        self.assertRegex(self.ctl("users list --all-tenants"), r"ann +acem")
        self.assertRegex(self.ctl("tenants list"), r'acem +2 .* implicit (.*\n)+filed .* file +\{"MaximumQoS":1\}')

    def test_a_client_is_found_in_any_tenant_with_its_will_and_its_nodes_name(self):
        secret = self.node.ctl("users", "generate", "plant/ann").stdout.strip()
        self.connect(self.node, "pump-1", user="plant/ann", password=secret, will=("gone", "pump-1"))
        self.assertRegex(self.ctl("clients list --all-tenants"), r"plant +pump-1 +ann .* first .* 127\.0\.0\.1:")
        self.assertRegex(self.ctl("clients show pump-1"), r"(?s)hasWill +yes.*node +first.*topic +gone.*tenant plant")
        for line in ["clients show pump-1 --json", "clients delete pump-1"]:
            self.assertIn("--tenant plant", self.ctl(line, code=1))
        for line in ["cluster ranges", "balancer status"]:
            self.assertIn("first", self.ctl(line))

    def test_a_retained_message_is_listed_with_the_size_of_its_payload(self):
        self.ctl("publish lamps/hall on --retain")
        self.assertRegex(self.ctl("retained list lamps/#"), r"lamps/hall +2 ")
