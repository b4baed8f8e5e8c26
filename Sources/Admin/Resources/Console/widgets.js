// The parts that pages are made of, apart from forms and tables.

import { currentTenant } from "./access.js";
import { el } from "./dom.js";
import { errorText } from "./format.js";
import { pageURL } from "./location.js";

/** A table does not break a name of this length, such as an IPv4 address with its port. */
const unbrokenCharactersMax = 21;

/** @param {Content[]} content */
export const stack = (...content) => el("div", { class: "stack" }, content);

/** @param {Content[]} content */
export const row = (...content) => el("div", { class: "row" }, content);

/**
 * @param {"halves" | "narrow-wide" | "wide-narrow" | "fields" | "tiles" | "nodes"} kind
 * @param {Content[]} content
 */
export const grid = (kind, ...content) => el("div", { class: `grid ${kind}` }, content);

/**
 * @param {{title?: Content, actions?: Content}} head
 * @param {Content[]} content
 */
export function card({ title, actions }, ...content) {
  const header = title !== undefined && el("header", {}, el("h2", {}, title), row(actions));
  return el("section", { class: "card" }, header, stack(content));
}

/**
 * One prominent figure.
 * @param {string} label
 * @param {string} value
 * @param {string} note
 * @param {string} page the page with the details
 * @param {Query} [query]
 */
export function tile(label, value, note, page, query) {
  return el("a", { class: "card tile", href: pageURL(page, query) },
    muted(label), el("strong", {}, value), el("small", { class: "muted" }, note));
}

/**
 * Text that a user chose, such as a client ID or a topic.
 * @param {string | undefined} text
 */
export const mono = (text) => (!text ? muted("–")
  : el("span", { class: text.length > unbrokenCharactersMax ? "mono" : "mono short" }, text));

/** @param {Content} content */
export const muted = (content) => el("span", { class: "muted" }, content);

/** @param {string} text */
export const empty = (text) => el("p", { class: "empty" }, text);

/**
 * @param {Tone} tone
 * @param {string} text
 */
export const badge = (tone, text) => el("span", { class: `badge ${tone}` }, text);

/** @param {boolean} isOnline */
export const presence = (isOnline) =>
  (isOnline ? badge("good", "online") : badge("plain", "offline"));

/**
 * @param {Tone} tone
 * @param {Content[]} content
 */
export function notice(tone, ...content) {
  return el("div", { class: `notice ${tone}`, role: tone === "bad" && "alert" }, content);
}

/** @param {unknown} error */
export const errorNotice = (error) => notice("bad", errorText(error));

/**
 * A list of labelled values. Those that are undefined are left out.
 * @param {Record<string, Content>} values
 */
export function facts(values) {
  const known = Object.entries(values).filter(([, value]) => value !== undefined);
  return el("dl", { class: "facts" },
    known.map(([label, value]) => [el("dt", {}, label), el("dd", {}, value)]));
}

/**
 * @param {number} fraction from 0 to 1
 * @param {Tone} tone
 */
export function meter(fraction, tone) {
  const bar = el("span");
  bar.style.width = `${Math.min(fraction, 1) * 100}%`;
  return el("span", { class: `meter ${tone}`, "aria-hidden": "true" }, bar);
}

/**
 * @param {string} page
 * @param {Query} query
 * @param {Content} content
 */
export const link = (page, query, content) => el("a", { href: pageURL(page, query) }, content);

/**
 * @param {string} page
 * @param {Query} query
 * @param {string} label
 */
export const linkButton = (page, query, label) =>
  el("a", { class: "button", href: pageURL(page, query) }, label);

/**
 * @param {string | undefined} client
 * @param {string} tenant
 */
export function clientLink(client, tenant = currentTenant()) {
  if (!client || client === "$api") return mono(client);
  const [, role, name] = /^\$(sink|source)\/([^/]+)/.exec(client) ?? [];
  return role ? link("sink", { tenant, role, name }, mono(client))
    : link("client", { tenant, client }, mono(client));
}

/**
 * @param {string} summary
 * @param {Content[]} content
 */
export const disclosure = (summary, ...content) =>
  el("details", {}, el("summary", {}, summary), stack(content));

/** @param {Content} content */
export const codeBlock = (content) => el("pre", { class: "payload mono", tabindex: 0 }, content);

/**
 * Text in which backticks enclose code.
 * @param {string} text
 */
export const withCode = (text) =>
  text.split("`").map((part, index) => (index % 2 === 1 ? el("code", {}, part) : part));

/**
 * A line with a quieter explanation below it.
 * @param {Content} main
 * @param {Content} note
 */
export const annotated = (main, note) => [el("div", {}, main), el("small", {}, note)];
