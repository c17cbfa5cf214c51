// *Select all* and *Select none* for the proposed tests of an application.
document.addEventListener('click', ({ target }) => {
  if (!target.matches('#proposals [data-select]')) return
  for (const box of target.form.querySelectorAll("[name='test']")) box.checked = target.dataset.select === 'all'
})
