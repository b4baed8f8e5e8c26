"""Queries in which an HTTP library has written a space as a plus."""

import harness


class SpaceTests(harness.ClusterTest):
    def names(self, path, member="clientID", cursor=""):
        response = self.node.api("GET", path + cursor)
        self.assertEqual(response.status, 200, response)
        page = response.json
        rest = self.names(path, member, "&cursor=" + page["cursor"]) if "cursor" in page else []
        return sorted([item[member] for item in page["items"]] + rest)

    def test_a_plus_is_a_space_until_it_names_a_client(self):
        self.connect(self.node, "Front Door").subscribe("Front Hall/#")
        for query in ["client=Front+Door", "prefix=Front+&allTenants=true", "topic=Front+Hall/bell"]:
            self.assertEqual(self.names(f"/sessions?{query}"), ["Front Door"])
        self.assertEqual(self.names("/sessions?client=Front%2BDoor"), [])
        why = "/why?client=Front+Door&topic=Front+Hall/bell"
        self.assertEqual(self.node.api("GET", why).json["verdict"], "delivered")
        self.connect(self.node, "Front+Door")
        self.assertEqual(self.names("/sessions?client=Front+Door"), ["Front+Door"])
        self.assertEqual(self.names("/sessions?client=Front+Door&topic=Front+Hall/bell"), [])
        self.assertEqual(self.names("/sessions?client=Front%20Door"), ["Front Door"])
        self.assertEqual(self.node.api("GET", why).json["clientID"], "Front+Door")

    def test_all_pages_use_the_same_reading(self):
        for name in ["a+1", "a+2", "a 3", "b 1", "b 2"]:
            self.connect(self.node, name)
            self.node.api("POST", "/import/users", {"users": [{"name": name, "generate": True}]})
        for path, member in [("/sessions", "clientID"), ("/users", "name")]:
            self.assertEqual(self.names(f"{path}?prefix=a+&limit=1", member), ["a+1", "a+2"])
            self.assertEqual(self.names(f"{path}?prefix=b+&limit=1", member), ["b 1", "b 2"])

    def test_a_whole_level_stays_a_wildcard(self):
        self.connect(self.node).publish("Living Room/lamp", "on", retain=True)
        for text in ["Living+Room%2F%23", "Living+Room%2F%2B", "Living+Room/+", "+/lamp", "Living%20Room/+"]:
            self.assertEqual(self.names(f"/retained?filter={text}", "topic"), ["Living Room/lamp"])
        for path in ["/retained?filter=Living%2BRoom/%23", "/sessions?topic=a/+"]:
            self.assertEqual(self.node.api("GET", path).status, 422)

    def test_one_request_lifts_one_ban_and_prefers_the_literal_name(self):
        for name in ["x y", "x+y"]:
            self.node.api("POST", "/bans", {"client": name})
        for status, left in [(204, ["x y"]), (204, []), (404, [])]:
            self.assertEqual(self.node.api("DELETE", "/bans?client=x+y").status, status)
            self.assertEqual(self.names("/bans", "client"), left)
