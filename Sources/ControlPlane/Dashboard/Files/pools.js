// The table of pools and their backends.

import { chart } from "./charts.js";
import { sizes } from "./notices.js";
import { count, duration, failureShare, keep, make, number, setText, span, state } from "./parts.js";

/** The most rows that a pool shows: with more of them a browser becomes slow, and people search by name. */
const ROWS_MAX = 100;
/** The search field appears if there are more pools or backends than this. */
const UNSEARCHED_MAX = 12;
const HIT_RATE_WINDOW_MS = 60_000;

const COLUMNS = [
  ["Name", "name"], ["State", "condition"], ["Weight", "number weight"], ["Requests/s", "number rate"], ["Failures", "number failures"],
  ["p50", "number median"], ["p99", "number slowest"], ["In flight", "number flight"], ["This node", "number here"], ["", "course"], ["", "act"],
];
const COURSE = COLUMNS.findIndex(([, classes]) => classes === "course");

/** Describes the failures that have reduced a backend's weight. */
function evidence({ percent, last_error: error, traffic_reason: reason }) {
  return `failed ${percent} % of its recent requests${error ? ` (last: ${error})` : ""}${reason ? `; still gets traffic ${reason}` : ""}`;
}

/** The state to show, which distinguishes standbys and failing backends. */
export function condition(backend) {
  if (backend.standby) return "standby";
  const isFailing = backend.failing || backend.recent_failures || backend.weight_reason === "failures";
  return backend.state === "up" && isFailing ? "degraded" : backend.state;
}

const idleReason = (backend) => backend.idle_reason?.replaceAll("_", " ") ?? "";

/** Why a backend gets no traffic or less than its weight, and which nodes disagree. */
export function reasons(backend) {
  const texts = backend.idle_reason ? [`no new traffic: ${idleReason(backend)}`] : [];
  if (backend.state === "down") {
    texts.push(`${backend.reason ?? "down"}, for ${span(backend.down_seconds)}`);
  }
  if (backend.state !== "up" && backend.last_success) texts.push(`last success ${span(Date.now() / 1000 - backend.last_success)} ago`);
  if (backend.drain_decision) {
    const { origin, expires_seconds: end } = backend.drain_decision;
    texts.push(`drained at ${origin}${end === undefined ? "" : `, for ${span(end)} more`}`);
  }
  if (backend.drain_reason) texts.push(`drains itself (${backend.drain_reason})`);
  if (backend.keeps_sessions) texts.push("keeps its sessions");
  if (backend.state === "up" && backend.warmth < 100) texts.push(`warming up: ${backend.warmth} % of its weight`);
  if (backend.state === "up" && backend.recent_failures) texts.push(evidence(backend.recent_failures));
  else if (backend.state === "up" && backend.failing) texts.push(backend.failing);
  if (backend.state === "up" && backend.weight_reason === "response_time") texts.push("responds more slowly than the others");
  for (const { member, state, reason } of (backend.elsewhere ?? []).slice(0, 3)) {
    texts.push(`${state} at ${member}${reason ? `: ${reason}` : ""}`);
  }
  return texts.join("; ");
}

function weight({ weight, effective_weight: effective = weight, configured_weight: configured }) {
  return effective === configured ? String(effective) : `${effective} (${configured})`;
}

/** Describes the chosen backend of a `single_active` pool. */
function choice({ backend, reason, switching }) {
  return backend ? `${switching ? "switching to" : "active:"} ${backend} (reason: ${reason})` : "no active backend";
}

/** Returns a function that describes a pool's recent cache hit rate, given its cumulative counts and the nodes that they cover. */
function hitRateMeter() {
  let samples = [];
  return (counts, nodes) => {
    if (!counts) return "";
    const hits = counts.hit + counts.stale + counts.collapsed;
    const total = hits + counts.revalidated + counts.miss + counts.bypass;
    const [last, time] = [samples.at(-1), performance.now()];
    // Counts of other nodes, or from before a restart, are not comparable.
    if (last && (last.nodes !== nodes || last.hits > hits || last.total - last.hits > total - hits)) samples = [];
    samples = [...samples.filter((sample) => time - sample.time < HIT_RATE_WINDOW_MS), { time, nodes, hits, total }];
    const recent = total - samples[0].total;
    if (recent) return `${Math.round(100 * (hits - samples[0].hits) / recent)} % hits on cached routes`;
    return total ? `${Math.round(100 * hits / total)} % hits on cached routes since startup` : "no cache requests yet";
  };
}

