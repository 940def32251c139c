// The dialog with the charts of a pool or a backend. A backend can be drained or weighed there, after the consequences are shown.

import { History, tile } from "./charts.js";
import { amount, count, duration, failureShare, make, number, say, setText } from "./parts.js";
import { condition, reasons } from "./pools.js";

/** The measures that have a chart, both for the cluster and for a backend. */
export const MEASURES = {
  "Requests": {
    values: ["requests"], format: (value) => `${number(value)}/s`,
    read: (traffic) => `${number(traffic.requests_per_second)}/s`, note: () => "",
  },
  "Failures": {
    values: ["failures"], format: (value) => `${number(value)}/s`,
    read: failureShare, note: (traffic) => traffic.failures_per_second ? `${number(traffic.failures_per_second)}/s` : "",
  },
  "Latency, p99": {
    values: ["slowest", "median"], format: duration,
    read: (traffic) => duration(traffic.p99_seconds), note: (traffic) => `p50 ${duration(traffic.p50_seconds)}`,
  },
  "In flight": {
    values: ["inFlight"], format: amount,
    read: (traffic) => amount(traffic.in_flight), note: () => "",
  },
};

/** The other backends of a pool that would take a backend's requests; backups count only if no other is left. */
function others(pool, backend) {
  const usable = (pool.backends ?? []).filter((other) => other.name !== backend.name && other.state === "up" && other.weight > 0);
  const active = usable.filter((other) => other.idle_reason !== "backup");
  return active.length ? active : usable;
}

/** The consequences of draining a backend, as sentences; the first one is red if requests would fail. */
export function whatDrainingDoes(pool, backend, nodes) {
  const rest = others(pool, backend);
  const flight = backend.traffic.in_flight;
  const texts = [`It will receive no new traffic on ${nodes === 1 ? "this node" : `all ${nodes} nodes`}. ${flight
    ? `${count(flight, "in-flight request", "in-flight requests")} will complete.` : "Nothing is in flight there now."}`];
  if (backend.state !== "up") return { texts, isHarmful: false };
  if (!rest.length) return { texts: [`No other backend of ${pool.name} is up: clients will get status 503.`, ...texts], isHarmful: true };
  const rate = backend.traffic.requests_per_second;
  if (rate) {
    const before = pool.traffic.requests_per_second / (rest.length + 1);
    texts.push(`${count(rest.length, "other backend takes", "other backends take")} over ${number(rate)} requests a second: ` +
      `${number(before + rate / rest.length)} each, up from an average of ${number(before)}.`);
  } else texts.push(`${count(rest.length, "other backend is", "other backends are")} up.`);
  return { texts, isHarmful: false };
}

/** The consequences of another weight, as a sentence. */
export function whatWeightDoes(pool, backend, weight) {
  if (!(weight >= 0 && weight <= 256)) return "The weight must be 0 to 256.";
  const rest = others(pool, backend).reduce((sum, other) => sum + other.weight, 0);
  const share = (own) => rest + own ? `${Math.round((own / (rest + own)) * 100)} %` : "0 %";
  if (weight === 0) return `It will receive no new traffic${rest ? "" : ", and neither will any other backend: clients will get status 503"}.`;
  return `Its share of ${pool.name} goes from ${share(backend.weight)} to ${share(weight)}, to the extent that the algorithm uses weights.`;
}

/**
 * The dialog; it shows one backend or one pool at a time.
 * @param {{find: (pool: string, backend: string) => object, nodes: () => number, refused: () => string|undefined,
 *   params: () => URLSearchParams, history: () => History}} source `history` has the pools, and no backends
 */
export class BackendDialog {
  constructor(source) {
    this.source = source;
    this.element = document.getElementById("dialog");
    this.element.addEventListener("close", () => this.end());
    // A click beside the dialog closes it.
    this.element.addEventListener("click", (event) => { if (event.target === this.element) this.element.close(); });
  }

  /** Opens the dialog for a pool or a backend; `draining`: true or false to begin with a drain or with its end. */
  open(pool, backend, draining) {
    Object.assign(this, { pool, backend, draining, history: new History(), tiles: [] });
    const close = make("button.plain.close", { type: "button", ariaLabel: "Close", onclick: () => this.element.close() }, "✕");
    this.facts = make("p.quiet");
    this.reason = make("p.reason");
    this.tiles = Object.entries(MEASURES).map(([label, measure]) => tile(label, measure));
    this.form = make("div.change");
    this.element.replaceChildren(
      make("div.title", {}, make("h2", { id: "dialog-title" }, backend ?? pool, make("span.quiet", {}, backend ? ` of ${pool}` : "")), close),
      this.facts, this.reason, make("div.totals", {}, ...this.tiles), this.form);
    if (backend) this.showChange(draining === undefined ? "choice" : "drain");
    this.update();
    this.element.showModal();
    const draw = () => backend ? this.fetchHistory() : this.draw(this.source.history());
    draw();
    this.timer = setInterval(draw, 5000);
  }

  end() {
    clearInterval(this.timer);
    this.pool = undefined;
    this.element.replaceChildren();
  }

  async fetchHistory() {
    const params = this.source.params();
    params.set("pool", this.pool);
    params.set("backend", this.backend);
    params.set("after", this.history.last);
    const answer = await fetch(`v1/cluster/history?${params}`).catch(() => null);
    if (!answer?.ok || !this.pool) return;
    this.history.add(await answer.json());
    this.draw(this.history);
  }

