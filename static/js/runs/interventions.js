// Interventions in a running run: a note at a point in time, or an extension.
import { make, moment } from '../format.js'

export class Orders {
  /** `moment()` returns the time that the page shows, null for the newest. */
  constructor(ledger, shown) {
    Object.assign(this, { ledger, shown })
    this.note = document.getElementById('note')
    this.extend = document.getElementById('extend')
    this.what = document.getElementById('extend-what')
    for (const form of document.querySelectorAll('form.order')) form.addEventListener('submit', (event) => this._send(event, form))
    this.note?.addEventListener('click', () => this._at())
  }

  /** Shows the interventions that are possible now. */
  show() {
    if (!this.note) return // this user only reads
    const { ledger } = this
    const going = !ledger.over && !ledger.verdict
    const hurting = ledger.entries.filter((fault) => fault.state === 'active').map((fault) => [fault.id, fault.line])
    const choices = ledger.phase === 'recovery' ? [...hurting, ['recovery', 'Recovery timeout']] : hurting
    this.note.hidden = !going || !ledger.run
    this.extend.hidden = !going || !choices.length
    const options = choices.join()
    if (!this.what || options === this.options) return
    this.options = options
    this.what.replaceChildren(...choices.map(([id, line]) => Object.assign(make('option', '', line), { value: id })))
  }

  _at() {
    const at = this.shown()
    document.querySelector('#note-dialog [name=at]').value = at ?? ''
    document.getElementById('note-at').textContent = at === null ? 'now' : moment(at)
  }

  async _send(event, form) {
    event.preventDefault()
    const alert = form.querySelector('[role=alert]')
    alert.hidden = true
    try {
      const answer = await fetch(form.action, { method: 'POST', body: new FormData(form), headers: { Accept: 'text/plain' } })
      if (!answer.ok) throw new Error(answer.status === 400 ? await answer.text() : 'Not saved. Try again.')
      form.reset()
      form.closest('dialog').close()
    } catch (error) {
      alert.textContent = error.message
      alert.hidden = false
    }
  }
}
