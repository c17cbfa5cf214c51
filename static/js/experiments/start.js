// Add test: asks the server for the summary after each choice. The buttons work only for what the summary shows.
import '../controls/copy.js'
import { drawPicker } from './target-picker.js'

const TYPING_PAUSE = 400 // ms
const form = document.getElementById('start')
const part = (id) => document.getElementById(id)
const application = form.elements.application ? { application: form.elements.application.value } : {}
const drawMaps = () => part('picker').querySelectorAll('.picker').forEach(drawPicker)
let pending = new AbortController()
// With a new action or target, the defaults of the other fields change too. Either can be chosen before this script runs.
let isTargetNew = [...form.querySelectorAll('[name=action], [name=target]')].some((radio) => radio.checked !== radio.defaultChecked)
let isFaultNew = false // a failover's fields and its default limit depend on its fault
let isImpactChosen = 'impactChosen' in part('choices').dataset // until then, the server proposes one

function setBusy(isBusy) {
  form.setAttribute('aria-busy', isBusy)
  const state = part('summary').dataset
  for (const button of part('buttons').querySelectorAll('button')) {
    button.disabled = isBusy || !('ready' in state) || (button.name === 'start' && 'halted' in state)
  }
}

function show(answer) {
  const focused = document.activeElement.id
  history.replaceState(null, '', answer.getElementById('choices').dataset.address)
  if (answer.querySelector('#request[open]')) part('request')?.setAttribute('open', '')
  const allowed = answer.querySelector('[name=allowed]:checked')?.value
  const fields = isFaultNew ? ['settings', 'impact'] : ['measured']
  const changed = isTargetNew ? ['hint', 'picker', 'settings', 'impact', 'buttons'] : fields
  for (const id of [...changed, 'summary']) part(id).replaceWith(answer.getElementById(id))
  if (allowed) form.elements.allowed.value = allowed
  isTargetNew = isFaultNew = false
  drawMaps()
  if (focused) part(focused)?.focus({ preventScroll: true })
  part('to-templates').search = new URLSearchParams({ ...application, target: Number.parseInt(new FormData(form).get('target')) || '' })
}

async function update(pause = 0) {
  pending.abort()
  const { signal } = (pending = new AbortController())
  setBusy(true)
  await new Promise((resolve) => setTimeout(resolve, pause))
  const body = new FormData(form)
  if (isTargetNew) for (const name of ['nodes', 'place', 'workload', 'fault', 'alert', 'directory']) body.delete(name)
  if (!isImpactChosen) for (const name of ['allowed', 'outage']) body.delete(name)
  try {
    const response = await fetch(form.dataset.summary, { method: 'POST', body, signal, redirect: 'error' })
    if (!response.ok) throw new Error(response.statusText)
    show(new DOMParser().parseFromString(await response.text(), 'text/html'))
  } catch {
    if (signal.aborted) return
    const textContent = "Can't load the summary. Reload the page."
    part('summary').replaceWith(Object.assign(document.createElement('p'), { id: 'summary', className: 'notice bad', textContent }))
  }
  setBusy(false)
}

form.addEventListener('input', ({ target }) => {
  if (target.id === 'other-service') {
    location.search = new URLSearchParams({ ...application, action: new FormData(form).get('action'), target: target.value })
    return
  }
  const option = target.closest('.allowed p')?.querySelector('[type=radio]')
  if (option) isImpactChosen = option.checked = true
  isTargetNew ||= ['action', 'target'].includes(target.name)
  isFaultNew ||= target.name === 'fault'
  update(target.type === 'text' ? TYPING_PAUSE : 0)
})
addEventListener('resize', drawMaps)
addEventListener('pageshow', () => {
  const isCurrent = 'checked' in part('choices').dataset || !part('picker').querySelector(':checked')
  if (isCurrent && !isTargetNew) setBusy(false)
  else update()
})
drawMaps()
setBusy(true)
