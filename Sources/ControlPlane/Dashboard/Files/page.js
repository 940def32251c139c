// Shows the document about the cluster that a node sends each second.

import { completeSince, History, tile } from "./charts.js";
import { clientSection } from "./clients.js";
import { BackendDialog, MEASURES } from "./dialog.js";
import { named, notices, showNotices, sizes } from "./notices.js";
import { count, keep, make, say, setText, span } from "./parts.js";
import { poolTable } from "./pools.js";
import { changes, rolloutTable } from "./rollout.js";
import { certificateTable, listenerTable, nodeTable, showMessages } from "./side.js";

const byId = (id) => document.getElementById(id);
/** With this many backends at most, the backends of all pools are shown at first; otherwise those of troubled pools. */
const OPEN_MAX = 40;
const NOTICES_MAX = 6;

let overview = null;
let history = new History();
let events = null;
let heardAt = 0;
/** Names of pools whose backends are shown; null until the number of backends is known. */
let open = null;

const params = () => {
  const params = new URLSearchParams();
  if (byId("scope").value) params.set("member", byId("scope").value);
  return params;
};

// MARK: What is shown

const dialog = new BackendDialog({
  params,
  nodes: () => overview.members.filter(({ state }) => state === "alive" || state === "suspect").length,
  refused: () => overview.commands_refused,
  history: () => history,
  find: (poolName, name) => {
    const pool = overview.pools.find((pool) => pool.name === poolName) ?? {};
    return { pool, backend: pool.backends?.find((backend) => backend.name === name) };
  },
});

const actions = {
  isOpen: (pool) => actions.isSearching || open.has(pool),
  toggle: (pool) => {
    if (!open.delete(pool)) open.add(pool);
    listen();
  },
  search: (isSearching) => {
    if (isSearching === actions.isSearching) return;
    actions.isSearching = isSearching;
    listen();
  },
  // A limit holds for the whole cluster, so it would mislead beside one node's count.
  limit: ({ max_connections: limit }) => overview.member && overview.members.length > 1 ? undefined : limit,
  show: (pool, backend) => dialog.open(pool, backend),
  drain: (pool, backend, isDrain) => dialog.open(pool, backend, isDrain),
  countedNodes: () => overview.member ?? overview.members
    .filter(({ name, state }) => (state === "alive" || state === "suspect") && !overview.silent.includes(name)).map(({ name }) => name).join(),
  isSearching: false,
  areAllowed: true,
};

const tiles = Object.entries(MEASURES).map(([label, measure]) => tile(label, measure));
const [pools, nodes, listeners, certificates] = [poolTable(actions), nodeTable(), listenerTable(), certificateTable()];
const clients = clientSection(byId("clients"), byId("ban-dialog"));
byId("totals").append(...tiles);
byId("pool-list").append(pools);
byId("nodes").append(nodes);
const rollout = byId("rollout").appendChild(rolloutTable());
byId("listeners").append(listeners);
byId("certificates").append(certificates);

/** The name of the cluster or the lone node; empty for the default, which would repeat the product's name. */
function clusterName() {
  const name = overview.cluster?.name ?? overview.node;
  return name === "apus" ? "" : name;
}

function showSummary() {
  const { members, pools } = overview;
  const found = notices(overview);
  const backends = pools.reduce((sum, pool) => sum + sizes(pool).all, 0);
  const living = members.filter(({ state }) => state === "alive" || state === "suspect").length;
  const whole = `${count(living, "node", "nodes")}, ${count(pools.length, "pool", "pools")}, ${count(backends, "backend", "backends")}`;
  const isBad = found.some(({ isBad }) => isBad);
  const configurations = new Set(members.map(({ configuration }) => configuration).filter(Boolean)).size;
  const differ = configurations > 1 ? `; nodes run ${configurations} different configurations (see apus diff)` : "";
  const calm = differ ? whole : `All is well: ${whole}`;
  setText(byId("headline"), (found.length ? `${count(found.length, "issue needs", "issues need")} attention` : calm) + differ);
  byId("headline").dataset.state = isBad ? "down" : found.length ? "partly" : "up";
  showNotices(byId("notices"), found, NOTICES_MAX);
  document.title = `${found.length ? `(${found.length}) ` : ""}${clusterName() && `${clusterName()} – `}Apus`;
}

function showScope() {
  const select = byId("scope");
  const names = ["", ...overview.members.map(({ name }) => name)];
  keep(select, names, (name) => `n ${name}`, (name) => Object.assign(make("option", { value: name }, name || "all nodes"), { update() {} }));
}

/** Opens the dialog for what the page's address names, as links in notices do. */
function showNamed() {
  const names = named(location.hash);
  if (!names || !open) return;
  if (!actions.isOpen(names[0])) actions.toggle(names[0]);
  dialog.open(...names);
  // So that the same link works again.
  window.history.replaceState(null, "", location.pathname + location.search);
}

addEventListener("hashchange", showNamed);

