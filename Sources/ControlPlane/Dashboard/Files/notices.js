// What needs attention, in sentences whose subjects are links.

import { count, failureShare, keep, make, setText, span } from "./parts.js";

/** The share of failed requests from which on a pool needs attention. */
const FAILURES_MAX = 0.05;
/** The most backends that a notice names. */
const NAMES_MAX = 3;
const DAY = 86400;

/** Where a link leads that opens the dialog for a pool or a backend. */
export const place = (...names) => `#show/${names.map(encodeURIComponent).join("/")}`;

/** The pool and the backend that an address of the page names; null when it names none. */
export function named(hash) {
  const [head, ...names] = hash.slice(1).split("/");
  if (head !== "show" || !names[0]) return null;
  try {
    return names.map(decodeURIComponent);
  } catch {
    return null;
  }
}

/** How many backends a pool has, and how many are up. */
export const sizes = ({ states }) => ({ all: Object.values(states).reduce((sum, some) => sum + some, 0), up: states.up ?? 0 });

const link = (text, href) => ({ text, href });
const poolLink = ({ name }) => link(name, place(name));

/** Names backends of a pool, each as a link with what is wrong there. */
function names(pool, backends, all) {
  const parts = backends.slice(0, NAMES_MAX).flatMap(({ backend: name, reason }, index) =>
    [index ? "; " : "", link(name, place(pool.name, name)), reason ? ` (${reason})` : ""]);
  return all > NAMES_MAX ? [...parts, ` and ${all - NAMES_MAX} more`] : parts;
}

/** The backends that are down, then the one at which most requests fail: what a node tells of a pool without its backends. */
function troubledOf(backends) {
  const brief = ({ name, state, reason }) => ({ backend: name, state, reason });
  const failures = ({ traffic }) => traffic.failures_per_second;
  const worst = backends.filter((backend) => backend.state !== "down" && failures(backend) > 0).toSorted((one, other) => failures(other) - failures(one));
  return [...backends.filter(({ state }) => state === "down"), ...worst.slice(0, 1)].map(brief);
}

/** What is wrong with a pool, in one notice, whatever follows from it; `isAlone`: whether no node is ready, either. */
function poolNotice(pool, isAlone) {
  const { all, up } = sizes(pool);
  const { requests_per_second: requests, failures_per_second: failures } = pool.traffic;
  const isFailing = failures >= 0.1 && failures > requests * FAILURES_MAX;
  const share = `${failureShare(pool.traffic)} of the requests to `;
  const troubled = pool.troubled ?? troubledOf(pool.backends ?? []);
  const down = troubled.filter(({ state }) => state === "down");
  if (all && !up) {
    const parts = [poolLink(pool), ` has no backend that is up${isAlone ? ", and no node is ready" : ""}`];
    return { isBad: true, parts: down.length ? [...parts, ": ", ...names(pool, down, pool.states.down ?? 0)] : parts };
  }
  const found = [];
  if (isFailing) {
    const worst = troubled.filter(({ state }) => state !== "down");
    found.push(share, poolLink(pool), " fail", ...(worst.length ? [", most of them at ", ...names(pool, worst.slice(0, 1), 1)] : []));
  }
  if (pool.states.down === 1 && down.length) {
    const [{ backend: name, reason }] = down;
    found.push(found.length ? "; " : "", link(name, place(pool.name, name)), " of ", poolLink(pool), ` is down: ${reason ?? "reason unknown"}`);
  } else if (pool.states.down) {
    found.push(found.length ? "; " : "", `${pool.states.down} of ${count(all, "backend", "backends")} of `, poolLink(pool),
      pool.states.down === 1 ? " is down" : " are down", ...(down.length ? [": ", ...names(pool, down, pool.states.down)] : []));
  }
  return found.length ? { isBad: isFailing, parts: found } : null;
}

const nodes = (name) => link(name, "#nodes");

