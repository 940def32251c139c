// Nodes, listeners with their routes, certificates and messages.

import { count, keep, make, number, plain, setText, span, state } from "./parts.js";
import { served } from "./rollout.js";

/** The most rows that a table shows: with more of them a browser becomes slow. */
const ROUTES_MAX = 50;
const CERTIFICATES_MAX = 100;

/** A node in this state is no problem: it has left on purpose. */
const isGone = (member) => member.state === "left";

/** The problem of a node in a few words; empty when there is none. */
function trouble(member, overview) {
  if (member.state === "dead") return `dead for ${span(member.gone_seconds ?? 0).replace(" ", "\u00a0")}`;
  if (isGone(member)) return "left";
  if (overview.silent.includes(member.name)) return "not responding";
  if (member.state === "suspect") return "suspect";
  if (member.draining) return "draining";
  if (!member.ready) return "not ready";
  return member.tcp_only ? "reachable over TCP only" : "";
}

function nodeRow() {
  const [name, note, requests, flight] = [make("th.name", { scope: "row" }), make("td"), make("td.number"), make("td.number")];
  const label = make("span");
  const place = make("span.quiet.place");
  name.append(label, " ", place);
  const sign = state("");
  note.append(sign);
  const row = make("tr", {}, name, note, requests, flight);
  row.update = ({ member, overview }) => {
    setText(label, member.name);
    setText(place, [member.zone, member.version, served(member, overview), member.self && "this node"].filter(Boolean).join(" · "));
    row.title = plain(`${member.address || "no cluster"}, host ${member.host}`);
    const what = trouble(member, overview);
    sign.update(what || "ready");
    sign.dataset.state = !what ? "up" : isGone(member) ? "left" : ["dead", "not responding"].some((word) => what.startsWith(word)) ? "down" : "partly";
    // The last figures of such a node are not in the sums, so they are not shown.
    const isMissing = isGone(member) || member.state === "dead" || overview.silent.includes(member.name);
    setText(requests, isMissing ? "–" : number(member.requests_per_second));
    setText(flight, isMissing ? "–" : String(member.in_flight));
  };
  return row;
}

/** The members of the cluster; if there are many, those with problems come first. */
export function nodeTable() {
  const body = make("tbody");
  const heads = ["Node", "State"].map((title) => make("th", { scope: "col" }, title))
    .concat(["Requests/s", "In flight"].map((title) => make("th.number", { scope: "col" }, title)));
  const table = make("table", {}, make("thead", {}, make("tr", {}, ...heads)), body);
  table.update = (overview) => {
    const rank = (member) => (isGone(member) ? 2 : trouble(member, overview) ? 0 : 1);
    const members = overview.members.length > 8 ? overview.members.toSorted((one, other) => rank(one) - rank(other)) : overview.members;
    keep(body, members.map((member) => ({ member, overview })), ({ member }) => member.name, nodeRow);
  };
  return table;
}

function routeRow() {
  const match = make("span.match");
  const target = make("span.quiet");
  const limit = make("span.quiet.limit");
  const rate = make("td.number");
  const row = make("tr.route", {}, make("td", {}, match, " ", target, limit), rate);
  row.update = (route) => {
    setText(match, route.match);
    setText(target, `→ ${route.target}`);
    setText(limit, route.limit ? `at most ${route.limit}` : "");
    setText(rate, number(route.traffic.requests_per_second));
  };
  return row;
}

const byRate = (one, other) => other.traffic.requests_per_second - one.traffic.requests_per_second;
const byPlace = (one, other) => one.place - other.place;

// Which part of all requests since the start came in which version of HTTP, such as " · HTTP/2 25 %, HTTP/3 75 %".
function versionShares(versions) {
  const all = versions.reduce((sum, { requests }) => sum + requests, 0);
  const shares = versions.toSorted((one, other) => one.version - other.version)
    .map(({ version, requests }) => `HTTP/${version} ${Math.round(100 * requests / all)} %`);
  return all ? ` · ${shares.join(", ")}` : "";
}

