# A step of a GitHub job. Replace OWNER and COMMIT with the repository and the commit of chaosboard that you use.
- uses: OWNER/chaosboard/.github/actions/test@COMMIT
  with:
    url: https://chaosboard.example.com
    token: ${{ secrets.CHAOSBOARD_TOKEN }}
    application: staging/shop
    version: ${{ github.sha }}
