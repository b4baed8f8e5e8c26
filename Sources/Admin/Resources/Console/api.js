// Calls the HTTP API of the node that served the console.

import { currentKey } from "./key-store.js";

/** A little longer than the server's own request timeout. */
const timeoutMilliseconds = 20000;

/** A failed request. `status` is 0 if there was no response. */
export class APIError extends Error {
  /**
   * @param {number} status
   * @param {string} message
   * @param {string} [code]
   */
  constructor(status, message, code) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

const statuses = { badRequest: 400, unauthorized: 401, notFound: 404, preconditionFailed: 412 };

/**
 * @param {unknown} error
 * @param {keyof typeof statuses} status
 */
export const hasStatus = (error, status) =>
  error instanceof APIError && error.status === statuses[status];

/**
 * The header that lets a change fail if somebody else has changed the record.
 * @param {number | undefined} revision undefined if the record must not exist
 * @returns {Values}
 */
export const ifUnchanged = (revision) =>
  (revision === undefined ? { "If-None-Match": "*" } : { "If-Match": `"${revision}"` });

/**
 * Encodes a name as one segment of a path.
 * @param {string} name
 */
export function segment(name) {
  // Browsers resolve these even if they are percent-encoded, which would address something else.
  if (name === "." || name === "..") {
    throw new Error(`a browser cannot request the name '${name}'; use apus ctl`);
  }
  return encodeURIComponent(name);
}

/**
 * Encodes the parameters that have a value. A `+` for a space would be ambiguous, which rules out
 * URLSearchParams.
 * @param {Query} query
 */
export function queryText(query) {
  const pairs = Object.entries(query)
    .filter(([, value]) => value !== undefined && value !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`);
  return pairs.length > 0 ? `?${pairs.join("&")}` : "";
}

export const proxyWarning = "The proxy in front of this node decodes %2F, so a request for a name "
  + "with a slash would reach another record. Make it pass on the path unchanged, as in the "
  + "manual's section HTTP proxies, and then reload this page.";

/** @type {boolean | undefined} */
let decodesSlashes;

/**
 * Whether a proxy turns %2F into a slash. The probe's path exists only if it is decoded. Throws if
 * the response does not tell.
 */
export async function proxyDecodesSlashes() {
  if (decodesSlashes !== undefined) return decodesSlashes;
  decodesSlashes = await send("GET", "api/v1%2Fwhoami").then(() => true, (error) => {
    if (hasStatus(error, "notFound") || hasStatus(error, "badRequest")) return false;
    throw error;
  });
  return decodesSlashes;
}

/**
 * Sends a request and returns its JSON, or the ArrayBuffer of a binary response. A refused key also
 * raises the event `keyrefused` on the window. A name that a proxy would change is not requested.
 * @param {string} method
 * @param {string} path below /api/v1
 * @param {Query} query
 * @param {object} [body]
 * @param {Record<string, string>} [extraHeaders]
 * @returns {Promise<any>}
 */
export async function request(method, path, query = {}, body, extraHeaders) {
  if (path.includes("%2F") && await proxyDecodesSlashes()) throw new Error(proxyWarning);
  return send(method, `api/v1${path}${queryText(query)}`, body, extraHeaders);
}

/**
 * @param {string} method
 * @param {string} url relative, so that the console also works under a path prefix of a proxy
 * @param {object} [body]
 * @param {Record<string, string>} [extraHeaders]
 * @returns {Promise<any>}
 */
async function send(method, url, body, extraHeaders) {
  const headers = new Headers(extraHeaders);
  const key = currentKey();
  if (key) headers.set("Authorization", `Bearer ${key}`);
  if (body) headers.set("Content-Type", "application/json");
  const timeout = new AbortController();
  setTimeout(() => timeout.abort(), timeoutMilliseconds);
  const response = await fetch(url, {
    method, headers, body: JSON.stringify(body), signal: timeout.signal,
    // Lets a closing tab stop its trace.
    keepalive: method === "DELETE",
  }).catch(() => {
    throw new APIError(0, "the node does not respond; check that it is running and reachable");
  });
  if (response.ok) {
    const isBinary = response.headers.get("Content-Type") === "application/octet-stream";
    if (isBinary) return response.arrayBuffer();
    const text = await response.text();
    return text ? JSON.parse(text) : undefined;
  }
  if (response.status === statuses.unauthorized) window.dispatchEvent(new Event("keyrefused"));
  const problem = await response.json().catch(() => ({}));
  throw new APIError(
    response.status, problem.detail ?? `HTTP status ${response.status}`, problem.code);
}

/**
 * @param {string} path below /api/v1
 * @param {Query} [query]
 */
export const get = (path, query) => request("GET", path, query);

/**
 * Like `get`, but returns undefined for something that does not exist.
 * @param {string} path
 * @param {Query} [query]
 */
export const getIfPresent = (path, query) =>
  get(path, query).catch((error) => (hasStatus(error, "notFound") ? undefined
    : Promise.reject(error)));
