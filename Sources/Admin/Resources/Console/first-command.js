// The mosquitto_pub command with which a newcomer sends a first message, and what it needs.

import { namesTenantInLogin } from "./access.js";
import { admitsRemote, isLocalOnly, isLoopback } from "./mqtt-listeners.js";

/** @typedef {import("./mqtt-listeners.js").MQTTListener} MQTTListener */
/** @typedef {{words: string[], notes: string[]}} Part the notes have code in backticks */

/** The message is retained, because the topic tree shows no other message from before it opened. */
const message = ["-q", "1", "-r", "-t", "hello", "-m", "world"];
const passwordMethods = ["store", "password", "postgres", "http"];

/**
 * A user's name is another user's text, and must not become a command in the shell.
 * @param {string} word
 */
const quoted = (word) => (/^[\w./:@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** @param {Part[]} parts */
function commandOf(...parts) {
  const words = ["mosquitto_pub", ...parts.flatMap((part) => part.words), ...message];
  const open = words.filter((word) => /^(HOST|PORT|(.*\/)?USER|PASSWORD|TOKEN)$/.test(word));
  const names = new Intl.ListFormat("en-GB")
    .format(open.flatMap((word) => word.match(/\b(HOST|PORT|TENANT|USER|PASSWORD|TOKEN)\b/g) ?? [])
      .map((name) => `\`${name}\``));
  const notes = parts.flatMap((part) => part.notes);
  if (names) notes.unshift(`Fill in ${names}.`);
  notes.push("`-r` retains the message, so Topics shows it in the client's tenant.");
  return { text: words.map(quoted).join(" "), notes };
}

/**
 * @param {MQTTListener} listener
 * @param {string | undefined} nodeHost
 * @param {boolean} isLocal true if the login works only from the node's machine
 * @returns {Part}
 */
function destination(listener, nodeHost, isLocal) {
  const { binding, host, port, isProxied } = listener;
  if (isProxied) {
    return { words: ["-h", "HOST", "-p", "PORT"], notes: ["Connect to your load balancer."] };
  }
  const local = ["Run it on the node's machine."];
  if (binding === "socket") return { words: ["--unix", host], notes: local };
  /** @type {(name: string, notes: string[]) => Part} */
  const to = (name, notes) => ({ words: ["-h", name, "-p", port], notes });
  if (binding !== "wildcard") return to(host, isLocalOnly(listener) ? local : []);
  if (isLocal) return to("127.0.0.1", local);
  if (nodeHost === undefined) return to("HOST", []);
  // The browser may be at the other end of a tunnel, or a proxy may serve the console.
  return isLoopback(nodeHost)
    ? to("127.0.0.1", [...local, "Elsewhere, give `-h` that machine's name or address."])
    : to(nodeHost, ["If that host does not lead to the node, give `-h` the node's own address."]);
}

/**
 * @param {MQTTListener} listener
 * @param {boolean} usesCertificate
 * @returns {Part}
 */
function encryption({ kind }, usesCertificate) {
  if (kind !== "tls" && !usesCertificate) return { words: [], notes: [] };
  const files = usesCertificate ? ["--cert", "client.pem", "--key", "client.key"] : [];
  return {
    words: ["--cafile", "ca.pem", ...files],
    notes: ["`ca.pem` is the CA that signed the server's certificate, which must name the host.",
      ...(usesCertificate ? ["`client.pem` and `client.key` are the client's own."] : [])],
  };
}

/**
 * The name with which a stored user logs in at a listener, or a placeholder.
 * @param {MQTTListener} listener
 * @param {User} [user]
 */
function loginName({ tenant, methods }, user) {
  const mayName = namesTenantInLogin();
  if (user && methods.includes("store")) {
    const isPlain = user.tenant === tenant && !(mayName && user.name.includes("/"));
    if (isPlain) return user.name;
    if (mayName) return `${user.tenant}/${user.name}`;
  }
  return tenant === undefined && mayName ? "TENANT/USER" : "USER";
}

/**
 * The simplest login that the listener accepts.
 * @param {MQTTListener} listener
 * @param {User} [user] any stored user
 * @returns {{method: string, words: string[]}}
 */
function login(listener, user) {
  const { methods, tenant } = listener;
  const name = loginName(listener, user);
  const anonymous = { method: "anonymous", words: tenant === undefined ? ["-u", name] : [] };
  const password = { method: "password", words: ["-u", name, "-P", "PASSWORD"] };
  if (methods.includes("anonymous") && (tenant !== undefined || methods.length === 1)) {
    return anonymous;
  }
  if (methods.includes("certificate")) return { method: "certificate", words: [] };
  if (methods.some((method) => passwordMethods.includes(method))) return password;
  return { method: "jwt", words: ["-u", "USER", "-P", "TOKEN"] };
}

/**
 * Returns undefined if mosquitto_pub, which has no WebSocket, can use none of the listeners.
 * @param {MQTTListener[]} listeners
 * @param {string | undefined} nodeHost the best known name of the node's machine
 * @param {User} [user] any stored user
 */
export function firstCommand(listeners, nodeHost, user) {
  const isFar = nodeHost === undefined || !isLoopback(nodeHost);
  /** @param {MQTTListener} one */
  const obstacles = (one) => 4 * Number(one.isProxied) + 2 * Number(isFar && !admitsRemote(one))
    + Number(one.kind === "tls");
  const [listener] = listeners
    .filter(({ kind, methods }) => (kind === "tcp" || kind === "tls") && methods.length > 0)
    .sort((left, right) => obstacles(left) - obstacles(right));
  if (!listener) return undefined;
  const needsLogin = isFar && admitsRemote(listener) && !listener.admitsRemoteAnonymous;
  const methods = listener.methods.filter((method) => !needsLogin || method !== "anonymous");
  const { method, words } = login({ ...listener, methods }, user);
  const isLocal = method === "anonymous" && !listener.admitsRemoteAnonymous;
  const isExposed = words.includes("-P") && listener.kind === "tcp" && !isLocalOnly(listener)
    && !listener.isProxied;
  return commandOf(
    destination(listener, nodeHost, isLocal),
    encryption(listener, listener.requiresCertificate || method === "certificate"),
    { words, notes: isExposed ? ["Without TLS, the password travels unencrypted."] : [] });
}

/**
 * For a key that may not read the configuration.
 * @param {{host: string, port: string}} advertised empty where the node advertises nothing
 * @param {string} name with which the client logs in
 */
export const commandPattern = ({ host, port }, name) => commandOf({
  words: ["-h", host || "HOST", "-p", port || "PORT", "-u", name, "-P", "PASSWORD"],
  notes: ["For TLS, add `--cafile` with the CA's certificate."],
});
