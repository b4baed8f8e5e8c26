import NodeSetup
import Policy

/// Wraps the three queries of mosquitto-go-auth, so that they return the columns that Apus reads.
enum GoAuthQueries {
    static func login(_ user: MosquittoOption, superuser: MosquittoOption?) throws -> String {
        guard let superuser else { return try statement(user) }
        return """
            SELECT password_hash, (SELECT n::bigint > 0 FROM (\(try statement(superuser))) s(n) \
            LIMIT 1) AS is_superuser FROM (\(try statement(user))) u(password_hash)
            """
    }

    /// The plugin asks with 2 for a publish, 4 for a subscription and 1 for each delivery. Apus
    /// has one right for the last two, so it gets a filter of either kind that one of the other
    /// kind covers. Rows that Apus would take for EMQX's notation are left out.
    /// Each filter is listed under all that could cover it, because a join takes quadratic time.
    ///
    /// mosquitto denies everything to a user name with a wildcard, which a query could otherwise
    /// make part of a topic.
    static func rules(_ acl: MosquittoOption) throws -> String {
        """
        WITH granted AS (SELECT acc, replace(replace(regexp_replace(topic, \
        '^[$]share/[^/]+/', ''), \
        '%u', '$' || '{username}'), '%c', '$' || '{clientid}') AS topic \
        FROM (VALUES (1), (2), (4)) asked(acc), \
        LATERAL (\(try statement(acl, access: "asked.acc"))) acl(topic) \
        WHERE topic !~ '^eq |[$][{]' AND (acc = 4 OR topic !~ '^[$]share/') \
        AND ${username} !~ '[+#]') \
        SELECT 'allow' AS permission, 'publish' AS action, topic FROM granted WHERE acc = 2 \
        UNION SELECT 'allow', 'subscribe', topic FROM (SELECT topic, \
        acc | bit_or(acc) FILTER (WHERE topic = cover) OVER (PARTITION BY cover) AS rights \
        FROM granted, LATERAL (SELECT topic UNION ALL SELECT '#' UNION ALL \
        SELECT array_to_string((string_to_array(topic, '/'))[1:n], '/') || '/#' \
        FROM unnest(string_to_array(topic, '/')) WITH ORDINALITY levels(name, n)) covers(cover) \
        WHERE acc <> 2) covered WHERE rights = 5
        """
    }

    /// Replaces the parameters, and removes what could not stand in parentheses.
    private static func statement(_ option: MosquittoOption, access: String = "$2") throws -> String
    {
        var (rest, text) = (option.value[...], "")
        var quote: Character?
        while let next = rest.popFirst() {
            if quote == nil, next == "-", rest.first == "-" { break }
            if quote == nil, next == "$" {
                let digits = String(rest.prefix(while: \.isNumber))
                rest.removeFirst(digits.count)
                text += ["1": "${username}", "2": access][digits] ?? "$" + digits
                continue
            }
            if next == quote {
                quote = nil
            } else if quote == nil, next == "'" || next == "\"" {
                quote = next
            }
            text.append(next)
        }
        while text.last == ";" || text.last?.isWhitespace == true { text.removeLast() }
        do { _ = try LoginQuery(text) } catch {
            throw option.line.error("the query cannot be converted", "it " + error.text)
        }
        // PostgreSQL refuses such a query of the plugin, so it has never allowed anything.
        guard text.contains("${username}") else {
            throw option.line.error("the query does not use $1", "compare the user name with it")
        }
        return text
    }
}
