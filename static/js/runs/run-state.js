// The state of a run, computed from its numbered events. Independent of the page.

import { thinned } from '../charts/series.js'
import { Statuses } from './statuses.js'

export class Ledger {
  constructor() {
    this.last = 0
    this.at = 0
    this.run = null
    this.startedAt = '' // ISO time of second 0
    this.phase = ''
    this.faults = new Map()
    this.intervals = []
    this.lanes = new Map()
    this.effects = [] // what the effects of journeys listed after the recovery
    this.totals = { ok: 0, fail: 0, info: 0 }
    this.statuses = null
    this.hasMetFault = false // whether a request of users has
    this.violation = null
    this.notExtended = '' // why the last request for more time was refused
    this.gaps = [] // times without checks
    this.turns = [] // when nodes ended and started
    this.logMarks = [] // when new log patterns first appeared; logs are not events
    this.back = null // when the service was steady again, from the report
    this.verdict = null
    this.over = false
    this.logged = [] // all events except intervals
  }

  /** The state as it was known at a past time. */
  until(at) {
    const past = new Ledger()
    for (const event of this.logged) {
      if (event.at > at) continue
      past.last = event.n - 1
      past.take(event)
    }
    for (const interval of this.intervals) {
      if (interval.t + interval.width > at + 1e-6) break
      past.intervals.push(interval)
    }
    Object.assign(past, { at, last: this.last })
    return past
  }

  /** Adds the next event; false if an event before it is missing, which the caller must then request. */
  take(event) {
    if (event.n <= this.last) return true
    if (event.n !== this.last + 1) return false
    this.last = event.n
    if (event.kind !== 'interval') {
      this.at = Math.max(this.at, event.at)
      this.logged.push(event)
    }
    this[`_${event.kind}`]?.(event.data, event.at)
    return true
  }

  _run(data) {
    this.run = { ...data, plan: structuredClone(data.plan) } // extensions change the plan
    this.statuses = new Statuses(data)
    for (const step of data.plan?.steps ?? []) {
      this.faults.set(step.id, { ...step, state: 'planned', from: null, to: null, text: '', planned: step })
    }
    for (const node of data.nodes ?? []) this.lanes.set(node, [])
  }

  _phase(data) {
    this.phase = data.phase
    this.startedAt = data.started_at ?? this.startedAt
    if (data.phase === 'done') this.over = true
  }

  _fault(data, at) {
    const fault = this.faults.get(data.id) ?? { from: null, to: null }
    this.faults.set(data.id, fault)
    for (const key of ['id', 'fault', 'line', 'nodes', 'state', 'text', 'expires_at', 'links', 'service']) {
      if (data[key] !== undefined) fault[key] = data[key]
    }
    if (data.state === 'injecting' || data.state === 'active') fault.from = at // as in the report
    else if (data.state !== 'planned') fault.from ??= at
    if (data.state === 'healing') fault.rollback ??= at
    if (data.state === 'clean' || data.state === 'unverified') fault.to ??= at
  }

  _interval(data) {
    this.intervals.push(data)
    this.intervals = thinned(this.intervals)
    this.at = Math.max(this.at, data.t + data.width)
    this._count(data)
  }

  _count(data) {
    const begun = [...this.faults.values()].filter(({ from }) => from !== null && from < data.t + data.width)
    this.statuses?.add(data, begun.length > 0)
    if (begun.some(({ to }) => to === null || to > data.t)) {
      this.hasMetFault ||= this.statuses?.users.some((name) => data.probes[name]?.total)
    }
    for (const kind of ['ok', 'fail', 'info']) this.totals[kind] += data.ops?.[kind] ?? 0
  }

  _leader(data, at) {
    if (!this.lanes.has(data.node)) this.lanes.set(data.node, [])
    const lane = this.lanes.get(data.node)
    const open = lane.at(-1)
    if (open) open.end = at
    lane.push({ start: at, end: null, sees: data.sees, reachable: data.reachable !== false })
  }

  /** A person extended a fault or the recovery: moves everything planned after it. */
  _extension({ what, seconds }) {
    this.notExtended = ''
    const { plan } = this.run ?? {}
    if (!plan) return
    const phase = (name) => plan.phases.find((item) => item.name === name)
    const step = plan.steps.find((planned) => planned.id === what)
    for (const part of plan.steps) if (part === step || (step?.part_of && part.part_of === step.part_of)) part.end += seconds
    const [fault, recovery] = [phase('fault'), phase('recovery')]
    const moved = step && fault ? Math.max(step.end - fault.end, 0) : 0
    if (fault) fault.end += moved
    if (recovery) Object.assign(recovery, { start: recovery.start + moved, end: recovery.end + moved + (step ? 0 : seconds) })
    plan.duration += moved + (step ? 0 : seconds)
  }

  _note(data, at) {
    if (data.alerting || data.alert) this.statuses?.alert(data.alerting ?? { name: data.alert, state: 'firing', expected: true }, at)
    if (data.not_extended) this.notExtended = data.text
    if (data.until !== undefined) this.gaps.push({ from: at, to: data.until })
    if (data.node !== undefined) this.turns.push({ at, text: data.text, running: data.running })
  }

  _fact(data) {
    if (data.name === 'effect') this.effects.push(data.value)
  }

  /** Keeps only the first violation: others follow from it or are in the verdict. */
  _violation(data, at) {
    this.violation ??= { ...data, at }
  }

  _verdict(data) {
    this.verdict = data
  }

  /** Each probe with its service and a label; [] where the run has one probe. */
  get services() {
    const { probes = [], target } = this.run ?? {}
    if (probes.length < 2) return []
    return probes.map(({ name, kind, service, request }) => {
      if (kind === 'journey') return { service: service ?? target, probe: name, label: `Journey ${name}`, journey: true }
      const siblings = probes.filter((other) => other.service === service && other.kind !== 'journey')
      const unique = request && siblings.filter((other) => other.request === request).length === 1
      const label = siblings.length > 1 ? `${service ?? target}: ${unique ? request : name}` : (service ?? target)
      return { service: service ?? target, probe: name, label }
    })
  }

  /** The faults with one for each lost zone or host. The part that is furthest from its end stands for it. */
  get entries() {
    const entries = new Map()
    for (const fault of this.faults.values()) {
      const key = fault.part_of || fault.id
      const other = entries.get(key)
      if (!other || (other.to !== null && (fault.to ?? Infinity) > other.to)) entries.set(key, { ...fault, id: key, line: fault.planned?.loss ?? fault.line })
    }
    return [...entries.values()]
  }

  /** The fault windows up to now. */
  get bands() {
    return this.entries
      .filter((fault) => fault.from !== null)
      .map((fault) => ({ from: fault.from, to: fault.to ?? this.at, rollback: fault.state === 'stuck' ? undefined : fault.rollback, open: fault.to === null, line: fault.line, id: fault.id }))
  }

  /** The leader according to most of the reachable nodes. */
  get leader() {
    const votes = new Map()
    for (const lane of this.lanes.values()) {
      const view = lane.at(-1)
      if (view?.reachable && view.sees) votes.set(view.sees, (votes.get(view.sees) ?? 0) + 1)
    }
    return [...votes].sort((a, b) => b[1] - a[1])[0]?.[0] ?? null
  }
}
