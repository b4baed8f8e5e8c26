import Base
import Policy

/// One line `NAME VALUE` of a mosquitto.conf. Its name is one that mosquitto knows, because a
/// misspelt option may be one that restricts access.
struct MosquittoOption {
    /// What an option applies to.
    enum Scope {
        case broker, listener, bridge
        /// The listener with `per_listener_settings`, and otherwise the broker.
        case access
        /// The process, which clients do not notice.
        case process
    }

    private static let names: KeyValuePairs<Scope, String> = [
        .broker: """
        allow_duplicate_messages check_retain_source clientid_prefixes enable_control_api \
        global_max_clients global_max_connections global_plugin include_dir log_dest \
        max_inflight_bytes max_inflight_messages max_keepalive max_packet_size max_queued_bytes \
        max_queued_messages memory_limit message_size_limit per_listener_settings persistence \
        persistence_file persistence_location persistent_client_expiration pid_file plugin_load \
        queue_qos0_messages retain_available sys_interval upgrade_outgoing_qos \
        websockets_headers_size
        """,
        .listener: """
        accept_protocol_versions bind_address bind_interface cafile capath certfile ciphers \
        ciphers_tls1.3 crlfile dhparamfile disable_client_cert_date_checks enable_proxy_protocol \
        http_dir keyfile listener listener_allow_anonymous listener_auto_id_prefix \
        max_connections max_qos max_topic_alias max_topic_alias_broker mount_point plugin_use \
        port protocol proxy_protocol_v2_require_tls psk_hint require_certificate socket_domain \
        tls_engine tls_engine_kpass_sha1 tls_keyform tls_version use_identity_as_username \
        use_subject_as_username use_username_as_clientid websockets_origin
        """,
        .bridge: """
        address addresses cleansession clientid connection idle_timeout keepalive_interval \
        local_cleansession local_clientid local_password local_username notification_topic \
        notifications notifications_local_only password remote_clientid remote_password \
        remote_username restart_timeout round_robin start_type threshold topic try_private username
        """,
        .access: """
        acl_file allow_anonymous allow_zero_length_clientid auth_plugin_deny_special_chars \
        auto_id_prefix password_file plugin psk_file
        """,
        .process: """
        autosave_interval autosave_on_changes connection_messages log_facility log_timestamp \
        log_timestamp_format log_type packet_buffer_size retain_expiry_interval retry_interval \
        set_tcp_nodelay store_clean_interval user websockets_log_level
        """,
    ]
    private static let scopes = Dictionary(
        uniqueKeysWithValues: names.flatMap { scope, names in
            names.split(separator: " ").map { (String($0), scope) }
        })
    private static let aliases = [
        "auth_plugin": "plugin", "maximum_qos": "max_qos", "retained_persistence": "persistence",
    ]

    let name: String
    let scope: Scope
    let value: String
    let line: TextLine

    init(_ line: TextLine) throws(PolicyFileError) {
        let word = line.text.unicodeScalars.prefix { !$0.isSpace }
        var name = Self.aliases[String(word)] ?? String(word)
        if name.hasPrefix("auth_opt_") { name = "plugin" + name.dropFirst("auth".count) }
        let family: Scope? =
            name.hasPrefix("bridge_") ? .bridge : name.hasPrefix("plugin_opt_") ? .access : nil
        guard let scope = Self.scopes[name] ?? family else {
            // The line is not quoted, because it may be the rest of a wrapped password.
            let closest = EditDistance.closest(to: name, in: Self.scopes.keys.sorted())
            throw line.error(
                "is not an option of mosquitto",
                closest.map { "did you mean '\($0)'?" } ?? "correct or remove the line")
        }
        self.name = name
        self.scope = scope
        self.line = line
        value = String(line.text.unicodeScalars[word.endIndex...]).trimmed
        guard !value.isEmpty else { throw line.error("has no value", "write: \(name) VALUE") }
    }

    /// The words of the value, up to a comment.
    var words: [String] {
        value.unicodeScalars.split { $0.isSpace }.prefix { $0.first != "#" }.map { String($0) }
    }

    func choice<Value>(_ values: KeyValuePairs<String, Value>) throws(PolicyFileError) -> Value {
        guard let found = values.first(where: { [$0.key] == words }) else {
            throw invalid("write one of: " + values.map(\.key).joined(separator: ", "))
        }
        return found.value
    }

    func flag() throws(PolicyFileError) -> Bool {
        try choice(["true": true, "false": false, "1": true, "0": false])
    }

    /// The first word. A negative number, which means unlimited, is returned as 0.
    func number() throws(PolicyFileError) -> Int {
        guard let number = words.first.flatMap({ Int($0) }) else {
            throw invalid("write a whole number")
        }
        return max(number, 0)
    }

    func invalid(_ remedy: String) -> PolicyFileError {
        line.error("\(name) has the invalid value \(value.excerpt)", remedy)
    }

    func omission(_ remedy: String) -> PolicyFileError {
        line.error("\(name) is not carried over", remedy)
    }
}
