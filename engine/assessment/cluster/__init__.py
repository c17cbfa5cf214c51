"""The assessment of a store or cluster. A workload takes the place of the journeys, and each question has one run.

`question` is the base of those questions, and `planning` makes their steps. `measured` reads the result of a run.
`safer_client` repeats a loss with a client option. `table` builds the rows of the report, and `words` shows them.
`selection` tells which questions the options select. `under_application` plans one failover for the page Add test.
"""
