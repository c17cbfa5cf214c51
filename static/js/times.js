// Times in the reader's own time zone.
import { ago, clockTime } from './format.js'

/** Fills in the browser's zone where a form has none chosen yet. */
export function offerOwnZone() {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone
  for (const input of document.querySelectorAll('input[data-own-zone]')) {
    const known = !input.list || [...input.list.options].some((option) => option.value === zone)
    if (!known || input.value !== input.defaultValue || input.value === zone) continue
    input.value = zone
    input.dispatchEvent(new Event('input', { bubbles: true }))
  }
}

export function tellTimes() {
  for (const element of document.querySelectorAll('time[datetime]')) {
    const date = new Date(element.dateTime)
    if (Number.isNaN(date.getTime())) continue
    element.title ||= date.toLocaleString(undefined, { dateStyle: 'full', timeStyle: 'long' })
    element.textContent = element.dataset.form === 'ago' ? ago(date) : clockTime(date, element.dataset.form)
  }
  // Beside a time of another zone. Without its offset, the browser reads it as one of its own zone.
  for (const element of document.querySelectorAll('[data-your-time]')) {
    const date = new Date(element.dataset.yourTime)
    const sameZone = date.getTime() === new Date(element.dataset.yourTime.slice(0, 19)).getTime()
    element.textContent = sameZone ? '' : `${clockTime(date)} your time`
  }
}
