// The page of an active run, drawn from its numbered events. When the run ends, the same address has its report.
import { count, make, seconds, spaced } from '../format.js'
import { reloadWhenIdle } from '../refresh/forms-in-use.js'
import { Orders } from './interventions.js'
import { Lanes } from '../histories/operation-lanes.js'
import { Ledger } from './run-state.js'
import { RunView } from './run-view.js'
import { EventSocket } from './socket.js'
import { Timeline } from './timeline.js'
import { pill, shown } from '../words.js'

const RETRY = 2000 // ms
const FIGURES_EVERY = 1000 // ms
const RECENT = 5 // intervals
const USERS = { up: 'Requests succeed', slow: 'Requests are slower than usual', partly: 'Some requests fail', down: 'Users are getting errors', waiting: 'Users are waiting for responses' }
const CHECKS = { up: 'Health checks pass', slow: 'Health checks are slower than usual', partly: 'Some health checks fail', down: 'Health checks fail', waiting: 'Health checks get no response' }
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
  say(byId('not-extended'), ledger.notExtended)
  byId('not-extended').hidden = !ledger.notExtended
  showData()
  showViolation()
}

/** Leaves equal text alone, so that screen readers don't repeat it. */
function say(element, text) {
  if (element.textContent !== text) element.textContent = text
}

const hasJourneys = () => ledger.run.probes.some(({ kind }) => kind === 'journey')

/** A request that chaosboard gave up on got no error. Late answers keep a strip red too. */
function usersNow() {
  const { statuses: { rows, users }, intervals } = ledger
  const status = rows[0].spans.at(-1)?.[0]
  if (status !== 'partly' && status !== 'down') return status
  const recent = intervals.slice(-RECENT).flatMap(({ probes }) => users.map((name) => probes[name]))
  const failures = recent.filter((checks) => checks?.failed_after !== undefined)
  if (failures.some(({ good, total, timed_out: timedOut = 0 }) => total - good > timedOut)) return status
  return failures.length || status === 'down' ? 'waiting' : 'slow'
}

const isAboutCluster = () => document.querySelector('[data-figure=writes]') !== null

function headline() {
  if (isAboutCluster()) return byId('cluster-rows').dataset.now
  return isBehind() ? 'Waiting for responses' : (hasJourneys() ? USERS : CHECKS)[usersNow()]
}

function showHead() {
  const active = ledger.bands.filter(({ open }) => open)
  const state = active.length ? pill('fault', 'hurt') : pill({ recovery: 'Recovering', judging: 'judging' }[ledger.phase] ?? 'running', 'go')
  if (byId('phase').textContent !== state.textContent) byId('phase').replaceChildren(state)
  say(document.querySelector('h1'), PHASES[ledger.phase] ?? headline() ?? page.run.name)
  say(byId('watching'), socket?.watching > 1 ? ` · ${socket.watching} watching` : '')
  say(byId('waiting'), spaced(nextStep(active)))
  for (const step of document.querySelectorAll('[data-phase]')) step.ariaCurrent = step.dataset.phase === ledger.phase ? 'step' : null
}

/** An interval arrives only when its requests have ended, so the newest one may be from before a fault that makes them hang. */
const isBehind = () => ledger.bands.length > 0 && ledger.statuses.users.length > 0 && !ledger.hasMetFault

function rollback({ id }) {
  const { line, from, planned, state } = ledger.entries.find((entry) => entry.id === id)
  const until = from + (planned?.end - planned?.start)
  return `${line}: ${state === 'active' && until ? `rolls back automatically at about ${Math.round(until)} s` : shown(state).toLowerCase()}.`
}

function nextStep(active) {
  if (active.length) return active.map(rollback).join(' ')
  if (ledger.phase === 'recovery') return 'Waiting until all services have recovered. The report then opens here.'
  const next = ledger.phase !== 'judging' && ledger.entries.find(({ state }) => state === 'planned')
  return next ? `Next: ${next.line}, for ${seconds(next.planned.end - next.planned.start)}.` : 'The report opens here when the run ends.'
}

/** The server words the figures so far, and draws the rows of a cluster. */
async function keepFigures(shownAt) {
  const [place, last] = [document.querySelector('.key-figures'), ledger.last]
  try {
    if (last !== shownAt) {
      const end = Math.ceil(view.charts.end)
      const answer = await fetch(`${place.dataset.from}?end=${end}`)
      const parts = new DOMParser().parseFromString(await answer.text(), 'text/html')
      const fresh = parts.querySelector('.key-figures')
      if (fresh.innerHTML !== place.innerHTML) place.replaceChildren(...fresh.childNodes)
      timeline.showCluster(parts.getElementById('cluster-rows'), end, isAboutCluster())
      if (ledger.run) showHead()
    }
    setTimeout(keepFigures, FIGURES_EVERY, last)
  } catch {
    setTimeout(keepFigures, RETRY)
  }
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
  reloadWhenIdle()
}

page.events.splice(0).forEach(take)
show()
keepFigures()
if (ledger.over) setTimeout(() => tell('over', 'Finished'), RETRY) // the run ended while this page was rendered
else socket = new EventSocket(page, { last: () => ledger.last, take, received: show, done: () => ledger.over, tell })
