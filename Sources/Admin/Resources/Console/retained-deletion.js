// The buttons that delete the retained message of a topic, or those of a whole branch.

import { request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { compareNames, count, plural } from "./format.js";
import { button } from "./forms.js";
import { readList } from "./table.js";
import { confirmChange, toast } from "./toast.js";
import { codeBlock, facts, mono, muted } from "./widgets.js";

/** A confirmation counts a branch up to here, and says "at least" beyond. */
const countedTopicsMax = 10000;
const namedTopicsMax = 100;

/** @type {import("./forms.js").ButtonOptions} */
const options = { role: "operator", style: "danger" };

/**
 * @param {string} tenant
 * @param {string} topic
 * @param {() => void} onDeleted
 */
export function deleteRetainedButton(tenant, topic, onDeleted) {
  const ask = () => openDialog(
    { title: "Delete this retained message?", action: "Delete", isDestructive: true },
    [mono(topic), el("p", {}, "New subscribers will no longer receive it.")],
    async () => {
      await request("DELETE", `/retained/${segment(topic)}`, { tenant });
      confirmChange("The retained message has been deleted.");
      onDeleted();
    });
  return button("Delete retained", ask, options);
}

/**
 * @param {string} tenant
 * @param {string} topic the top of the branch, whose own message is deleted too
 * @param {() => void} onDeleted
 */
export const deleteBranchButton = (tenant, topic, onDeleted) =>
  button("Delete retained branch", () => askForBranch(tenant, `${topic}/#`, onDeleted), options);

/**
 * The branch is listed anew, because the tree's filter or its size may hide a part of it.
 * @param {string} tenant
 * @param {string} filter
 * @param {() => void} onDeleted
 */
async function askForBranch(tenant, filter, onDeleted) {
  const page = location.hash;
  /** @type {ListPage<RetainedTopic>} */
  const { items, cursor } = await readList("/retained", { tenant, filter }, countedTopicsMax);
  if (location.hash !== page) return;
  if (items.length === 0 && cursor === undefined) {
    toast("info", "This branch has no retained message any more.");
    return;
  }
  const atLeast = cursor === undefined ? "" : "at least ";
  const title = `Delete ${atLeast}${plural(items.length, "retained message")}?`;
  const named = items.map(({ topic }) => topic).sort(compareNames).slice(0, namedTopicsMax);
  const unnamed = items.length - named.length;
  openDialog({ title, action: "Delete", isDestructive: true }, [
    facts({ Tenant: mono(tenant), "Topic filter": mono(filter) }),
    codeBlock(named.map((topic) => el("div", {}, topic))),
    unnamed > 0 && muted(`And ${atLeast}${count(unnamed)} more.`),
    el("p", {}, "This deletes every retained message that matches the filter when you confirm. ",
      "Subscribers are not notified, and it cannot be undone."),
  ], async () => {
    const deleted = await deleteMatching(tenant, filter);
    confirmChange(`Deleted ${plural(deleted, "retained message")}.`);
    onDeleted();
  });
}

/**
 * Returns the number of deleted messages.
 * @param {string} tenant
 * @param {string} filter
 */
async function deleteMatching(tenant, filter) {
  let deleted = 0;
  /** @type {string | undefined} */
  let cursor;
  do {
    /** @type {{count: number, cursor?: string}} */
    const progress = await request("POST", "/expire/retained", {},
      { tenant, filter, ageSeconds: 0, cursor });
    deleted += progress.count;
    cursor = progress.cursor;
  } while (cursor !== undefined);
  return deleted;
}
