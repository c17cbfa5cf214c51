// Downloads a linked PDF, and shows how far it is. Without this script, the link is a plain download.
const PDF = /\/pdf(-full)?$/
const ASK_EVERY = 500 // milliseconds
const MAX_TRIES = 12 // while the dashboard is busy with other PDFs
const notices = new Map() // by address

const wait = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds))

function add(parent, tag, properties) {
  return parent.appendChild(Object.assign(document.createElement(tag), properties))
}

function showNotice(address) {
  const list = document.getElementById('downloads') ?? add(document.body, 'div', { id: 'downloads' })
  notices.get(address)?.remove()
  const notice = add(list, 'div', { className: 'card', role: 'status' })
  add(notice, 'b', { textContent: 'Creating PDF' })
  add(notice, 'p', { className: 'muted', textContent: 'Starting' })
  add(notice, 'progress', { ariaLabel: 'Creating PDF' })
  notices.set(address, notice)
  return notice
}

function showFailure(notice, message) {
  notice.replaceChildren()
  add(notice, 'p', { role: 'alert', textContent: message })
  add(notice, 'button', { className: 'btn small', textContent: 'Close', onclick: () => notice.remove() })
}

async function followSteps(key, line) {
  while (await wait(ASK_EVERY), line.isConnected) {
    const { step } = await fetch(`/exports/${key}`).then((answer) => answer.json()).catch(() => ({}))
    if (step) line.textContent = step
  }
}

async function fetchFile(address, line) {
  const key = crypto.getRandomValues(new Uint32Array(4)).join('-')
  followSteps(key, line)
  for (let tries = 1; ; tries++) {
    const answer = await fetch(address, { headers: { 'X-Export-Key': key } })
    const seconds = Number(answer.headers.get('Retry-After'))
    if (!seconds || tries === MAX_TRIES) return answer
    line.textContent = 'Waiting for another PDF'
    await wait(seconds * 1000)
  }
}

function saveFile(name, content) {
  const href = URL.createObjectURL(content)
  Object.assign(document.createElement('a'), { href, download: name }).click()
  setTimeout(() => URL.revokeObjectURL(href), 60_000)
}

async function download(address) {
  const notice = showNotice(address)
  try {
    const answer = await fetchFile(address, notice.querySelector('p'))
    const name = answer.headers.get('Content-Disposition')?.match(/filename="(.*)"/)?.[1]
    if (name) {
      saveFile(name, await answer.blob())
    } else if (answer.redirected) {
      location.assign(answer.url) // such as the page for signing in
    } else {
      const page = new DOMParser().parseFromString(await answer.text(), 'text/html')
      const message = page.querySelector('[data-error]')?.textContent
      return showFailure(notice, message ?? `Can't create PDF: status ${answer.status}. Try again.`)
    }
    notice.remove()
  } catch {
    showFailure(notice, "Can't create PDF: the dashboard doesn't answer. Try again.")
  }
}

document.addEventListener('click', (event) => {
  const link = event.target.closest('a[href]')
  if (link?.origin !== location.origin || !PDF.test(link.pathname)) return
  if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return
  event.preventDefault()
  link.closest('details.menu')?.removeAttribute('open')
  const notice = notices.get(link.href)
  if (!notice?.isConnected || !notice.querySelector('progress')) download(link.href)
})
