// The dead letters of a sink, a source or a declared group.

import { get, request, segment } from "./api.js";
import { openDialog, showDialog } from "./dialog.js";
import { count, dateTime, plural } from "./format.js";
import { button } from "./forms.js";
import { payloadPreview, PayloadView } from "./payload.js";
import { pagedTable } from "./table.js";
import { confirmChange, toast } from "./toast.js";
import { card, facts, mono, row } from "./widgets.js";

/**
 * @typedef {object} LetterOwner
 * @property {string} name
 * @property {string} path below /api/v1
 * @property {boolean} needsCluster true if only a key without a tenant may change its letters
 */

/** @type {Column<DeadLetter>[]} */
const columns = [
  ["Published", (letter) => dateTime(letter.publishedAt), "nowrap"],
  ["Topic", (letter) => mono(letter.topic)],
  ["Reason", (letter) => mono(letter.reason)],
  ["Payload", payloadPreview, "long"],
];

/**
 * @param {LetterOwner} owner
 * @param {PageContext} context
 */
export function deadLetterCard({ name, path, needsCluster }, { tenant, reload }) {
  const letters = `${path}/dead-letters`;
  const query = { tenant };
  /** @param {Role} role */
  const needs = (role) => ({ role, needsCluster });

  /** @param {DeadLetter} letter */
  function actions({ id }) {
    const one = `${letters}/${segment(id)}`;
    async function show() {
      const letter = await get(one, query);
      showDialog("Dead letter", facts({ Topic: mono(letter.topic), Reason: mono(letter.reason) }),
        new PayloadView(letter).element);
    }
    const remove = () => openDialog(
      { title: "Delete this dead letter?", action: "Delete", isDestructive: true }, [],
      () => request("DELETE", one, query).then(reload));
    return [
      button("Show", show),
      button("Send again", () => request("POST", `${one}/replay`, query).then(reload),
        needs("operator")),
      button("Delete", remove, { ...needs("admin"), style: "danger" }),
    ];
  }

  async function replay() {
    const { replayed, remaining, kept } = await request("POST", `${letters}/replay`, query);
    confirmChange(`${plural(replayed, "dead letter")} queued again.`);
    if (kept) toast("warn", `${count(kept)} still cannot be published.`);
    if (remaining > 0) toast("warn", `${count(remaining)} remain. Choose Replay again.`);
    reload();
  }
  const purge = () => openDialog(
    { title: "Delete all dead letters?", action: "Purge", isDestructive: true },
    facts({ Of: mono(name), Tenant: mono(tenant) }),
    () => request("DELETE", letters, query).then(reload));
  const buttons = row(
    button("Replay", replay, needs("operator")),
    button("Purge", purge, needs("admin")));
  return card({ title: "Dead letters", actions: buttons },
    pagedTable(letters, query, [...columns, ["", actions, "actions"]],
      "There are no dead letters."));
}
