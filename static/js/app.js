// Behavior of all pages: theme, dialogs, times in the local time zone, countdowns.
import './controls/pdf-download.js'
import { keepFresh } from './refresh/refresh.js'
import { listen } from './controls/keys.js'
import { countdown } from './format.js'
import { offerOwnZone, tellTimes } from './times.js'

const root = document.documentElement

function isDark() {
  if (root.dataset.theme) return root.dataset.theme === 'dark'
  return matchMedia('(prefers-color-scheme: dark)').matches
}

function toggleTheme() {
  root.dataset.theme = isDark() ? 'light' : 'dark'
  localStorage.setItem('theme', root.dataset.theme)
  document.dispatchEvent(new Event('themechange'))
}

function countDown() {
  for (const element of document.querySelectorAll('[data-until]')) {
    const left = (new Date(element.dataset.until) - Date.now()) / 1000
    element.textContent = left > 0 ? `in ${countdown(left)}` : 'in a moment'
  }
}

function onClick(event) {
  if (event.target.closest('[data-theme-toggle]')) return toggleTheme()
  const opener = event.target.closest('[data-dialog]')
  if (opener && !event.ctrlKey && !event.metaKey) {
    const dialog = document.getElementById(opener.dataset.dialog)
    if (!dialog) return
    event.preventDefault()
    dialog.showModal()
    dialog.querySelector('input:not([type=hidden]), textarea')?.focus()
  }
  if (event.target.closest('[data-close]')) event.target.closest('dialog')?.close()
  if (event.target.closest('[data-print]')) window.print()
  for (const menu of document.querySelectorAll('details.menu[open]')) {
    if (!menu.contains(event.target)) menu.open = false
  }
}

document.addEventListener('click', onClick)
document.addEventListener('keydown', (event) => {
  const menu = event.key === 'Escape' && event.target.closest('details.menu[open]')
  if (menu) {
    menu.open = false
    menu.querySelector('summary').focus()
  }
  if (event.key === ' ' && event.target.matches('a[role=button]')) {
    event.preventDefault()
    event.target.click()
  }
})
document.addEventListener('submit', (event) => {
  // prevents sending a form twice by a double click; scripts that submit forms handle this themselves
  const button = event.submitter
  setTimeout(() => { if (button && !event.defaultPrevented) button.disabled = true }, 0)
})
window.addEventListener('load', offerOwnZone)
window.addEventListener('pageshow', () => {
  for (const button of document.querySelectorAll('button[type=submit]:disabled')) button.disabled = false
})
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
  document.dispatchEvent(new Event('themechange'))
})

tellTimes()
countDown()
keepFresh()
listen()
setInterval(countDown, 200)
setInterval(tellTimes, 30_000)
for (const part of ['refreshed', 'htmx:after:swap']) document.addEventListener(part, () => { tellTimes(); countDown() })
