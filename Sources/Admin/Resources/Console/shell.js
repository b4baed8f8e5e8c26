// The frame around the pages: the menu, the heading, the tabs and the choice of the tenant.

import { currentTenant, hasRole, seesCluster, selectTenant } from "./access.js";
import { proxyDecodesSlashes, proxyWarning } from "./api.js";
import { closeDialogs } from "./dialog.js";
import { el, fill } from "./dom.js";
import { button, form, tenantInput } from "./forms.js";
import { icon } from "./icons.js";
import { currentLocation, go, pageURL } from "./location.js";
import { brand } from "./login.js";
import { loadNodes } from "./nodes.js";
import { pages } from "./pages.js";
import { redirectOldAddress } from "./redirects.js";
import { readList } from "./table.js";
import { toggleTheme } from "./theme.js";
import { errorNotice, muted, notice, stack } from "./widgets.js";

/** @typedef {import("./pages.js").Page} Page */

const suggestedTenantsMax = 1000;

/** @param {Page} page */
const mayOpen = ({ scope, role = "viewer" }) =>
  hasRole(role) && (seesCluster() || scope !== "cluster");

/**
 * The link names the tenant, so that it opens the same page in a new browser tab.
 * @param {Page} page
 */
const urlOf = ({ name, scope }) =>
  pageURL(name, { tenant: scope === "tenant" ? currentTenant() : undefined });

/**
 * Shows the frame and the current page in `root`, and follows the URL until `signal` aborts.
 * @param {Element} root
 * @param {Caller} caller
 * @param {AbortSignal} signal
 * @param {() => void} signOut
 */
export function showShell(root, caller, signal, signOut) {
  const menu = el("nav", { "aria-label": "Pages", click: () => showMenu(false) });
  const main = el("main");
  const focusHeading = () => main.querySelector("h1")?.focus();
  const toggle = el("button", { class: "menu-toggle" }, icon("menu"), "Menu");
  /** @param {boolean} isShown on a narrow screen */
  const showMenu = (isShown) => toggle.setAttribute("aria-expanded", String(isShown));
  toggle.addEventListener("click", () => showMenu(toggle.ariaExpanded !== "true"));
  fill(root, el("div", { class: "shell" },
    el("button", { class: "skip", click: focusHeading }, "Skip to content"),
    el("aside", { class: "sidebar" },
      el("div", {}, brand(), toggle, menu, account(caller, signOut))),
    main, tenantSuggestions(signal)));

  const proxyNotice = el("div", { class: "banner", hidden: true }, notice("warn", proxyWarning));
  // If the check fails, the next request for a name with a slash repeats it.
  proxyDecodesSlashes().then((decodes) => { proxyNotice.hidden = !decodes; }, () => undefined);

  let visit = new AbortController();
  function open() {
    visit.abort();
    visit = new AbortController();
    closeDialogs();
    showMenu(false);
    redirectOldAddress();
    const { page: name, query } = currentLocation();
    // A link to a sink for all tenants keeps the chosen tenant.
    if (query.tenant === "*") delete query.tenant;
    if (query.tenant) selectTenant(query.tenant);
    const page = pages.find((one) => one.name === name) ?? pages.filter(mayOpen)[0];
    document.title = `${page.title} · Apus`;
    fill(menu, menuEntries(page));
    const context = {
      query, tenant: currentTenant(), listedTenant: caller.tenant ?? (query.tenant || undefined),
      signal: visit.signal, reload: () => go(page.name, currentLocation().query),
    };
    fill(main, heading(page, context), proxyNotice, tabs(page), body(page, context));
  }

  open();
  window.addEventListener("hashchange", () => {
    open();
    focusHeading();
    // Nodes may have joined. Without their names, the pages show IDs.
    if (seesCluster()) loadNodes().catch(() => undefined);
  }, { signal });
  signal.addEventListener("abort", () => visit.abort());
}

/**
 * @param {Page} page
 * @param {PageContext} context
 */