/** Names the members that may not be using a pool's active backend. */
function activeNotice(pool) {
  const members = Object.entries(pool.active?.disagreements ?? {}).map(([name, reason]) => `${name} (${reason.replaceAll("_", " ")})`);
  return members.length ? { isBad: true, parts: [nodes(members.sort().join(", ")), " may not be using the active backend of ", poolLink(pool)] } : null;
}

function memberNotice(member, { silent, cluster }, isAlone) {
  if (member.state === "dead" || member.state === "suspect") return [nodes(member.name), ` is ${member.state}`];
  const blocked = cluster?.blocked_members?.find(({ name }) => name === member.name);
  if (blocked) return [nodes(member.name), ` ${blocked.text}`];
  if (silent.includes(member.name)) return [nodes(member.name), " is not responding: statistics missing"];
  // A drained node is no problem: somebody has drained it on purpose.
  if (member.state === "left" || member.draining) return null;
  if (!member.ready) return isAlone ? null : [nodes(member.name), " is not ready"];
  return member.tcp_only ? [nodes(member.name), " is reachable over TCP only"] : null;
}

/** Members to join that take no part, without those that are known by name and have a notice already. */
function seedNotices({ cluster, members }) {
  const gone = members.filter(({ state }) => state === "dead" || state === "suspect").map(({ address }) => address);
  return (cluster?.missing_seeds ?? []).filter(({ name }) => !gone.includes(name)).map(({ name, text }) => [nodes(name), ` ${text}`]);
}

function certificateNotice({ user, expiry }, time) {
  const rest = expiry - time;
  const certificate = ["the ", link("certificate", "#certificates"), ` of ${user} `];
  if (rest <= 0) return { isBad: true, parts: [...certificate, "has expired"] };
  return rest < 14 * DAY ? { isBad: false, parts: [...certificate, `expires in ${span(rest)}`] } : null;
}

/** What is wrong with a container, whose routes answer 503 unless it is a warning. */
const faultNotice = ({ origin, level, text }) => ({ isBad: level === "error", parts: [`${origin}: ${text}`] });

/** The problems that need attention, the worst first: the parts of a sentence, and whether requests fail because of it. */
export function notices(overview) {
  const { members, pools, certificates, time } = overview;
  const living = members.filter(({ state }) => state === "alive");
  // Nodes are not ready without a pool that is critical: that is the same problem, not one of each node.
  const isAlone = living.length > 0 && living.every(({ ready }) => !ready) && pools.some((pool) => sizes(pool).all && !sizes(pool).up);
  const others = [...members.map((member) => memberNotice(member, overview, isAlone)), ...seedNotices(overview)];
  return [
    ...pools.map((pool) => poolNotice(pool, isAlone)),
    ...pools.map(activeNotice),
    ...others.map((parts) => parts && { isBad: false, parts }),
    ...certificates.map((certificate) => certificateNotice(certificate, time)),
    ...(overview.faults ?? []).map(faultNotice),
  ].filter(Boolean).toSorted((one, other) => other.isBad - one.isBad);
}

function partElement({ href }) {
  const element = href ? make("a", { href }) : make("span");
  element.update = ({ text }) => setText(element, text);
  return element;
}

/** Shows the first notices as a list. */
export function showNotices(list, found, max) {
  const shown = found.slice(0, max).map(({ isBad, parts }) => {
    const whole = parts.filter(Boolean).map((part, index) => ({ index, ...(part.text === undefined ? { text: part } : part) }));
    return { isBad, whole, key: whole.map(({ href }) => href ?? "").join(" ") };
  });
  if (found.length > max) shown.push({ isBad: false, whole: [{ index: 0, text: `and ${count(found.length - max, "more issue", "more issues")}` }], key: "more" });
  keep(list, shown, ({ key, isBad }) => `${isBad} ${key}`, ({ isBad }) => {
    const item = make(isBad ? "li.bad" : "li");
    item.update = ({ whole }) => keep(item, whole, ({ index, href }) => `${index} ${href ?? ""}`, partElement);
    return item;
  });
}
