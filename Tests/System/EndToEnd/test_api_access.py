"""Calls every operation of the served OpenAPI document with every role, with a foreign tenant's key and with no key."""

import collections
import json
import urllib.parse

import harness

ROLES = ["viewer", "operator", "admin"]
# All that these roles may call.
LIMITED = {"metrics": {"whoami", "openapi", "metrics", "clusterMetrics"},
           "publisher": {"whoami", "openapi", "publish", "publishBatch", "publishOnce", "request"}}
Call = collections.namedtuple("Call", "role scope status body query", defaults=[None, ""])
MESSAGE = {"topic": "a", "qos": 1, "tenant": "acme"}

# For each operation: who may call it, a valid request, and the status of that request once it has been sent before.
# A request of a tenant goes to the tenant acme. No request changes the members of the cluster.
CALLS = {
    "openapi": Call("viewer", "anyKey", 200),
    "whoami": Call("viewer", "anyKey", 200),
    "metrics": Call("viewer", "cluster", 200),
    "reload": Call("operator", "cluster", 200),
    "showLogLevel": Call("viewer", "cluster", 200),
    "setLogLevel": Call("admin", "cluster", 200, {"level": "info"}),
    "publish": Call("operator", "tenant", 200, MESSAGE),
    "publishBatch": Call("operator", "tenant", 200, {"messages": [MESSAGE]}),
    "publishOnce": Call("operator", "tenant", 200, MESSAGE),
    "listRetained": Call("viewer", "tenant", 200),
    "showRetained": Call("viewer", "tenant", 404),
    "clearRetained": Call("operator", "tenant", 404),
    "expireRetained": Call("operator", "tenant", 200, {"tenant": "acme", "ageSeconds": 60}),
    "listSessions": Call("viewer", "tenant", 200),
    "showSession": Call("viewer", "tenant", 404),
    "showSessionQueue": Call("viewer", "tenant", 404),
    "endSession": Call("operator", "tenant", 404),
    "disconnectClients": Call("operator", "tenant", 200, {"tenant": "acme", "clientIDs": ["x"]}),
    "expireQueued": Call("operator", "tenant", 200, {"tenant": "acme", "filter": "#"}),
    "expireSessions": Call("operator", "tenant", 200, {"tenant": "acme", "idleSeconds": 60}),
    "subscribe": Call("operator", "tenant", 404, {"filter": "a"}),
    "unsubscribe": Call("operator", "tenant", 404, query="filter=a"),
    "listSubscribers": Call("viewer", "tenant", 200, query="topic=a"),
    "listGroups": Call("viewer", "tenant", 200),
    "showGroupQueue": Call("viewer", "tenant", 404),
    "listSinks": Call("viewer", "tenant", 200),
    "showSink": Call("viewer", "tenant", 200),
    "putSink": Call("admin", "cluster", 200, {"tenant": "acme", "topics": ["in"], "republish": {"topic": "out"}}),
    "deleteSink": Call("admin", "cluster", 404),
    "pauseSink": Call("operator", "cluster", 200),
    "resumeSink": Call("operator", "cluster", 200),
    "listSinkDeadLetters": Call("viewer", "tenant", 200),
    "purgeSinkDeadLetters": Call("admin", "cluster", 404),
    "listSources": Call("viewer", "tenant", 200),
    "showSource": Call("viewer", "tenant", 404),
    "putSource": Call("admin", "cluster", 422, {"topics": ["in"]}),
    "deleteSource": Call("admin", "cluster", 404),
    "pauseSource": Call("operator", "cluster", 404),
    "resumeSource": Call("operator", "cluster", 404),
    "listSourceDeadLetters": Call("viewer", "tenant", 404),
    "purgeSourceDeadLetters": Call("admin", "cluster", 404),
    "replayDeadLetters": Call("operator", "cluster", 200),
    "showSinkDeadLetter": Call("viewer", "tenant", 404),
    "replaySinkDeadLetter": Call("operator", "cluster", 404),
    "deleteSinkDeadLetter": Call("admin", "cluster", 404),
    "sinkHistory": Call("viewer", "tenant", 200),
    "showSourceDeadLetter": Call("viewer", "tenant", 404),
    "replaySourceDeadLetter": Call("operator", "cluster", 404),
    "deleteSourceDeadLetter": Call("admin", "cluster", 404),
    "sourceHistory": Call("viewer", "tenant", 404),
    "replaySourceDeadLetters": Call("operator", "cluster", 404),
    "skipSinkMessage": Call("admin", "cluster", 409),
    "testSink": Call("admin", "cluster", 200, {"topic": "in"}),
    "why": Call("viewer", "tenant", 200, query="client=x&topic=a"),
    "listDrops": Call("viewer", "tenant", 200),
    "listRefusals": Call("viewer", "tenant", 200),
    "clusterHistory": Call("viewer", "cluster", 200),
    "clusterResources": Call("viewer", "cluster", 200),
    "listAlerts": Call("viewer", "cluster", 200),
    "listLogLines": Call("admin", "cluster", 200),
    "showConfiguration": Call("admin", "cluster", 200),
    "listTenantSettings": Call("viewer", "anyKey", 200),
    "checkRules": Call("viewer", "tenant", 200, {"try": {"topic": "a"}}),
    "startTrace": Call("viewer", "tenant", 201, {"client": "x", "seconds": 1}),
    "readTrace": Call("viewer", "tenant", 404),
    "stopTrace": Call("viewer", "tenant", 404),
    "listTenants": Call("viewer", "cluster", 200),
    "showTenant": Call("viewer", "tenant", 200),
    "listUsage": Call("viewer", "cluster", 200),
    "tenantUsage": Call("viewer", "tenant", 200),
    "tenantHistory": Call("viewer", "tenant", 200),
    "rankClients": Call("viewer", "tenant", 200),
    "rankTopics": Call("viewer", "tenant", 200, query="seconds=1"),
    "listConsumers": Call("viewer", "tenant", 200),
    "putTenant": Call("admin", "cluster", 200, {"settings": {}}),
    "patchTenant": Call("admin", "cluster", 200, {"settings": {}}),
    "deleteTenant": Call("admin", "cluster", 409),
    "importTenantDeletion": Call("admin", "cluster", 409),
    "listUsers": Call("viewer", "tenant", 200),
    "showUser": Call("viewer", "tenant", 200),
    "putUser": Call("admin", "tenant", 200, {"password": "correct horse"}),
    "deleteUser": Call("admin", "tenant", 404),
    "importUsers": Call("admin", "tenant", 200, {"users": [{"name": "imported", "password": "correct horse"}]}),
    "exportUsers": Call("admin", "cluster", 200),
    "exportRecords": Call("admin", "cluster", 200),
    "exportRetained": Call("viewer", "tenant", 200),
    "importRetained": Call("operator", "tenant", 200, {"retained": []}),
    "exportSubscriptions": Call("viewer", "tenant", 200),
    "importSubscriptions": Call("operator", "tenant", 200, {"subscriptions": []}),
    "listRules": Call("viewer", "cluster", 200),
    "showRuleFile": Call("viewer", "cluster", 404),
    "showRules": Call("viewer", "tenant", 200),
    "putRules": Call("admin", "tenant", 200, {"text": "default allow\n"}),
    "deleteRules": Call("admin", "tenant", 404),
    "listBans": Call("viewer", "tenant", 200),
    "createBan": Call("operator", "tenant", 200, {"client": "x"}),
    "deleteBan": Call("operator", "tenant", 404, query="client=x"),
    "importBans": Call("operator", "tenant", 200, {"bans": [{"client": "y"}]}),
    "listStreams": Call("viewer", "tenant", 200),
    "putStream": Call("admin", "tenant", 200, {"topics": ["kept"], "keep": {"bytes": "1MiB"}}),
    "showStream": Call("viewer", "tenant", 200),
    "listStreamMessages": Call("viewer", "tenant", 200),
    "streamSeries": Call("viewer", "tenant", 200),
    "purgeStream": Call("operator", "tenant", 200, {"before": "now"}),
    "deleteStream": Call("admin", "tenant", 404),
    "putGroup": Call("admin", "tenant", 422, {}),
    "showGroup": Call("viewer", "tenant", 404),
    "deleteGroup": Call("admin", "tenant", 404),
    "skipGroupMessage": Call("operator", "tenant", 404),
    "listGroupDeadLetters": Call("viewer", "tenant", 404),
    "purgeGroupDeadLetters": Call("admin", "tenant", 404),
    "replayGroupDeadLetters": Call("operator", "tenant", 404),
    "showGroupDeadLetter": Call("viewer", "tenant", 404),
    "replayGroupDeadLetter": Call("operator", "tenant", 404),
    "deleteGroupDeadLetter": Call("admin", "tenant", 404),
    "request": Call("operator", "tenant", 504, MESSAGE | {"timeoutSeconds": 0.01}),
    "listDelayed": Call("viewer", "tenant", 200),
    "cancelDelayedMessages": Call("operator", "tenant", 200, query="all=true"),
    "cancelDelayed": Call("operator", "tenant", 404),
    "decodeSparkplug": Call("viewer", "anyKey", 200, {"payloadBase64": ""}),
    "listKeys": Call("admin", "tenant", 200),
    "createKey": Call("admin", "tenant", 409, {"name": "acme", "role": "viewer"}),
    "showKey": Call("admin", "tenant", 200),
    "deleteKey": Call("admin", "tenant", 404),
    "openExport": Call("admin", "cluster", 409, {"store": "system", "start": "01"}),
    "readExport": Call("admin", "cluster", 404),
    "closeExport": Call("admin", "cluster", 404),
    "listNodes": Call("viewer", "cluster", 200),
    "clusterMetrics": Call("viewer", "cluster", 200),
    "initCluster": Call("admin", "cluster", 409),
    "drainNode": Call("operator", "cluster", 404),
    "undrainNode": Call("operator", "cluster", 404),
    "leaveCluster": Call("admin", "cluster", 404),
    "removeNode": Call("admin", "cluster", 404),
    "recoverCluster": Call("admin", "cluster", 409, {"lostNodes": [2]}),
    "listRanges": Call("viewer", "cluster", 200),
    "splitRange": Call("operator", "cluster", 404, {}),
    "transferRange": Call("operator", "cluster", 404, {"node": 1}),
    "verifyRange": Call("operator", "cluster", 404),
    "showVerification": Call("viewer", "cluster", 404),
    "presplitStore": Call("operator", "cluster", 200, {"store": "retain", "count": 1}),
    "showRebalance": Call("viewer", "cluster", 200),
    "startRebalance": Call("operator", "cluster", 409, {}),
    "stopRebalance": Call("operator", "cluster", 200),
    "showBalancer": Call("viewer", "cluster", 200),
    "pauseBalancer": Call("operator", "cluster", 204),
    "resumeBalancer": Call("operator", "cluster", 204),
    "showClusterVersion": Call("viewer", "cluster", 200),
    "finalizeUpgrade": Call("admin", "cluster", 200),
    "showLoginRequirement": Call("viewer", "cluster", 200),
    "clearLoginRequirement": Call("admin", "cluster", 204),
    "resumeAfterRestore": Call("operator", "cluster", 204),
    "listReplicaCounts": Call("viewer", "cluster", 200),
    "setVoters": Call("admin", "cluster", 202, {"voters": 1}),
}
PATH_VALUES = collections.defaultdict(lambda: "acme", store="inbox", group=urllib.parse.quote("$share/g/a", safe=""))
# Deletions come last, so that the reads find what was created.
METHODS = ["put", "patch", "post", "get", "delete"]


