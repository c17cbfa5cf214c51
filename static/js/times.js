// Times in the reader's own time zone.
import { ago, clockTime } from './format.js'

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
