"""The tarball and `make install`, with the manual pages and completions."""

import os
import signal
import unittest

from sandbox import DIST, REPOSITORY, STAGE, Container, Network, Root, new_directory, run


class TarballTest(unittest.TestCase):
    def test_tarball_installs_and_serves_with_only_the_libraries_that_it_names(self):
        root, network = Root(os.environ.get("TARBALL_SUITE")), Network()
        tarball = max(DIST.glob("apus-*.tar.gz"), key=lambda path: path.stat().st_mtime)
        run("tar", "-xf", tarball, "-C", root.path / "tmp")
        root.shell("apt-get update; apt-get install -y --no-install-recommends libcurl4 libssl3 libstdc++6 zlib1g")
        root.shell("/tmp/apus-*/install.sh; rm -r /tmp/apus-*; apus-perf --help")
        self.assertRegex(root.shell("apus --version").stdout, r"^\d+\.\d+\.\d+\S* \(commit [0-9a-f]{12}(-dirty)?\)\n$")
        host, address = network.add_host()
        command = ["apus", "serve", "--set", "listeners.tcp=:1883", "--set", "listeners.http=127.0.0.1:8091",
                   "--set", "authentication.anonymous=everywhere"]
        node = Container(root, network, host, command, user="1000:1000", environment={}, directory="/srv",
                         mounts={"/srv": new_directory(owner=1000)})
        self.addCleanup(node.stop, signal.SIGKILL)
        node.wait_for("apus", "health")
        network.subscribe(address, "meter")
        network.publish(address, "meter", "hello")
        network.expect(address, "meter", "hello")

    def test_tarball_leaves_libcurl_and_its_dependencies_to_the_system(self):
        tarball = max(DIST.glob("apus-*.tar.gz"), key=lambda path: path.stat().st_mtime)
        names = run("tar", "-tf", tarball).stdout
        self.assertIn("/lib/apus/libyaml-0.so", names)
        self.assertNotRegex(names, r"/lib/apus/lib(curl|ssl|crypto|gnutls|nghttp2|krb5|ssh)")

    def test_stage_refuses_a_program_above_the_size_ceiling(self):
        programs, target = new_directory(), new_directory() / "stage"
        with open(programs / "padding", "wb") as padding:
            padding.truncate(46_000_000)
        run("objcopy", "--add-section", f".padding={programs / 'padding'}", "/bin/true", programs / "apus")
        run("cp", "/bin/true", programs / "apus-perf")
        done = run(REPOSITORY / "Packaging/stage.sh", programs, target, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("above the ceiling of 46000000", done.stderr)
        self.assertFalse(target.exists())

    def test_uninstall_removes_exactly_what_install_added(self):
        target = new_directory() / "with space"
        other = target / "opt/bin/other"
        other.parent.mkdir(parents=True)
        other.touch()
        options = [f"DESTDIR={target}", "PREFIX=/opt"]
        run("make", "-C", REPOSITORY, "install", *options)
        run(target / "opt/bin/apus", "check")
        self.assertTrue((target / "opt/share/man/man1/apus-serve.1").exists())
        run("make", "-C", REPOSITORY, "uninstall", *options)
        self.assertEqual([path for path in target.rglob("*") if path.is_file()], [other])
        self.assertIn("not installed", run("make", "-C", REPOSITORY, "uninstall", *options, check=False).stderr)

    def test_install_does_not_copy_the_data_of_a_node_that_ran_in_the_tarball(self):
        tree, target = new_directory(), new_directory()
        shipped = ["bin/apus", "bin/apus-perf", "lib/apus/liburing.so.2", "share/man/man1/apus.1"]
        for name in shipped + ["data/log/1", "bin/data/log/1", "tls/server.key"]:
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).touch(0o755)
        run(REPOSITORY / "Packaging/install.sh", tree, env=os.environ | {"DESTDIR": "", "PREFIX": str(target)})
        installed = [str(path.relative_to(target)) for path in target.rglob("*") if path.is_file()]
        self.assertCountEqual(installed, shipped + ["share/apus/installed-files"])

    def test_install_prints_its_usage_and_installs_nothing_for_other_options(self):
        target = new_directory()
        for option, code in [("--help", 0), ("--prefix=/opt", 64)]:
            done = run(REPOSITORY / "Packaging/install.sh", option, check=False,
                       env=os.environ | {"DESTDIR": str(target)})
            self.assertEqual((done.returncode, list(target.iterdir())), (code, []))
            self.assertIn("PREFIX=DIR", done.stdout + done.stderr)

    def test_installed_manual_has_no_pages_about_the_source(self):
        manual = STAGE / "share/doc/apus"
        names = ["README.md", "Docs/Internals", "Docs/README.md"]
        self.assertEqual([name for name in names if (manual / name).exists()], ["Docs/README.md"])

    def test_manual_pages_render_without_warnings_and_list_the_options(self):
        pages = {path.stem: run("man", "--warnings", "--local-file", path, env=os.environ | {"LC_ALL": "C.UTF-8"})
                 for path in STAGE.glob("share/man/man?/*")}
        self.assertEqual({name: page.stderr for name, page in pages.items() if page.stderr}, {})
        self.assertIn("--print-config", pages["apus-serve"].stdout)
        self.assertRegex(pages["apus-serve"].stdout, r"(?s)\nFILES\n.*\nENVIRONMENT\n.*\nSIGNALS\n.*\nEXIT STATUS\n")
        self.assertRegex(pages["apus.yaml"].stdout, r"(?s)dataDirectory\n.*Default: \./data.*MaximumQoS")
        self.assertIn("apus ctl node drain", pages["apus-ctl"].stdout)
        self.assertIn("apus-perf-pair", pages["apus-perf"].stdout)

    def test_bash_completes_a_subcommand(self):
        script = 'source "$0"; COMP_WORDS=(apus se); COMP_CWORD=1; COMP_LINE="apus se"; _apus apus se apus; ' \
                 'echo "${COMPREPLY[@]}"'
        self.assertEqual(run("bash", "-c", script, STAGE / "share/bash-completion/completions/apus").stdout, "serve\n")