class AccessTests(harness.ClusterTest):
    maxDiff = None

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.keys = {(role, None): cls.cluster.add_key(role, "--role", role) for role in [*ROLES, *LIMITED]}
        cls.keys |= {
            (role, "acme"): cls.cluster.add_key(f"acme-{role}", "--role", role, "--tenant", "acme") for role in ROLES}
        return {"admin.apiKeyFile": cls.cluster.directory / "keys"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for role in [*ROLES, "publisher"]:
            created = cls.node.api("POST", "/keys", {"name": role, "role": role, "tenant": "other"})
            cls.keys[role, "other"] = created.json["key"]
        cls.document = cls.node.api("GET", "/openapi.json").json
        cls.operations = [
            (method, path, item[method]) for method in METHODS for path, item in cls.document["paths"].items()
            if method in item and path not in ("/healthz", "/readyz")]

    def target(self, path, operation):
        parameters = self.document["paths"][path].get("parameters", []) + operation.get("parameters", [])
        shared = self.document["components"]["parameters"]
        names = [shared[one["$ref"].split("/")[-1]]["name"] if "$ref" in one else one["name"] for one in parameters]
        query = [CALLS[operation["operationId"]].query, "tenant=acme" if "tenant" in names else ""]
        return (path.format_map(PATH_VALUES) + "?" + "&".join(filter(None, query))).rstrip("?")

    def check_unlocked(self, method, target, call, key, is_allowed):
        """Tries a tenant's key while the record does not exist, and then lets the administrator write it again."""
        records = ["/rules?"] if method == "put" else ["/bans?client=x&", "/bans?client=y&"]
        for record in records:
            self.node.api("DELETE", record + "tenant=acme")
        status = self.node.request(method.upper(), target, call.body, key=key).status
        self.assertIn(status, (200, 201) if is_allowed else (403,), target)
        self.node.request(method.upper(), target, call.body)

    def test_the_document_states_the_role_and_scope_of_every_operation(self):
        stated = {one["operationId"]: (one.get("x-role"), one.get("x-scope")) for _, _, one in self.operations}
        self.assertEqual(stated, {name: call[:2] for name, call in CALLS.items()})
        for role, names in LIMITED.items():
            listed = {one["operationId"] for _, _, one in self.operations if role in one["x-limited-roles"]}
            self.assertEqual(listed, names)

    def test_every_operation_gives_every_key_the_documented_status(self):
        for method, path, operation in self.operations:
            call, target = CALLS[operation["operationId"]], self.target(path, operation)
            self.node.request(method.upper(), target, call.body)
            expectations = [(None, 401), ("apus_wrong", 401)]
            for (role, tenant), key in self.keys.items():
                tenants = {"anyKey": [None, "acme", "other"], "tenant": [None, "acme"], "cluster": [None]}[call.scope]
                has_role = role in ROLES[ROLES.index(call.role):] or operation["operationId"] in LIMITED.get(role, ())
                is_allowed = has_role and tenant in tenants
                # The first request has locked the record.
                if tenant and operation["operationId"] in ("putRules", "createBan", "importBans"):
                    self.check_unlocked(method, target, call, key, is_allowed)
                    is_allowed = False
                expectations.append((key, call.status if is_allowed else 403))
            wrong = []
            for key, status in expectations:
                response = self.node.request(method.upper(), target, call.body, key=key)
                if response.status != status or str(status) not in operation["responses"]:
                    holder = next((holder for holder, known in self.keys.items() if known == key), key)
                    wrong.append(f"{holder}: expected {status}, got {response.status} {response.text[:200]}")
            with self.subTest(f"{method} {target}"):
                self.assertFalse(wrong, wrong[:2])

    def test_an_administrator_of_a_tenant_cannot_widen_their_access(self):
        key = self.keys["admin", "other"]
        attempts = [
            ("PATCH", "/tenants/other", {"settings": {"TotalConnections": 0}}),
            ("POST", "/keys", {"name": "wide", "role": "admin", "tenant": "acme"}),
            ("POST", "/keys", {"name": "wide", "role": "admin", "sha256": "0" * 64}),
            ("PUT", "/users/anna", {"password": "correct horse", "tenant": "acme"}),
            ("POST", "/import/users", {"users": [{"name": "anna", "password": "correct horse", "tenant": "acme"}]}),
            ("GET", "/users?allTenants=true", None),
            ("GET", "/sessions?allTenants=true", None),
            ("GET", "/traffic?allTenants=true", None),
            ("GET", "/consumers?allTenants=true", None),
            ("GET", "/subscribers?allTenants=true", None),
            ("POST", "/rules/check", {"try": {"topic": "a", "user": "acme/anna"}}),
            ("POST", "/rules/check", {"try": {"topic": "a", "tenant": "acme"}}),
            ("POST", "/import/bans", {"bans": [{"client": "x", "tenant": "acme"}]}),
            ("POST", "/publish/batch", {"messages": [{"topic": "a"}, MESSAGE]})]
        for method, path, body in attempts:
            with self.subTest(f"{method} {path} {body}"):
                self.assertEqual(self.node.api(method, path, body, key=key).status, 403)
        created = self.node.api("POST", "/keys", {"name": "second", "role": "admin"}, key=key).json
        self.assertEqual(self.node.api("GET", "/whoami", key=created["key"]).json["tenant"], "other")

    def test_every_fragment_is_served_and_no_component_is_defined_twice(self):
        names = []
        for file in (harness.ROOT / "Sources/Admin/Resources/OpenAPI").glob("*.json"):
            fragment = json.loads(file.read_text())
            self.assertLessEqual(set(fragment.get("paths", {})), set(self.document["paths"]), file.name)
            names += [(kind, name) for kind, group in fragment.get("components", {}).items() for name in group]
        self.assertEqual([name for name, count in collections.Counter(names).items() if count > 1], [])
