// Reads from a node's configuration where it accepts MQTT clients, and how they log in there.

/**
 * @typedef {object} MQTTListener
 * @property {string} name
 * @property {string} kind tcp, tls, ws or wss
 * @property {string} address as it is bound
 * @property {"socket" | "loopback" | "wildcard" | "address"} binding
 * @property {string} host without brackets; the path of a Unix socket
 * @property {string} port empty for a Unix socket
 * @property {string} path of a WebSocket's URL
 * @property {string[]} methods the login methods that can admit a client here
 * @property {boolean} admitsRemoteAnonymous
 * @property {boolean} requiresCertificate
 * @property {boolean} isProxied true if it expects the PROXY protocol
 * @property {string | undefined} tenant of a login that names none; undefined if that is refused
 */

const clientKinds = ["tcp", "tls", "ws", "wss"];

/**
 * @param {NodeOption[]} options
 * @param {string} name
 */
const valueOf = (options, name) => options.find((option) => option.name === name)?.value ?? "";

/** @param {string} value */
const listIn = (value) => value.split(", ").filter(Boolean);

/** @param {NodeConfiguration} configuration */
export const loginOrder = ({ authentication }) =>
  listIn(valueOf(authentication, "authentication.order"));

/** @param {string} host without brackets */
export const isLoopback = (host) => /^(localhost|127(\.\d+){3}|::1)$/.test(host);

/**
 * Splits `host:port` and `[host]:port`. The port may be absent.
 * @param {string} address
 */
export function splitAddress(address) {
  const [, host = address, port = ""] =
    /^\[(.*)\](?::(\d+))?$/.exec(address) ?? /^([^:]*):(\d+)$/.exec(address) ?? [];
  return { host, port };
}

/**
 * @param {string} address
 * @returns {Pick<MQTTListener, "binding" | "host" | "port">}
 */
function bindingOf(address) {
  const [, socket] = /^unix:(.*)$/.exec(address) ?? [];
  if (socket) return { binding: "socket", host: socket, port: "" };
  const { host, port } = splitAddress(address);
  if (["", "0.0.0.0", "::"].includes(host)) return { binding: "wildcard", host, port };
  return { binding: isLoopback(host) ? "loopback" : "address", host, port };
}

/** @param {Pick<MQTTListener, "binding">} listener */
export const isLocalOnly = ({ binding }) => binding === "socket" || binding === "loopback";

/** @param {NodeOption[]} options those of the node's logins */
function tenantOfUnnamed(options) {
  const isRequired = valueOf(options, "tenancy.required") === "true"
    || valueOf(options, "tenancy.fromCertificate") !== "none";
  return valueOf(options, "tenancy.fallback") || (isRequired ? undefined : "default");
}

/**
 * @param {NodeConfiguration} configuration
 * @returns {MQTTListener[]}
 */
export function mqttListeners(configuration) {
  const { listeners, authentication } = configuration;
  const own = listeners.filter(({ kind }) => clientKinds.includes(kind));
  return own.map(({ name, kind, address, tls, options }) => {
    const bound = bindingOf(address);
    const ownOrder = listIn(valueOf(options, "authentication"));
    const order = ownOrder.length > 0 ? ownOrder : loginOrder(configuration);
    const certificate = [valueOf(options, "proxyCertificate"),
      tls ? valueOf(options, "clientCertificate") : "none"].find((demand) => demand !== "none");
    const isEverywhere = valueOf(authentication, "authentication.anonymous") === "everywhere";
    const unusable = [
      !certificate && "certificate", !isEverywhere && !isLocalOnly(bound) && "anonymous",
    ];
    const path = valueOf(options, "path");
    return {
      name, kind, address, ...bound, path: path.startsWith("/") ? path : "/mqtt",
      methods: order.filter((method) => !unusable.includes(method)),
      admitsRemoteAnonymous: isEverywhere && order.includes("anonymous"),
      requiresCertificate: certificate === "required",
      isProxied: valueOf(options, "proxyProtocol") === "true",
      tenant: valueOf(options, "tenant") || tenantOfUnnamed(authentication),
    };
  });
}

/**
 * Whether some client on another machine can log in.
 * @param {MQTTListener} listener
 */
export const admitsRemote = (listener) => (listener.isProxied || !isLocalOnly(listener))
  && (listener.admitsRemoteAnonymous || listener.methods.some((method) => method !== "anonymous"));