  draw(history) {
    for (const tile of this.tiles) tile.draw(history, this.pool, this.backend);
  }

  /** Updates the dialog with the latest figures. */
  update() {
    if (!this.pool) return;
    const { pool, backend } = this.source.find(this.pool, this.backend);
    if (!this.backend) return this.updatePool(pool);
    if (!backend) return setText(this.facts, pool.name && !pool.backends ? "Loading" : "This backend has left the pool.");
    const weight = backend.weight === backend.configured_weight ? `weight ${backend.weight}` : `weight ${backend.weight}, configured ${backend.configured_weight}`;
    const effective = backend.effective_weight < backend.weight && `effective weight ${backend.effective_weight}`;
    setText(this.facts, [condition(backend), backend.address, backend.zone && `zone ${backend.zone}`, weight, effective,
      backend.max_connections && `max_connections ${backend.max_connections}`, `${backend.in_flight_here} in flight from this node`].filter(Boolean).join(" · "));
    setText(this.reason, reasons(backend));
    this.reason.classList.toggle("bad", backend.state === "down" && !backend.standby);
    for (const tile of this.tiles) tile.update(backend.traffic);
    this.foresee?.(pool, backend);
  }

  updatePool({ algorithm, states, waiting, traffic }) {
    if (!states) return setText(this.facts, "This pool is gone.");
    const counts = Object.entries(states).map(([state, some]) => `${some} ${state}`).join(", ");
    setText(this.facts, [algorithm.replaceAll("_", " "), counts, waiting && count(waiting, "request queued", "requests queued")].filter(Boolean).join(" · "));
    for (const tile of this.tiles) tile.update(traffic);
  }

  /** Shows the buttons for all changes, or the form of one change. */
  showChange(kind) {
    this.foresee = null;
    const refused = this.source.refused();
    if (refused !== undefined) return this.form.replaceChildren(make("p.quiet", {}, `Read-only: ${refused}.`));
    if (kind === "choice") {
      const drain = make("button", { type: "button", onclick: () => this.showChange("drain") });
      const weigh = make("button", { type: "button", onclick: () => this.showChange("weight") }, "Change the weight…");
      this.foresee = (_, backend) => {
        this.draining = !backend.drain_decision;
        setText(drain, this.draining ? "Drain…" : "Undrain…");
      };
      this.form.replaceChildren(make("p.buttons", {}, drain, weigh));
    } else if (kind === "drain") this.showDrain();
    else this.showWeight();
    this.update();
  }

  showDrain() {
    const isDrain = this.draining;
    const what = make("div.what");
    const until = this.expiries("until it is undrained");
    this.foresee = (pool, backend) => {
      const { texts, isHarmful } = isDrain ? whatDrainingDoes(pool, backend, this.source.nodes())
        : { texts: [`It will receive requests again${backend.state === "down" ? " as soon as it is up" : ""}, on all nodes.`], isHarmful: false };
      if (what.textContent === texts.join("")) return;
      what.replaceChildren(...texts.map((text, place) => make(isHarmful && place === 0 ? "p.bad" : "p", {}, text)));
    };
    this.ask(isDrain ? `Drain ${this.backend}?` : `Undrain ${this.backend}?`, what, isDrain ? until.label : null, isDrain ? "Drain" : "Undrain",
      () => ({ drain: isDrain, ...(isDrain && until.value()) }), isDrain ? "is draining" : "is no longer draining");
  }

  showWeight() {
    const { backend } = this.source.find(this.pool, this.backend);
    const field = make("input", { type: "number", min: 0, max: 256, value: backend.weight, required: true });
    const what = make("p.what");
    const until = this.expiries("until it is changed again");
    this.foresee = (pool, backend) => setText(what, whatWeightDoes(pool, backend, field.valueAsNumber));
    field.addEventListener("input", () => this.update());
    const fields = make("p", {}, make("label", {}, "Weight ", field), " ", until.label);
    this.ask("Change the weight", what, fields, "Change",
      () => field.valueAsNumber === backend.configured_weight ? { weight: null } : { weight: field.valueAsNumber, ...until.value() }, "has a new weight");
  }

  expiries(forever) {
    const choices = [["", forever], ["10m", "for 10 minutes"], ["1h", "for an hour"], ["8h", "for 8 hours"]];
    const select = make("select", { ariaLabel: "Duration" }, ...choices.map(([value, text]) => make("option", { value }, text)));
    return { label: select, value: () => (select.value ? { expires: select.value } : {}) };
  }

  ask(title, what, fields, verb, body, done) {
    const trouble = make("p.bad", { role: "alert", hidden: true });
    const form = make("form", { method: "dialog" }, make("h3", {}, title), what, fields, trouble, make("p.buttons", {},
      make("button.primary", { type: "submit" }, verb), make("button", { type: "button", onclick: () => this.showChange("choice") }, "Cancel")));
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      const path = `v1/pools/${encodeURIComponent(this.pool)}/backends/${encodeURIComponent(this.backend)}`;
      const [name, pool] = [this.backend, this.pool];
      const answer = await fetch(path, { method: "PUT", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body()) }).catch(() => null);
      const document = await answer?.json().catch(() => null);
      if (answer?.ok && !document?.not_kept) {
        say(`${name} of ${pool} ${done}`);
        return this.element.close();
      }
      trouble.hidden = false;
      setText(trouble, answer?.ok ? `Done, but a restart may undo it: ${document.not_kept}` : document?.error?.message ?? "The node is not responding.");
    });
    this.form.replaceChildren(form);
  }
}
