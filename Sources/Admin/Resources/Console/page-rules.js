// Edits the access rules of a tenant or of the cluster, and tries them before they are saved.

import { loginOf, seesCluster } from "./access.js";
import { get, getIfPresent, hasStatus } from "./api.js";
import { openDialog } from "./dialog.js";
import { diffView } from "./diff.js";
import { el, fill } from "./dom.js";
import { capitalized } from "./format.js";
import { button, checkbox, form, input, qosSelect, submitButton, tenantInput } from "./forms.js";
import { loading } from "./live.js";
import { pageURL } from "./location.js";
import { askForRule, ruleSyntax } from "./rule-builder.js";
import { RuleDraft } from "./rule-draft.js";
import { RuleEditor } from "./rule-editor.js";
import { confirmChange, toast } from "./toast.js";
import {
  annotated, badge, card, codeBlock, disclosure, facts, grid, muted, notice, row, stack, withCode,
} from "./widgets.js";

const overtaken = "Somebody else has changed these rules since you began. Your draft is now "
  + "compared with their version, and saving it would replace theirs.";

/** @param {PageContext} context */
export const accessRulesPage = (context) => loading(openSetInForce(context));

/**
 * A second set could only take topics away, so the operator is led to the one that exists. A first
 * set is the cluster's, as in `apus ctl rules`, unless its default would shut out other tenants.
 * @param {PageContext} context
 */
async function openSetInForce({ tenant, query: { user }, signal }) {
  const usesCluster = seesCluster() && !await getIfPresent("/rules", { tenant })
    && (await getIfPresent("/rules", {}) || (tenant === "default" && !await hasOtherTenants()));
  if (!signal.aborted) {
    location.replace(pageURL(usesCluster ? "cluster-rules" : "rules", { tenant, user }));
  }
  return undefined;
}

async function hasOtherTenants() {
  /** @type {{items: {name: string}[]}} */
  const { items } = await get("/tenants", { limit: 2 });
  return items.some(({ name }) => name !== "default");
}

/**
 * How a rule of the draft names the user of the URL. In the cluster's set, a name without a tenant
 * would match that user in every tenant. mosquitto's format sees the whole login name.
 * @param {RuleDraft} draft
 * @param {Values} query
 */
function userInRule({ tenant: owner, format }, { tenant = owner ?? "default", user }) {
  if (!user) return undefined;
  if (format === "mosquitto") return loginOf({ tenant, name: user });
  return owner ? user : `${tenant}/${user}`;
}

/** @param {PageContext} context */
export const tenantRulesPage = (context) => loading(rulesView(context.tenant, context));

/** @param {PageContext} context */
export const clusterRulesPage = (context) => loading(rulesView(undefined, context));

/** @param {RuleDraft} draft */
const ownerOf = ({ tenant }) => (tenant ? `tenant ${tenant}` : "all tenants");

/**
 * @param {string | undefined} tenant
 * @param {PageContext} context
 */
async function rulesView(tenant, { query, signal, reload }) {
  const draft = new RuleDraft(tenant, await getIfPresent("/rules", { tenant }));
  /** @type {RuleFile | undefined} */
  const file = seesCluster() ? await getIfPresent("/rules/file", {}) : undefined;
  const [buttons, changes] = [row(), stack()];
  const trial = trialCard(draft, query);
  const editor = new RuleEditor(draft, () => {
    draw();
    trial.repeat();
  });
  /** @type {import("./forms.js").ButtonOptions} */
  const needs = { role: "admin", needsCluster: draft.stored?.locked };
  const add = button("Add rule",
    () => askForRule(draft, userInRule(draft, query), file, (text) => editor.replace(text)),
    needs);
  const discard = button("Discard changes", () => {
    draft.discard();
    reload();
  });
  fill(buttons,
    button("Review and save", () => askToSave(draft, reload), { ...needs, style: "primary" }),
    discard,
    draft.stored
      && button("Delete rules", () => askToDelete(draft, reload), { ...needs, style: "danger" }));

  function draw() {
    discard.hidden = !draft.isChanged;
    fill(changes, draft.isChanged
      && card({ title: "Unsaved changes" }, diffView(draft.storedText, draft.text)));
  }

  draw();
  window.addEventListener("beforeunload", (event) => {
    if (draft.isChanged) event.preventDefault();
  }, { signal });
  return [
    draft.isOvertaken && notice("warn", overtaken),
    !draft.stored && notice("info", `No rules are stored for ${ownerOf(draft)}. Clients may use `,
      `every topic that ${tenant ? "the rules for all tenants" : "their tenant's rules"} and the `,
      "node's rule file allow."),
    draft.stored?.locked && !seesCluster()
      && notice("info", "An administrator of the cluster has locked these rules."),
    grid("wide-narrow",
      stack(
        card({ title: `Rules for ${ownerOf(draft)}`, actions: [editor.formatChooser, add] },
          editor.element, buttons, ruleSyntax()),
        changes,
        file && fileCard(file, !tenant && !draft.stored && editor, !tenant)),
      trial.element),
  ];
}