function cells(tag, classes) {
  return classes.map((name) => make([tag, ...name.split(" ")].join(".")));
}

/** `own` is this node's part of the requests in flight, and `limit` is `max_connections`; both may be undefined. */
function showTraffic([requests, failures, median, slowest, flight, here], traffic, own, limit) {
  setText(requests, number(traffic.requests_per_second));
  setText(failures, failureShare(traffic));
  failures.classList.toggle("bad", traffic.failures_per_second > 0.01 * traffic.requests_per_second);
  setText(median, duration(traffic.p50_seconds));
  setText(slowest, duration(traffic.p99_seconds));
  setText(flight, limit ? `${traffic.in_flight}/${limit}` : String(traffic.in_flight));
  setText(here, own === undefined ? "" : String(own));
}

/** The row of one backend. */
function backendRow(pool, actions) {
  const [, stateClass, weightClass, ...others] = COLUMNS.map(([, name]) => name);
  const name = make("button.link", { type: "button" });
  const place = make("span.quiet.place");
  const reason = make("p.reason");
  const sign = state("");
  const action = make("button.plain", { type: "button" });
  const weighed = make(["td", ...weightClass.split(" ")].join("."));
  const numbers = cells("td", others.slice(0, 6));
  const row = make("tr.backend", {},
    make("th.name", { scope: "row" }, name, " ", place, reason), make(`td.${stateClass}`, {}, sign), weighed, ...numbers,
    make("td.course"), make("td.act", {}, action));
  let backend;
  name.addEventListener("click", () => actions.show(pool, backend.name));
  action.addEventListener("click", () => actions.drain(pool, backend.name, !backend.drain_decision));
  row.update = (now) => {
    backend = now;
    setText(name, backend.name);
    const where = [backend.address === backend.name ? "" : backend.address, backend.zone ?? ""].filter(Boolean).join(" · ");
    setText(place, where);
    const why = reasons(backend);
    setText(reason, why);
    reason.hidden = !why;
    reason.classList.toggle("bad", backend.state === "down" && !backend.standby);
    row.dataset.state = backend.standby ? "standby" : backend.state;
    sign.update(condition(backend));
    setText(weighed, weight(backend));
    showTraffic(numbers, backend.traffic, backend.in_flight_here, actions.limit(backend));
    const verb = backend.drain_decision ? "Undrain" : "Drain";
    setText(action, verb);
    action.setAttribute("aria-label", `${verb} ${backend.name} of ${pool}`);
    action.hidden = !actions.areAllowed;
  };
  return row;
}

/** The rows of one pool. */
function poolRows(actions) {
  const button = make("button.fold", { type: "button" });
  const name = make("span");
  const algorithm = make("span.quiet.place");
  const [cache, hitRate] = [make("p.quiet.hits"), hitRateMeter()];
  button.append(name);
  const [up, down] = [make("span"), make("span.quiet")];
  const states = make("span.states", {}, up, down);
  const numbers = cells("td", COLUMNS.slice(3, COURSE).map(([, name]) => name));
  const course = chart("Requests per second", ["requests"], number);
  const charts = make("button.charts", { type: "button", onclick: () => actions.show(pool.name) }, course);
  const head = make("tr.pool", {},
    make("th.name", { scope: "rowgroup" }, button, " ", algorithm, cache), make("td.condition", {}, states), make("td.number.weight"),
    ...numbers, make("td.course", {}, charts), make("td.act"));
  const body = make("tbody", {}, head);
  const rest = make("tr.rest", { hidden: true }, make("td", { colSpan: COLUMNS.length }));
  let pool;
  button.addEventListener("click", () => actions.toggle(pool.name));
  body.update = (now) => {
    pool = now;
    setText(name, pool.name);
    const waiting = pool.waiting ? count(pool.waiting, "request queued", "requests queued") : "";
    setText(algorithm, [pool.active ? choice(pool.active) : pool.algorithm.replaceAll("_", " "), pool.origin, waiting].filter(Boolean).join("; "));
    setText(cache, hitRate(pool.cache_requests, actions.countedNodes()));
    cache.hidden = !pool.cache_requests;
    button.setAttribute("aria-expanded", String(actions.isOpen(pool.name)));
    button.disabled = actions.isSearching;
    const { all, up: working } = sizes(pool);
    const standby = pool.standbys ?? 0;
    const counts = { ...pool.states, standby, down: (pool.states.down ?? 0) - standby };
    const others = ["down", "standby", "draining", "unchecked"].filter((state) => counts[state]).map((state) => `, ${counts[state]} ${state}`);
    setText(up, `${working} of ${all} up`);
    setText(down, others.join(""));
    states.dataset.state = working === 0 && all > 0 ? "down" : working + standby < all ? "partly" : "up";
    charts.ariaLabel = `Charts of ${pool.name}`;
    showTraffic(numbers, pool.traffic, pool.backends?.reduce((sum, backend) => sum + backend.in_flight_here, 0), actions.limit(pool));
    const found = pool.found ?? pool.backends ?? [];
    const rows = found.length > ROWS_MAX ? found.toSorted(byTrouble).slice(0, ROWS_MAX) : found;
    keep(body, [null, ...rows, undefined], (item) => item === null ? "head" : item === undefined ? "rest" : `b ${item.name}`, (item) =>
      item === null ? head : item === undefined ? rest : backendRow(pool.name, actions));
    const left = found.length - rows.length;
    rest.hidden = left === 0;
    if (left) setText(rest.firstElementChild, `${count(left, "more backend", "more backends")}; find them by name, address, zone or state`);
  };
  head.update = () => {};
  rest.update = () => {};
  body.draw = (history) => {
    course.update(history, pool.name);
    body.isDrawn = true;
  };
  return body;
}

