// Who is signed in, and which tenant the pages show. The server enforces all of it; the console
// only uses it to disable what would be refused.

const tenantItem = "apus.tenant";
const roles = ["viewer", "operator", "admin"];

/** @type {Caller} */
let caller = { source: "local", role: "viewer", tenantFromUsername: true };

/** @param {Caller} signedIn */
export function setCaller(signedIn) {
  caller = signedIn;
}

/** @param {Role} role */
export const hasRole = (role) => roles.indexOf(caller.role) >= roles.indexOf(role);

/** False for a key that is limited to one tenant. */
export const seesCluster = () => caller.tenant === undefined;

export const currentTenant = () => caller.tenant ?? sessionStorage.getItem(tenantItem) ?? "default";

/** @param {string} name */
export function selectTenant(name) {
  sessionStorage.setItem(tenantItem, name || "default");
}

/** @param {APIKey} key */
export const isOwnKey = ({ name, tenant }) =>
  caller.source === "store" && caller.name === name && caller.tenant === tenant;

/** Whether a user name such as `acme/ann` selects a tenant. */
export const namesTenantInLogin = () => caller.tenantFromUsername;

/**
 * Reads `acme/ann` as the node reads it in a CONNECT.
 * @param {string} login
 * @returns {{tenant?: string, name: string}}
 */
export function splitLogin(login) {
  const slash = caller.tenantFromUsername ? login.indexOf("/") : -1;
  return slash > 0 ? { tenant: login.slice(0, slash), name: login.slice(slash + 1) }
    : { name: login };
}

/**
 * The user name that a client sends to log in as this user.
 * @param {{tenant: string, name: string}} user
 */
export function loginOf({ tenant, name }) {
  const needsTenant = tenant !== "default" || name.includes("/");
  return caller.tenantFromUsername && needsTenant ? `${tenant}/${name}` : name;
}
