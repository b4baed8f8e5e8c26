// The stored MQTT users.

import { loginOf, splitLogin } from "./access.js";
import { hasStatus, ifUnchanged, request, segment } from "./api.js";
import { tenantColumns, textColumn, wordColumn } from "./columns.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { count } from "./format.js";
import { button, checkbox, form, input, submitButton, tenantInput, valuesIn } from "./forms.js";
import { go } from "./location.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { keepWarnings, userWarnings } from "./user-warnings.js";
import { card, facts, linkButton, mono, stack } from "./widgets.js";

const disconnection = "Clients that are logged in as this user will be disconnected.";

const passwordField = () =>
  input("Password", "password", { type: "password", autocomplete: "new-password", required: true });

/** @param {PageContext} context */
export function usersPage(context) {
  const { query: { prefix = "" }, listedTenant } = context;
  /** @type {Column<User>[]} */
  const columns = [
    textColumn("Name", (user) => user.name),
    ...tenantColumns(),
    textColumn("Logs in as", loginOf),
    wordColumn("Password hash", (user) => user.algorithm),
    ["", (user) => [
      linkButton("access", { tenant: user.tenant, user: user.name }, "Access"),
      button("Change password", () => askForPassword(user, context),
        { role: "admin", subject: loginOf(user) }),
      button("Delete", () => askToDelete(user, context),
        { role: "admin", style: "danger", subject: loginOf(user) }),
    ], "actions"],
  ];
  const { tenant = listedTenant, name } = splitLogin(prefix);
  const conditions = tenant ? { tenant, prefix: name } : { allTenants: true };
  const add = button("Add user", () => askForUser(context), { role: "admin", style: "primary" });
  return [
    userWarnings(),
    card({}, form("row", (values) => go("users", { tenant: listedTenant, ...values }),
      input("Name starts with", "prefix", { value: prefix }), submitButton("Search"))),
    card({ title: "Stored users", actions: add }, pagedTable("/users", conditions, columns,
      "No stored user found. Users in a password file are not listed.",
      // The API searches for a prefix only within one tenant.
      (user) => (user.name.startsWith(name) ? [user] : []))),
  ];
}

/** @param {PageContext} context */
function askForUser(context) {
  /** @param {Values} values */
  const userOf = (values) => ({ tenant: values.tenant || "default", ...splitLogin(values.name) });
  const outcome = el("small", { role: "status" });
  const fields = stack(input("Name", "name", { required: true }), passwordField(),
    tenantInput(context.listedTenant, { placeholder: "default" }), outcome);
  fields.addEventListener("input", () => {
    const user = userOf(valuesIn(fields));
    fill(outcome, user.name
      && ["A user of the tenant ", mono(user.tenant), ", who logs in as ", mono(loginOf(user))]);
  });
  openDialog({ title: "Add a user", action: "Add" }, fields, async (values) => {
    const { tenant, name } = userOf(values);
    if (name === "") throw new Error("the name after the slash is missing");
    const response = await request("PUT", `/users/${segment(name)}`, { tenant },
      { password: values.password }, ifUnchanged(undefined)).catch((error) => {
      const exists = hasStatus(error, "preconditionFailed");
      throw exists ? new Error(`the user '${name}' exists already in tenant '${tenant}'`) : error;
    });
    confirmChange(`The user has been added to tenant ${tenant}.`);
    keepWarnings(response);
    go("users", { tenant: context.listedTenant && tenant });
  });
}

/**
 * @param {User} user
 * @param {PageContext} context
 */
function askForPassword({ tenant, name, algorithm: current, revision }, { reload }) {
  // With any other hash, a user who logs in with SCRAM could no longer do so.
  const algorithm = current === "scram" ? current : undefined;
  openDialog({ title: "Change the password", action: "Save" },
    [facts({ User: mono(name), Tenant: tenant }), passwordField(), el("p", {}, disconnection)],
    async ({ password }) => {
      const response = await request("PUT", `/users/${segment(name)}`, { tenant },
        { password, algorithm }, ifUnchanged(revision));
      confirmChange("The password has been changed.");
      keepWarnings(response);
      reload();
    });
}

/**
 * @param {User} user
 * @param {PageContext} context
 */
function askToDelete({ tenant, name }, { reload }) {
  openDialog({ title: "Delete this user?", action: "Delete", isDestructive: true }, [
    facts({ User: mono(name), Tenant: tenant }),
    el("p", {}, `${disconnection} Its persistent sessions, their queues and its delayed messages `
      + "will be deleted."),
    checkbox("Keep the sessions, because the user moves to another login method", "keepSessions"),
  ], async ({ keepSessions }) => {
    /** @type {API.Purge} */
    const response = await request("DELETE", `/users/${segment(name)}`,
      { tenant, keepSessions: Boolean(keepSessions) }, undefined,
      { Prefer: "return=representation" });
    const { complete, sessions } = response;
    const removed = sessions === undefined ? "" : ` Removed sessions: ${count(sessions)}.`;
    confirmChange(
      `The user has been deleted.${complete ? removed : " Its sessions are being removed."}`,
      response);
    reload();
  });
}