/** Backends that need attention come first. The others keep their order, since moving rows cannot be read. */
function byTrouble(one, other) {
  const rank = ({ state, elsewhere }) => ["down", "unchecked", "draining", "up"].indexOf(state) - (elsewhere ? 0.5 : 0);
  return rank(one) - rank(other);
}

/** Lists the pools that have a problem first, in the node's order, and keeps the order of the others. */
function troubledFirst({ pools, troubled_pools: troubled = [] }) {
  const ranks = new Map(troubled.map((name, rank) => [name, rank]));
  const rank = ({ name }) => ranks.get(name) ?? troubled.length;
  return pools.toSorted((one, other) => rank(one) - rank(other));
}

/** Returns the pool with exactly this name, or else the pools whose name or backends match; `found` has those backends. */
function search(pools, wanted) {
  const named = pools.filter(({ name }) => name.toLowerCase() === wanted);
  if (named.length) return named;
  const matches = (...texts) => texts.some((text) => text?.toLowerCase().includes(wanted));
  return pools.flatMap((pool) => {
    if (matches(pool.name)) return [pool];
    const found = pool.backends?.filter((backend) => matches(backend.name, backend.address, backend.zone, backend.state, idleReason(backend)));
    return found?.length ? [{ ...pool, found }] : [];
  });
}

/**
 * The whole table.
 * @param {{isOpen, toggle, search, show, drain, limit, countedNodes, isSearching: boolean, areAllowed: boolean}} actions
 */
export function poolTable(actions) {
  const heads = COLUMNS.map(([title, classes]) => make(["th", ...classes.split(" ")].join("."), { scope: "col" }, title));
  heads[COURSE - 2].title = "In flight, and max_connections after a slash";
  heads[COURSE - 1].title = "In flight from this node";
  const table = make("table.pools", {}, make("thead", {}, make("tr", {}, ...heads)));
  const filter = document.getElementById("filter");
  let overview;
  const bodies = () => [...table.tBodies];
  let history = null;
  table.update = (now) => {
    overview = now;
    const wanted = filter.value.trim().toLowerCase();
    const backends = now.pools.reduce((sum, pool) => sum + sizes(pool).all, 0);
    filter.hidden = !actions.isSearching && Math.max(backends, now.pools.length) <= UNSEARCHED_MAX;
    const pools = wanted ? search(troubledFirst(now), wanted) : troubledFirst(now);
    // The backends of folded pools arrive with the next update.
    document.getElementById("unmatched").hidden = !wanted || pools.length > 0 || now.pools.some((pool) => !pool.backends);
    keep(table, [null, ...pools], (pool) => pool === null ? "head" : `p ${pool.name}`, (pool) =>
      pool === null ? Object.assign(table.tHead, { update() {} }) : poolRows(actions));
    if (history && bodies().some((body) => !body.isDrawn)) table.draw(history);
  };
  table.draw = (now) => {
    history = now;
    setText(heads[COURSE], `Last ${history.length}`);
    for (const body of bodies()) body.draw(history);
  };
  filter.addEventListener("input", () => {
    actions.search(filter.value.trim() !== "");
    table.update(overview);
  });
  return table;
}