function show(now) {
  const isFirst = overview === null;
  overview = now;
  if (open === null) {
    const backends = now.pools.reduce((sum, pool) => sum + sizes(pool).all, 0);
    open = new Set(backends <= OPEN_MAX ? now.pools.map(({ name }) => name) : now.troubled_pools?.slice(0, NOTICES_MAX));
    if (open.size) listen();
  }
  actions.areAllowed = now.commands_refused === undefined;
  setText(byId("cluster"), clusterName());
  showScope();
  showSummary();
  for (const tile of tiles) tile.update(now.traffic);
  setText(byId("pools-scope"), now.cluster && !now.member ? "cluster totals" : `node ${now.member ?? now.node}`);
  pools.update(now);
  nodes.update(now);
  rollout.update(now);
  History.marks = changes(now);
  History.completeSince = completeSince(now);
  listeners.update(now);
  certificates.update(now);
  showMessages(byId("messages"), now);
  clients.update(now);
  dialog.update();
  if (isFirst) showNamed();
  // The history can arrive before the members, which decide what the charts shade.
  if (isFirst && history.last) drawCharts();
}

function drawCharts() {
  for (const tile of tiles) tile.draw(history);
  pools.draw(history);
}

// MARK: The node that is asked

/** Opens a new stream of events: for other pools, for another node, or after the end of the last one. */
function listen() {
  events?.close();
  if (document.hidden) return;
  const query = params();
  // A search needs the backends of all pools, and an empty name asks for none.
  if (!actions.isSearching) for (const pool of open?.size ? open : [""]) query.append("pool", pool);
  events = new EventSource(`v1/cluster/events?${query}`);
  events.onmessage = ({ data }) => {
    heardAt = Date.now();
    showConnection();
    show(JSON.parse(data));
  };
  events.onerror = () => {
    showConnection();
    // A browser reconnects by itself after a broken connection, but not after an error status.
    if (events.readyState === EventSource.CLOSED) {
      explain();
      setTimeout(listen, 1000);
      events = null;
    }
  };
}

/** Finds out why there are no events, since the browser does not report the reason. */
async function explain() {
  const answer = await fetch("v1/cluster?pool=").catch(() => null);
  if (!answer || answer.ok) return;
  const { error } = await answer.json().catch(() => ({}));
  const text = answer.status === 401 ? "This node requires a token. Run apus dashboard to open the dashboard with it."
    : error?.message ?? `The node returned status ${answer.status}.`;
  if (!overview) setText(byId("headline"), text);
  byId("connection").title = text;
}

function showConnection() {
  if (document.hidden) return;
  const age = Date.now() - heardAt;
  const isLive = age < 3500;
  const element = byId("connection");
  if (element.dataset.state === "live" && !isLive) say("The node is not responding.");
  element.dataset.state = isLive ? "live" : "waiting";
  setText(element, isLive ? "live" : heardAt ? `no response for ${span(age / 1000)}` : "connecting");
  byId("main").classList.toggle("stale", !isLive && heardAt > 0);
}

/** Updates the charts with new points; now and then it asks for all of them, since a node may have answered too late. */
async function fetchHistory(isWhole = false) {
  if (document.hidden) return;
  const query = params();
  if (!isWhole) query.set("after", history.last);
  const scope = byId("scope").value;
  const answer = await fetch(`v1/cluster/history?${query}`).catch(() => null);
  if (!answer?.ok) return;
  const courses = await answer.json();
  if (scope !== byId("scope").value) return;
  if (isWhole) history = new History();
  history.add(courses);
  drawCharts();
}

byId("scope").addEventListener("change", () => {
  history = new History();
  listen();
  fetchHistory(true);
});

/** A hidden page only shows its title. So it asks now and then, and leaves the browser's few connections to other tabs. */
async function glance() {
  if (!document.hidden) return;
  const answer = await fetch(`v1/cluster?${params()}&pool=`).catch(() => null);
  if (!answer?.ok) return;
  overview = await answer.json();
  showSummary();
}

document.addEventListener("visibilitychange", () => {
  if (document.hidden) return events?.close();
  heardAt = Date.now();
  listen();
  fetchHistory();
});

// MARK: Colours

const themes = [["", "system default", "◐"], ["light", "light", "○"], ["dark", "dark", "●"]];

function setTheme(name) {
  const [, words, sign] = themes.find(([theme]) => theme === name) ?? themes[0];
  if (name) document.documentElement.dataset.theme = name;
  else delete document.documentElement.dataset.theme;
  const button = byId("theme");
  setText(button, sign);
  button.title = `Theme: ${words}`;
  button.ariaLabel = button.title;
}

byId("theme").addEventListener("click", () => {
  const place = themes.findIndex(([theme]) => theme === (document.documentElement.dataset.theme ?? ""));
  const [next] = themes[(place + 1) % themes.length];
  localStorage.setItem("theme", next);
  setTheme(next);
});

setTheme(localStorage.getItem("theme") ?? "");
listen();
fetchHistory(true);
let rounds = 0;
setInterval(() => fetchHistory(++rounds % 12 === 0), 5000);
setInterval(showConnection, 1000);
setInterval(glance, 10_000);