function body(page, context) {
  if (!mayOpen(page)) {
    return notice("info", "This page needs a key",
      page.scope === "cluster" && " of the whole cluster",
      page.role && ` with the role ${page.role}`, ".");
  }
  if (context.query.tenant && context.query.tenant !== context.tenant) {
    return notice("info", "This link is for a tenant that your key cannot see.");
  }
  try {
    return stack(page.render(context));
  } catch (error) {
    return errorNotice(error);
  }
}

/**
 * Those of a menu entry's page and its tabs that the key may open.
 * @param {string} entry
 */
const pagesOf = (entry) => pages.filter(mayOpen)
  .filter(({ name, parent, isTab }) => name === entry || (isTab && parent === entry));

/**
 * An entry leads to the first of its pages that the key may open.
 * @param {Page} current
 */
function menuEntries(current) {
  return pages.map((entry) => {
    const [page] = pagesOf(entry.name);
    const isCurrent = entry.name === (current.parent ?? current.name);
    return page && entry.icon && [
      entry.section !== undefined && el("p", {}, entry.section),
      el("a", { href: urlOf(page), "aria-current": isCurrent && "page" },
        icon(entry.icon), page.menuTitle ?? page.title),
    ];
  });
}

/** @param {Page} current */
function tabs(current) {
  const group = pagesOf(current.parent ?? current.name).filter(({ isForwarding }) => !isForwarding);
  return group.length > 1 && group.includes(current)
    && el("nav", { class: "tabs", "aria-label": "Related pages" }, group.map((page) =>
      el("a", { href: urlOf(page), "aria-current": page === current && "page" }, page.title)));
}

/**
 * @param {Caller} caller
 * @param {() => void} signOut
 */
function account(caller, signOut) {
  /** @type {(title: string, image: Content, click: () => void) => Content} */
  const iconButton = (title, image, click) =>
    el("button", { title, "aria-label": title, click }, image);
  return el("footer", {},
    el("div", { class: "identity" },
      el("strong", {}, caller.name ?? "Local access"),
      caller.tenant ? `${caller.role} of ${caller.tenant}` : caller.role),
    iconButton("Switch theme", icon("contrast"), toggleTheme),
    caller.source !== "local" && iconButton("Sign out", icon("exit"), signOut));
}

/**
 * @param {Page} page
 * @param {PageContext} context
 */
function heading(page, context) {
  return el("header", {},
    el("div", {}, el("h1", { tabindex: -1 }, page.title), muted(page.summary)),
    page.scope !== "cluster" && seesCluster() && tenantChooser(page, context));
}

/**
 * The list for every `tenantInput`. It is loaded anew when such a field gets the focus.
 * @param {AbortSignal} signal
 */
function tenantSuggestions(signal) {
  const list = el("datalist", { id: "tenants" });
  if (!seesCluster()) return list;
  async function load() {
    // Without suggestions, the user can still type a name.
    const { items } = await readList("/tenants", {}, suggestedTenantsMax)
      .catch(() => ({ items: [] }));
    const names = new Set(["default", ...items.map(({ name }) => name)]);
    fill(list, [...names].map((value) => el("option", { value })));
  }
  document.addEventListener("focusin", ({ target }) => {
    if (target instanceof HTMLInputElement && target.list === list) load();
  }, { signal });
  load();
  return list;
}

/**
 * A text field, because there may be more tenants than a menu can hold. It is empty, and shows the
 * current tenant as its placeholder, because browsers suggest only names that contain its text.
 * @param {Page} page
 * @param {PageContext} context
 */
function tenantChooser(page, { tenant, listedTenant }) {
  const listsAll = page.scope === "tenants";
  /** @param {string} [name] */
  function choose(name) {
    if (page.parent && !page.isTab) go(page.parent, { tenant: name });
    else go(page.name, { ...currentLocation().query, tenant: name });
  }
  const chooser = form("row", (values) => values.tenant && choose(values.tenant.trim()),
    tenantInput(undefined, {
      placeholder: listsAll ? listedTenant ?? "All tenants" : tenant,
      change: () => chooser.isConnected && chooser.requestSubmit(),
    }),
    listsAll && listedTenant && button("All tenants", () => choose()));
  return chooser;
}
