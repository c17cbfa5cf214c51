// The page of an active run, drawn from its numbered events. When the run ends, the same address has its report.
import { count, make, percent, seconds, spaced } from './format.js'
import { Orders } from './interventions.js'
import { Lanes } from './operation-lanes.js'
import { Ledger } from './run-state.js'
import { RunView } from './run-view.js'
import { EventSocket } from './socket.js'
import { Timeline } from './timeline.js'
import { pill, shown } from './words.js'

const RETRY = 2000 // ms
const RECENT = 5 // intervals
const USERS = { up: 'Requests succeed', slow: 'Requests are slower than usual', partly: 'Some requests fail', down: 'Users are getting errors' }
const PHASES = { preflight: 'Checking the nodes', baseline: 'Measuring normal behavior', judging: 'Writing the report', done: 'Writing the report' }

const byId = (id) => document.getElementById(id)
const page = JSON.parse(byId('run-data').textContent)
const ledger = new Ledger()
const timeline = new Timeline(byId('timeline'), ledger)
const tones = JSON.parse(byId('service-tones').textContent)
const view = new RunView(ledger, { tones, drawn: (end, palette) => timeline.draw(end, palette) })
const orders = new Orders(ledger, () => view.player.moment)
let socket = null
let violationRequested = false

function take(event) {
  if (socket && event.kind === 'fault') document.dispatchEvent(new Event('hurtchange'))
  return ledger.take(event)
}

function show() {
  view.update()
  orders.show()
  if (!ledger.run) return
  showHead()
  showFigures()
  showData()
  showViolation()
}

/** Leaves equal text alone, so that screen readers don't repeat it. */
function say(element, text) {
  if (element.textContent !== text) element.textContent = text
}

function usersNow() {
  const { statuses: { rows, users }, intervals } = ledger
  const status = rows[0].spans.at(-1)?.[0]
  const hasFailures = ({ probes }) => users.some((name) => probes[name]?.failed_after !== undefined)
  return status === 'partly' && !intervals.slice(-RECENT).some(hasFailures) ? 'slow' : status
}

function showHead() {
  const active = ledger.bands.filter(({ open }) => open)
  const state = active.length ? pill('fault', 'hurt') : pill({ recovery: 'Recovering', judging: 'judging' }[ledger.phase] ?? 'running', 'go')
  if (byId('phase').textContent !== state.textContent) byId('phase').replaceChildren(state)
  say(document.querySelector('h1'), PHASES[ledger.phase] ?? (isBehind() ? 'Waiting for responses' : USERS[usersNow()]) ?? page.run.name)
  say(byId('watching'), socket?.watching > 1 ? ` · ${socket.watching} watching` : '')
  say(byId('waiting'), spaced(nextStep(active)))
  for (const step of document.querySelectorAll('[data-phase]')) step.ariaCurrent = step.dataset.phase === ledger.phase ? 'step' : null
}

/** An interval arrives only when its requests have ended, so the newest one may be from before a fault that makes them hang. */
const isBehind = () => ledger.bands.length > 0 && !ledger.duringFaults.total

function rollback({ id }) {
  const { line, from, planned, state } = ledger.faults.get(id)
  const until = from + (planned?.end - planned?.start)
  return `${line}: ${state === 'active' && until ? `rolls back automatically at about ${Math.round(until)} s` : shown(state).toLowerCase()}.`
}

function nextStep(active) {
  if (active.length) return active.map(rollback).join(' ')
  if (ledger.phase === 'recovery') return 'Waiting until all services have recovered. The report then opens here.'
  const next = ledger.phase !== 'judging' && [...ledger.faults.values()].find(({ state }) => state === 'planned')
  return next ? `Next: ${next.line}, for ${seconds(next.planned.end - next.planned.start)}.` : 'The report opens here when the run ends.'
}

function tile(name, value, note, tone = '') {
  const [figure, small] = document.querySelectorAll(`[data-figure=${name}] dd`)
  figure.className = `value ${value === '–' ? 'unknown' : tone}`
  say(figure, value)
  say(small, note)
}

/** Counts so far. The report replaces them with the figures of the analysis. */
function showFigures() {
  const { good, total, slowest } = ledger.duringFaults
  if (total) tile('failed', percent((total - good) / total), `${count(total - good)} of ${count(total)} so far`, good < total ? 'bad' : 'ok')
  if (!ledger.run.workload) tile('lost', 'Not measured', 'no test data written', 'unknown')
  if (slowest) tile('latency', seconds(slowest), 'the highest so far')
  if (total) tile('recovery', '–', usersNow() === 'down' ? 'not recovered yet' : 'known when the run ends')
}

function showData() {
  const { ok, fail, info } = ledger.totals
  if (ok + fail + info) say(byId('operations'), `Reads and writes so far: ${count(ok)} succeeded, ${count(fail)} failed, ${count(info)} without a response.`)
}

/** Loads the violation as the report shows it. */
async function showViolation() {
  if (!ledger.violation || violationRequested) return
  violationRequested = true
  const place = byId('violation')
  try {
    const answer = await fetch(place.dataset.from)
    if (!answer.ok) throw new Error(answer.statusText)
    const part = new DOMParser().parseFromString(await answer.text(), 'text/html')
    place.append(make('div', '', ...part.body.childNodes))
    place.hidden = byId('wrong').hidden = false
    place.querySelectorAll('.lanes').forEach((figure) => new Lanes(figure))
  } catch {
    setTimeout(() => { violationRequested = false; showViolation() }, RETRY)
  }
}

function tell(word, text) {
  const place = byId('connection')
  place.textContent = text
  place.className = word === 'lost' ? 'warn-text' : ''
  document.body.dataset.connection = word
  if (word !== 'over') return
  history.scrollRestoration = 'manual' // the report opens at its headline
  location.reload()
}

page.events.splice(0).forEach(take)
show()
if (ledger.over) setTimeout(() => tell('over', 'Finished'), RETRY) // the run ended while this page was rendered
else socket = new EventSocket(page, { last: () => ledger.last, take, received: show, done: () => ledger.over, tell })
