// The frame around the pages: the menu, the heading and the choice of the tenant.

import { seesCluster, selectTenant, tenant } from "./access.js";
import { get } from "./api.js";
import { closeDialogs } from "./dialog.js";
import { el, fill } from "./dom.js";
import { form, input } from "./forms.js";
import { icon } from "./icons.js";
import { currentLocation, go, pageURL } from "./location.js";
import { brand } from "./login.js";
import { pages } from "./pages.js";
import { toggleTheme } from "./theme.js";
import { errorNotice, muted, stack } from "./widgets.js";

/** @typedef {import("./pages.js").Page} Page */

const openablePages = () => pages.filter((page) => seesCluster() || !page.isClusterWide);

/**
 * Shows the frame and the current page in `root`, and follows the URL until `signal` aborts.
 * @param {Element} root
 * @param {Caller} caller
 * @param {AbortSignal} signal
 * @param {() => void} signOut
 */
export function showShell(root, caller, signal, signOut) {
  const menu = el("nav", { "aria-label": "Pages" });
  const main = el("main");
  const focusHeading = () => main.querySelector("h1")?.focus();
  fill(root, el("div", { class: "shell" },
    el("button", { class: "skip", click: focusHeading }, "Skip to content"),
    el("aside", { class: "sidebar" }, el("div", {}, brand(), menu, account(caller, signOut))),
    main));

  let visit = new AbortController();
  function open() {
    visit.abort();
    visit = new AbortController();
    closeDialogs();
    const { page: name, query } = currentLocation();
    if (query.tenant) selectTenant(query.tenant);
    const page = openablePages().find((candidate) => candidate.name === name) ?? openablePages()[0];
    document.title = `${page.title} · Apus`;
    fill(menu, menuEntries(page));
    const reload = () => go(page.name, currentLocation().query);
    const context = { query, tenant: tenant(), signal: visit.signal, reload };
    fill(main, heading(page), body(page, context));
  }

  open();
  window.addEventListener("hashchange", () => {
    open();
    focusHeading();
  }, { signal });
  signal.addEventListener("abort", () => visit.abort());
}

/**
 * @param {Page} page
 * @param {PageContext} context
 */
function body(page, context) {
  try {
    return stack(page.render(context));
  } catch (error) {
    return errorNotice(error);
  }
}

/** @param {Page} current */
function menuEntries(current) {
  return openablePages().map(({ name, title, section, icon: iconName }) => [
    section !== undefined && el("p", {}, section),
    iconName && el("a", {
      href: pageURL(name), "aria-current": name === (current.parent ?? current.name) && "page",
    }, icon(iconName), title),
  ]);
}

/**
 * @param {Caller} caller
 * @param {() => void} signOut
 */
function account(caller, signOut) {
  return [
    el("div", { class: "identity" },
      el("strong", {}, caller.name ?? "Local access"),
      caller.tenant ? `${caller.role} of ${caller.tenant}` : caller.role),
    el("button", { click: toggleTheme }, icon("contrast"), "Switch theme"),
    caller.source !== "local" && el("button", { click: signOut }, icon("exit"), "Sign out"),
  ];
}

/** @param {Page} page */
function heading(page) {
  return el("header", {},
    el("div", {}, el("h1", { tabindex: -1 }, page.title), muted(page.summary)),
    !page.isClusterWide && tenantChooser(page));
}

/**
 * A text field, because a tenant can have clients without being stored. Stored ones are suggested.
 * @param {Page} page
 */
function tenantChooser(page) {
  const suggestions = el("datalist", { id: "tenants" });
  if (seesCluster()) {
    get("/tenants", { limit: 1000 }).then((/** @type {ListPage<Tenant>} */ { items }) => {
      const names = new Set(["default", ...items.map(({ name }) => name)]);
      fill(suggestions, [...names].map((value) => el("option", { value })));
    }, () => fill(suggestions));
  }
  /** @param {Values} values */
  const choose = (values) => go(page.parent ?? page.name, { tenant: values.tenant || "default" });
  const chooser = form("row", choose, suggestions, input("Tenant", "tenant", {
    value: tenant(), list: "tenants", disabled: !seesCluster(),
    change: () => chooser.isConnected && chooser.requestSubmit(),
  }));
  return chooser;
}
