// The button that withdraws queued messages by their topic.

import { request } from "./api.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { bytes, plural } from "./format.js";
import { button, input, tenantInput } from "./forms.js";
import { confirmChange } from "./toast.js";
import { facts, mono } from "./widgets.js";

/**
 * @param {string | undefined} tenant
 * @param {string} [client] limits it to one queue
 */
export function purgeButton(tenant, client) {
  const ask = () => openDialog({ title: "Withdraw queued messages", action: "Count" }, [
    input("Topic filter", "filter", { required: true, placeholder: "firmware/#" }),
    client === undefined && tenantInput(tenant, { placeholder: "default" }),
  ], (values) => confirm({ tenant: values.tenant || tenant, client, filter: values.filter }));
  return button("Purge messages", ask, { role: "operator", style: "danger" });
}

/** @param {QueuedExpiry} selection */
async function confirm(selection) {
  const startedAt = performance.now();
  const found = await purge({ ...selection, dryRun: true });
  if (found.count === 0) throw new Error("No queued message can be withdrawn for this filter.");
  const title = `Withdraw ${plural(found.count, "message")}?`;
  openDialog({ title, action: "Withdraw", isDestructive: true }, [
    facts({
      "Topic filter": mono(selection.filter),
      Queues: `${plural(found.sessions, "session")}, ${bytes(found.bytes)}`,
      "In flight, and not withdrawn": found.inFlight || undefined,
      "Retained, and not deleted": found.retainedTopics && mono(found.retainedTopics.join(", ")),
    }),
    el("p", {}, "Messages that are published from now on stay. This cannot be undone."),
  ], async () => {
    // An age does not depend on the clock of the browser's computer.
    const before = `${Math.floor(performance.now() - startedAt)}ms`;
    confirmChange(`Withdrew ${plural((await purge({ ...selection, before })).count, "message")}.`);
  });
}

/**
 * Repeats the request until it is complete, and returns the sums.
 * @param {QueuedExpiry} selection
 */
async function purge(selection) {
  const sums = { count: 0, sessions: 0, bytes: 0, inFlight: 0 };
  /** @type {QueuedPurge | undefined} */
  let part;
  do {
    part = /** @type {QueuedPurge} */ (
      await request("POST", "/expire/queued", {}, { ...selection, cursor: part?.cursor }));
    for (const name of /** @type {(keyof typeof sums)[]} */ (Object.keys(sums))) {
      sums[name] += part[name];
    }
  } while (part.cursor !== undefined);
  return { ...sums, retainedTopics: part.retainedTopics };
}