function listenerRows() {
  const [name, place, limit, connections] = [make("span"), make("span.quiet.place"), make("span.quiet.limit"), make("td.number.connections")];
  const head = make("tr.pool", {}, make("th.name", { scope: "rowgroup" }, name, " ", place, limit), connections);
  const rest = make("tr.rest", {}, make("td", { colSpan: 2 }));
  head.update = rest.update = () => {};
  const body = make("tbody", {}, head);
  body.update = (listener) => {
    setText(name, listener.name);
    setText(place, `${listener.address} · ${listener.kind}${listener.tls ? " with TLS" : ""}${versionShares(listener.versions ?? [])}`);
    const refused = listener.traffic.failures_per_second;
    setText(limit, [listener.limit ? `at most ${listener.limit}` : "", refused ? `${number(refused)}/s rejected` : ""].filter(Boolean).join("; "));
    setText(connections, count(listener.traffic.in_flight, "connection", "connections"));
    const all = listener.routes.map((route, place) => ({ ...route, place }));
    // Routes are shown in their order, which decides between them; if there are too many, only the busiest ones.
    const rows = all.length > ROUTES_MAX ? all.toSorted(byRate).slice(0, ROUTES_MAX).toSorted(byPlace) : all;
    keep(body, [null, ...rows, undefined], (route) => route === null ? "head" : String(route?.place), (route) =>
      route === null ? head : route === undefined ? rest : routeRow());
    rest.hidden = all.length === rows.length;
    setText(rest.firstElementChild, `${count(all.length - rows.length, "more route with equal or less traffic", "more routes with equal or less traffic")}`);
  };
  return body;
}

/** The listeners with their routes: conditions, targets, and rates. */
export function listenerTable() {
  const table = make("table.listeners", {}, make("thead", {}, make("tr", {},
    make("th", { scope: "col" }, "Listener, route"), make("th.number", { scope: "col" }, "Requests/s"))));
  const head = Object.assign(table.tHead, { update() {} });
  table.update = ({ listeners }) =>
    keep(table, [null, ...listeners], (listener) => listener === null ? "head" : `l ${listener.name}`, (listener) =>
      listener === null ? head : listenerRows());
  return table;
}

const day = 86400;

/** The certificates with their expiry; the next one to expire comes first. */
export function certificateTable() {
  const body = make("tbody");
  const table = make("table", {}, body);
  table.update = ({ certificates, time }) => {
    const sorted = certificates.toSorted((one, other) => one.expiry - other.expiry).slice(0, CERTIFICATES_MAX);
    keep(body, sorted, ({ user, file }) => `${user} ${file}`, () => {
      const [user, file, end] = [make("span"), make("span.quiet.place"), make("td.number")];
      const row = make("tr", {}, make("th.name", { scope: "row" }, user, " ", file), end);
      row.update = (certificate) => {
        setText(user, certificate.user);
        setText(file, certificate.file);
        const rest = certificate.expiry - time;
        const others = (certificate.elsewhere ?? []).map(({ member, expiry }) => `; ${member}: ${span(expiry - time)}`).join("");
        setText(end, (rest <= 0 ? "expired" : `${span(rest)} left`) + others);
        end.className = `number ${rest <= 0 ? "bad" : rest < (certificate.warning_seconds ?? 14 * day) ? "warn" : ""}`;
      };
      return row;
    });
    table.closest("section").hidden = !certificates.length;
  };
  return table;
}

const clock = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

/** The last messages that an operator may act on, the newest first. */
export function showMessages(list, { messages }) {
  const places = new Map();
  const who = ({ member, also }) => {
    const all = [member, ...(also ?? [])];
    return all.length > 3 ? `${all.slice(0, 2).join(", ")} and ${all.length - 2} others` : all.join(", ");
  };
  const named = messages.map((message) => {
    const name = `${message.member} ${message.time} ${message.text}`;
    places.set(name, (places.get(name) ?? 0) + 1);
    return { ...message, name: `${name} ${places.get(name)}` };
  }).toReversed();
  keep(list, named, ({ name }) => name, ({ time, level, text }) => {
    const members = make("span.quiet");
    const row = make("li", {}, make("time.quiet", { dateTime: new Date(time * 1000).toISOString() }, clock.format(time * 1000)),
      " ", members, " ", make(`span.${level}`, {}, level === "notice" ? "" : `${level}: `, text));
    row.update = (message) => setText(members, who(message));
    return row;
  });
  list.closest("section").hidden = !messages.length;
}
