# Steps of a GitHub job, after it has started the application
- run: chaosboard assess shop.yaml --fail-on defects --baseline baseline.json --sarif assess.sarif
- uses: github/codeql-action/upload-sarif@v4
  if: ${{ !cancelled() && hashFiles('assess.sarif') != '' }}
  with:
    sarif_file: assess.sarif
