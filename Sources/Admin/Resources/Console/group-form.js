// The dialogs that declare a shared group, and withdraw a declaration.

import { get, ifUnchanged, request, segment } from "./api.js";
import { confirmingLoss, openDialog } from "./dialog.js";
import { count } from "./format.js";
import { checkbox, input } from "./forms.js";
import { confirmChange } from "./toast.js";
import { facts, grid, mono } from "./widgets.js";

/** @param {string} name */
const pathOf = (name) => `/groups/${segment(name)}`;

/**
 * @param {PageContext} context
 * @param {Group} [group] a declared group
 */
export async function askForGroup({ tenant, reload }, group) {
  const old = group && await get(pathOf(group.group), { tenant });
  const {
    strategy = "balanced", keepWithoutMembers = true, maxAge, queueBytes, maxDeliveries, ackTimeout,
  } = old?.definition ?? {};
  const title = group ? `Edit ${group.name}` : `Declare a group in tenant ${tenant}`;
  openDialog({ title, action: "Save" }, [
    !group && [
      input("Name", "name", { required: true }, "Members subscribe to $share/NAME/FILTER."),
      input("Topic filter", "filter", { required: true }),
    ],
    input("Strategy", "strategy", { value: strategy, required: true },
      "balanced, publisher, topic, a level such as topic[1], or single."),
    checkbox("Keep messages without members", "keeps", { checked: keepWithoutMembers }),
    grid("halves",
      input("Keep for", "maxAge", { value: maxAge, placeholder: "No limit" }),
      input("Keep at most", "queueBytes", { value: queueBytes, placeholder: "As for a session" })),
    grid("halves",
      input("Deliver at most", "maxDeliveries",
        { value: maxDeliveries, type: "number", min: 2, max: 1000, placeholder: "No limit" },
        "After this many deliveries, a message becomes a dead letter."),
      input("Acknowledge within", "ackTimeout", { value: ackTimeout, placeholder: "No limit" },
        "How long a member may hold a message, such as 30s.")),
  ], async (values) => {
    const path = pathOf(group?.group ?? values.name);
    await confirmingLoss((acceptLoss) => request("PUT", path, { tenant, acceptLoss }, {
      filter: group?.filter ?? values.filter, strategy: values.strategy,
      keepWithoutMembers: Boolean(values.keeps),
      maxAge: values.maxAge || undefined, queueBytes: values.queueBytes || undefined,
      maxDeliveries: values.maxDeliveries ? Number(values.maxDeliveries) : undefined,
      ackTimeout: values.ackTimeout || undefined,
    }, ifUnchanged(old?.revision)));
    confirmChange("The group has been declared.");
    reload();
  });
}

/**
 * @param {PageContext} context
 * @param {Group} group
 */
export function askToWithdraw({ tenant, reload }, { name, group, members, queuedMessages }) {
  openDialog({ title: "Make this group ordinary?", action: "Withdraw", isDestructive: true },
    [
      facts({ Group: mono(name), "Messages that are lost": count(members ? 0 : queuedMessages) }),
      checkbox("Also if it has queued messages or dead letters", "purge"),
    ],
    async ({ purge }) => {
      await request("DELETE", pathOf(group), { tenant, purge: purge ? "true" : undefined });
      confirmChange("The declaration has been withdrawn.");
      reload();
    });
}