/**
 * @param {RuleFile} file
 * @param {RuleEditor | false} editor the editor that may take over the file's rules
 * @param {boolean} isReplaceable whether the set on this page can replace the file
 */
function fileCard({ path, format, text }, editor, isReplaceable) {
  const copy = editor
    && button("Copy to the draft", () => editor.replace(text, format), { role: "admin" });
  return card({ title: "Rule file of this node", actions: copy },
    el("p", {}, withCode("Stored rules cannot allow what this file denies. To allow more, edit the "
      + "file on every node, and run `apus ctl node reload`.")),
    isReplaceable && el("p", {}, withCode("To manage these rules here instead, save a copy of them "
      + "here. Then remove `authorisation.file` on every node, and reload.")),
    facts({ Path: path, Format: format }), codeBlock(text));
}

/**
 * @param {RuleDraft} draft
 * @param {Values} query
 */
function trialCard(draft, query) {
  const result = el("div", { class: "stack trial", role: "status" });
  /** @type {object | undefined} */
  let question;
  const repeat = () => question && fill(result, loading(draft.check(question).then(trialResult)));

  /** @param {Values} values */
  function ask({ qos, retain, ...texts }) {
    const given = Object.entries(texts).filter(([, text]) => text !== "");
    question = { ...Object.fromEntries(given), qos: Number(qos), retain: Boolean(retain) };
    repeat();
  }

  const element = card({ title: "Try a client" },
    form("stack", ask,
      grid("fields", input("User", "user", { value: query.user }), input("Client ID", "client")),
      input("Topic or filter", "topic", { required: true }),
      disclosure("More conditions",
        !draft.tenant && tenantInput(query.tenant), input("Address", "address"),
        input("Listener", "listener"), qosSelect(),
        checkbox("Retain", "retain")),
      row(submitButton("Try", { style: undefined }), el("small", {}, "With unsaved changes."))),
    result);
  return { element, repeat };
}

/** @param {RuleCheck} check */
function trialResult({ trial }) {
  if (!trial) return muted("Correct the rules first.");
  /** @param {RuleDecision} decision */
  function outcome({ allowed, allowedNow, partly, text }) {
    const permission = partly ? badge("warn", "partly allowed") : badge("good", "allowed");
    return annotated([allowed ? permission : badge("bad", "denied"),
      allowed !== allowedNow && ` once saved (now ${allowedNow ? "allowed" : "denied"})`], text);
  }
  return [
    facts(Object.fromEntries(trial.results.map((one) => [capitalized(one.action), outcome(one)]))),
    trial.notes.map((note) => notice("info", note)),
  ];
}

/** @param {RuleRemark} remark */
const remarkText = ({ line, text }) => (line ? `Line ${line}: ${text}` : capitalized(text));

/**
 * @param {RuleDraft} draft
 * @param {() => void} reload
 */
async function askToSave(draft, reload) {
  const { stored } = draft;
  const mayLock = seesCluster() && draft.tenant !== undefined;
  if (!draft.isChanged && !(stored && mayLock)) throw new Error("There is no change to save.");
  const { error, warnings } = await draft.check();
  if (error) throw new Error(`The rules cannot be saved. ${remarkText(error)}`);
  openDialog({ title: `Save the rules for ${ownerOf(draft)}?`, action: "Save", isWide: true }, [
    draft.isOvertaken && notice("warn", overtaken),
    diffView(draft.storedText, draft.text),
    warnings.map((warning) => notice("warn", remarkText(warning))),
    el("p", {}, "The rules apply at once, also to connected clients."),
    deniesByDefault(draft.text) && !deniesByDefault(draft.storedText) && notice("warn",
      `The clients of ${ownerOf(draft)} lose every topic that no rule here allows.`),
    mayLock && checkbox("The tenant's own administrators may change these rules", "isOpen",
      { checked: stored && !stored.locked }),
  ], async ({ isOpen }) => {
    try {
      await draft.save(Boolean(isOpen));
      confirmChange("The rules are in force.");
    } catch (failure) {
      if (!hasStatus(failure, "preconditionFailed")) throw failure;
      toast("bad", "The rules were not saved, because they have changed meanwhile.");
    }
    reload();
  });
}

/**
 * mosquitto's format has no `default` line, and denies.
 * @param {string} text
 */
const deniesByDefault = (text) => text !== "" && !/^[ \t]*default[ \t]+allow/m.test(text);

/**
 * @param {RuleDraft} draft
 * @param {() => void} reload
 */
function askToDelete(draft, reload) {
  openDialog(
    { title: `Delete the rules for ${ownerOf(draft)}?`, action: "Delete", isDestructive: true },
    el("p", {}, "Clients may then do everything that only these rules deny."),
    async () => {
      await draft.delete();
      confirmChange("The rules have been deleted.");
      reload();
    });
}
