// Copies the text field of a <details data-copy>. Without scripts, or where copying fails, it opens and shows the text.

const CONFIRM_FOR = 2000 // ms

/** Browsers offer navigator.clipboard only on https and localhost. The older command needs a visible selection. */
async function copy(details) {
  const field = details.querySelector('textarea')
  try {
    await navigator.clipboard.writeText(field.value)
  } catch {
    details.open = true
    field.select()
    details.open = !document.execCommand('copy')
  }
  return !details.open
}

document.addEventListener('click', async (event) => {
  const button = event.target.closest('[data-copy]:not([open]) > summary')
  if (!button) return
  event.preventDefault()
  if (!(await copy(button.parentElement))) return
  button.dataset.label ??= button.textContent
  button.textContent = 'Copied'
  button.focus()
  setTimeout(() => { button.textContent = button.dataset.label }, CONFIRM_FOR)
})
