// The stored MQTT users of a tenant.

import { APIError, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { button, form, input, submitButton } from "./forms.js";
import { go } from "./location.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { card, mono } from "./widgets.js";

const preconditionFailed = 412;

const passwordField = () =>
  input("Password", "password", { type: "password", autocomplete: "new-password", required: true });

/** @param {PageContext} context */
export function usersPage(context) {
  const { query: { prefix }, tenant } = context;
  /** @type {Column<User>[]} */
  const columns = [
    ["Name", (user) => mono(user.name)],
    ["Password hash", (user) => user.algorithm],
    ["", (user) => [
      button("Change password", () => askForPassword(user, context),
        { role: "admin", subject: user.name }),
      " ",
      button("Delete", () => askToDelete(user, context),
        { role: "admin", style: "danger", subject: user.name }),
    ], "number"],
  ];
  const add = button("Add user", () => askForUser(context), { role: "admin" });
  return [
    card({}, form("row", (values) => go("users", { tenant, ...values }),
      input("Name starts with", "prefix", { value: prefix }), submitButton("Search"))),
    card({ title: "Stored users", actions: add }, pagedTable("/users", { tenant, prefix }, columns,
      "No stored user found. Users in a password file are not listed.")),
  ];
}

/** @param {PageContext} context */
function askForUser({ tenant, reload }) {
  openDialog({ title: "Add a user", action: "Add" },
    [input("Name", "name", { required: true }), passwordField()],
    async ({ name, password }) => {
      const response = await request(
        "PUT", `/users/${segment(name)}`, { tenant }, { password }, { "If-None-Match": "*" },
      ).catch((error) => {
        const exists = error instanceof APIError && error.status === preconditionFailed;
        throw exists ? new Error(`the user '${name}' exists already`) : error;
      });
      confirmChange("The user has been added.", response);
      reload();
    });
}

/**
 * @param {User} user
 * @param {PageContext} context
 */
function askForPassword({ name, algorithm: current, revision }, { tenant, reload }) {
  // With any other hash, a user who logs in with SCRAM could no longer do so.
  const algorithm = current === "scram" ? current : undefined;
  openDialog({ title: "Change the password", action: "Save" }, [mono(name), passwordField()],
    async ({ password }) => {
      const response = await request("PUT", `/users/${segment(name)}`, { tenant },
        { password, algorithm }, { "If-Match": `"${revision}"` });
      confirmChange("The password has been changed.", response);
      reload();
    });
}

/**
 * @param {User} user
 * @param {PageContext} context
 */
function askToDelete({ name }, { tenant, reload }) {
  openDialog({ title: "Delete this user?", action: "Delete", isDestructive: true },
    [mono(name), el("p", {}, "Clients that are logged in as this user will be disconnected.")],
    async () => {
      await request("DELETE", `/users/${segment(name)}`, { tenant });
      confirmChange("The user has been deleted.");
      reload();
    });
}
