// One shared group: its state, members, backlog and dead letters.

import { get, getIfPresent, request, segment } from "./api.js";
import { clientColumn, numberColumn, textColumn } from "./columns.js";
import { deadLetterCard } from "./dead-letters.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { bytes, compact, duration } from "./format.js";
import { button } from "./forms.js";
import { live, loading } from "./live.js";
import { queueTable } from "./message.js";
import { askToDisconnect } from "./page-client.js";
import { backlogText, blockerTone } from "./page-consumers.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, facts, mono, muted, notice, presence, row, withCode } from "./widgets.js";

/**
 * A session's own queue does not include the messages that it has from the group.
 * @param {string} [hung] the client ID of a member that does not acknowledge
 * @returns {Column<Session>[]}
 */
const memberColumns = (hung) => [
  clientColumn,
  [
    "Status",
    ({ clientID, online }) =>
      (clientID === hung ? badge("warn", "not acknowledging") : presence(online)),
    undefined, ({ online }) => Number(!online),
  ],
  textColumn("User", (session) => session.user),
  numberColumn("Own queue", (session) => session.queuedMessages),
  numberColumn("Queue size", (session) => session.queuedBytes, bytes),
];

/**
 * The request names the message, so it fails if a member has acknowledged it meanwhile.
 * @param {string} group
 * @param {Blocker} blocker
 * @param {PageContext} context
 */
function askToSkip(group, { text, sequence }, { tenant, reload }) {
  openDialog({ title: "Make this message a dead letter?", action: "Skip", isDestructive: true },
    [el("p", {}, withCode(text)), muted("The group goes on without it. You can replay it later.")],
    async () => {
      await request("POST", `/groups/${segment(group)}/skip`, { tenant, sequence });
      confirmChange("The message is now a dead letter.");
      reload();
    });
}

/**
 * @param {Consumer} consumer
 * @param {PageContext} context
 */
function state(consumer, context) {
  const { blockedBy, group } = consumer;
  const clientID = blockedBy?.member;
  const disconnect = clientID !== undefined && button("Disconnect member",
    () => askToDisconnect({ clientID }, `/sessions/${segment(clientID)}`, context.tenant),
    { role: "operator" });
  const actions = blockedBy?.sequence !== undefined && row(disconnect, group === undefined
    ? muted("Declare the group to skip this message.")
    : button("Skip message", () => askToSkip(group, blockedBy, context), { role: "operator" }));
  return [
    blockedBy && notice(blockerTone(blockedBy), withCode(blockedBy.text)),
    actions,
    facts({
      Backlog: backlogText(consumer), Size: bytes(consumer.backlogBytes),
      "Oldest message": duration(consumer.oldestAgeSeconds), "Per second": compact(consumer.rate),
    }),
  ];
}

/** @param {PageContext} context */
async function content(context) {
  const { query: { group = "" }, tenant, signal, reload } = context;
  // A link has the whole subscription, or only the name of a declared group.
  const name = group.startsWith("$") ? group.split("/")[1] : group;
  const path = `/groups/${segment(name)}`;
  const declared = await getIfPresent(path, { tenant });
  const subscription = group.startsWith("$") ? group : declared?.subscription;
  if (subscription === undefined) return notice("info", "This group is not declared.");
  /** @type {() => Promise<ConsumerList>} */
  const load = () => get("/consumers", { tenant, kind: "group", name: subscription });
  const columns = memberColumns(declared?.status?.blockedBy?.member);
  return [
    card({ title: mono(subscription), actions: button("Refresh", reload) },
      live(signal, load, ({ items }) => items.map((one) => state(one, context)))),
    declared?.subscription === subscription
      && deadLetterCard({ name, path, needsCluster: false }, context),
    card({ title: "Members" },
      pagedTable("/sessions", { tenant, filter: subscription }, columns, "No member found.")),
    card({ title: "Backlog" }, queueTable(`/groups/${segment(subscription)}/queue`, tenant)),
  ];
}

/** @param {PageContext} context */
export const groupPage = (context) => loading(content(context));
