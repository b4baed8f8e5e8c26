// Says on the Users page why stored users may be unable to log in.

import { hasRole, seesCluster } from "./access.js";
import { get } from "./api.js";
import { el, fill } from "./dom.js";
import { capitalized } from "./format.js";
import { loginOrder, mqttListeners } from "./mqtt-listeners.js";
import { loadNodes, reporter } from "./nodes.js";
import { codeBlock, errorNotice, notice, stack, withCode } from "./widgets.js";

/**
 * The node's warnings about the user that was saved last, until the page has shown them.
 * @type {string[]}
 */
let pending = [];

/** @param {{warnings?: string[]}} response to the saving of a user */
export function keepWarnings({ warnings = [] }) {
  pending = warnings;
}

/** A key that may not read the configuration sees a warning only after it has saved a user. */
export function userWarnings() {
  const readsConfiguration = seesCluster() && hasRole("admin");
  const saved = pending.filter((text) => !readsConfiguration || !text.startsWith("stored users"));
  pending = [];
  const element = stack();
  if (readsConfiguration) {
    missingStoreNotice().catch(errorNotice).then((content) => fill(element, content));
  }
  return [element, saved.map((text) => notice("warn", `${capitalized(text)}.`))];
}

/** Resolves to undefined if every node that accepts clients lets stored users log in. */
export async function missingStoreNotice() {
  /** @type {[NodeList, ListPage<NodeConfiguration & FromNode>]} */
  const [{ nodes }, { items }] = await Promise.all([loadNodes(), get("/cluster/configuration")]);
  const serving = items.filter(({ node }) => nodes.find(({ id }) => id === node)?.role !== "store");
  const lacking = serving.filter((configuration) =>
    !mqttListeners(configuration).some(({ methods }) => methods.includes("store")));
  if (lacking.length === 0) return undefined;
  const order = loginOrder(lacking[0]);
  const isOpen = order.every((method) => method === "anonymous");
  const place = lacking.length < serving.length ? ` at ${lacking.map(reporter).join(", ")}` : "";
  // A certificate decides before a password, and `store` passes unknown names on to the others.
  const first = order.filter((method) => method === "certificate");
  const proposed = new Set([...first, "store", ...(isOpen ? [] : order)]);
  return notice("warn", el("div", { class: "stack compact" },
    el("p", {}, el("strong", {}, `Stored users cannot log in${place}`,
      isOpen ? ", except from where anonymous clients may connect." : ".")),
    el("p", {}, "Put this into the configuration file of each node, and reload it. ",
      isOpen && "Anonymous clients are then refused. ",
      withCode("A listener with its own `authentication` needs `store` there.")),
    codeBlock(`authentication:\n  order: [${[...proposed].join(", ")}]`)));
}
