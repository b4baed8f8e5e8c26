/// The example files on the reference page. Tests parse each of them.
package enum ConfigurationExamples {
    /// The configuration of one node of a three-node cluster.
    package static let cluster = """
        dataDirectory: /var/lib/apus
        listeners:
          tcp: 10.0.0.1:1883          # clients
          http: 127.0.0.1:8091        # API, health and metrics
          links: 10.0.0.1:7947        # links between nodes
          gossip: 10.0.0.1:7946       # membership gossip
        cluster:
          nodes: [10.0.0.1:7947, 10.0.0.2:7947, 10.0.0.3:7947]
          keyFile: /etc/apus/cluster.key
        authentication:
          order: [password]
          passwordFile: /etc/apus/passwords
        """

    /// An `authorisation.file`.
    package static let rules = """
        # The first rule that matches decides.
        default deny
        allow publish,subscribe  devices/%c/#
        allow publish            "plant one/alarms"  user=alice,bob  qos=0,1  retain=no
        deny  subscribe          secret/#            network=10.0.0.0/8
        deny  connect            client=test-*       tenant=acme
        """

    /// An `authentication.banFile`.
    package static let bans = """
        # One ban per line.
        client   sensor-7        tenant=acme
        client   "my sensor"
        user     mallory         until=2026-12-31T12:00:00Z
        address  203.0.113.9     until=2027-01-01
        network  2001:db8::/32
        """
}
